// Calendar windows in denials by meters. cases.json has the plain ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeSluice, LimitReached, limitUsage } from '@overten/sluice'
import { requestOf, responseTo } from './models.ts'

const dayMs = 86_400_000
const end = new Date((Math.floor(Date.now() / dayMs) + 60) * dayMs) // too far for the API's milliseconds

/** Returns a limiter that denies all calls by a month of tokens, for a key that also has 10 requests a minute. */
function monthIsFull(reserved: number, earlyRetryAfterMs?: number): FakeSluice {
  const waits = { resetAfterMs: 2 ** 32 - 1, retryAfterMs: 2 ** 32 - 1 }
  const endsUnix = String(end.getTime() / 1000)
  const denial = { ...waits, reason: 'REASON_RATE_LIMITED', exactness: 'EXACTNESS_EXACT', resetUnix: endsUnix, calendarReset: true }
  const month = { ...waits, limit: 100, used: 100, remaining: 0, perMs: 31 * dayMs, calendar: 'CALENDAR_MONTH', endsUnix }
  const sliding = { calendar: 'CALENDAR_UNSPECIFIED', endsUnix: '0', perMs: 60_000, resetAfterMs: 50_000 }
  const minute = { ...sliding, limit: 10, used: 1, remaining: 9 }
  const meters = { tokens: { ...denial, limit: 100, remaining: 0, reserved, windows: [month] } }
  const decision = { ...denial, limit: 10, remaining: 9, windows: [minute], meters, deniedBy: 'tokens', deniedCalendar: 'CALENDAR_MONTH', earlyRetryAfterMs }
  const answer = { decisions: [decision], granted: false, results: [{ ...denial, granted: false, decision }] }
  return Object.assign(new FakeSluice(), { ask: async () => ({ answer }) })
}

async function denialOf(limiter: FakeSluice): Promise<LimitReached> {
  const call = limitUsage(limiter, responseTo(), { key: 'key', body: requestOf(5, 5) }, () => assert.fail('the model was called'))
  const error = await call.then(() => undefined, (error: unknown) => error)
  assert.ok(error instanceof LimitReached, String(error))
  return error
}

test('a meter names its renewal', async () => {
  const { decision, message } = await denialOf(monthIsFull(0))
  assert.ok(message.endsWith(`This API key has used up its monthly quota of tokens. It renews on ${end.toISOString().slice(0, 10)} at 00:00 UTC.`), message)
  assert.equal(decision.headers['X-RateLimit-Reset-Tokens'], String(end.getTime() / 1000))
  assert.ok(Date.now() + Number(decision.headers['Retry-After']) * 1000 >= end.getTime())
  const [month] = decision.meters.tokens!.windows
  assert.deepEqual([month!.calendar, month!.endsAt, decision.meters.tokens!.resetAt], ['calendar_month', end, end])
  assert.ok(!('calendar' in decision.windows[0]!))
})

test('reservations do not use up a month', async () => {
  const { decision, message } = await denialOf(monthIsFull(100, 14_000))
  assert.equal(decision.retryAfterMs, 14_000)
  assert.doesNotMatch(message, /renews/)
})

test('limits cannot have calendar windows', async () => {
  const call = new FakeSluice().check('key', { tier: '=60/1m;tokens=5/calendar_month' })
  await assert.rejects(call, { message: /^tier: only the policy can have calendar windows/ })
})
