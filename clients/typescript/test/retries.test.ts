// Idempotency keys and the retry budget, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allowed, denied, Rig } from './virtual.ts'

function times<T>(count: number, call: (i: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => call(i)))
}

const keysOf = (rig: Rig, key = 'key') => rig.inFlight(key).map(request => request.idempotencyKey)

/** Uses up all tokens, with calls to silent nodes. */
async function emptyBudget(rig: Rig, timeoutMs = 50): Promise<void> {
  void times(200, i => rig.limiter.check(`other-${i}`))
  await rig.clock.run(timeoutMs)
}

test('all tries of a request have one key, and the denial of another request does not stop them', async t => {
  const rig = new Rig(t, { timeoutMs: 1000 }, 3)
  const checks = times(2, () => rig.limiter.check('key'))
  const [key] = keysOf(rig)
  assert.match(key!, /^[0-9a-f]{24}$/)
  const [first, second] = rig.pending
  second!.respond({ decision: denied(60_000) })
  first!.fail('node')
  await rig.clock.run(400)
  assert.deepEqual(keysOf(rig), [key, key])
  await rig.respond(allowed)
  assert.deepEqual((await checks).map(d => d.allowed), [true, false])
})

test('every check has a key if any of them counts', t => {
  const rig = new Rig(t)
  for (const options of [{}, { meters: { tokens: 0 }, also: ['other'] }, { meters: { tokens: 1 } }, { also: [{ key: 'other', cost: 1 }] }]) {
    void rig.limiter.check('key', { cost: 0, ...options })
  }
  assert.deepEqual([keysOf(rig).map(Boolean), keysOf(rig, 'other').map(Boolean)], [[false, false, true, true], [false, true]])
})

test('checks that have waited in their queue have keys of their own', async t => {
  const rig = new Rig(t, {}, 3)
  void times(256, () => rig.limiter.check('key'))
  const keys = keysOf(rig)
  await rig.respond(allowed)
  assert.equal(new Set([...keys, ...keysOf(rig)]).size, 256)
})

for (const method of ['check', 'acquire'] as const) {
  test(`${method}: calls without a token keep waiting for slow nodes`, async t => {
    const rig = new Rig(t, { timeoutMs: 200, fail: 'closed' }, 3)
    void times(500, i => rig.limiter.check(`key-${i}`)) // their tokens overflow
    await rig.respond(allowed)
    const calls = times<unknown>(400, i => rig.limiter[method](`key-${i}`))
    await rig.clock.run(190)
    assert.equal(rig.pending.size, 400 + 100 + 200)
    await rig.respond(allowed)
    await calls
  })
}

test('the budget covers a burst of which a third gets no response', async t => {
  const rig = new Rig(t, {}, 3)
  void times(900, i => rig.limiter.check(`key-${i}`))
  for (const call of [...rig.pending].slice(300)) call.respond({ decision: allowed })
  await rig.clock.run(45)
  assert.equal(rig.pending.size, 2 * 300)
})

test('a waiting call uses a later token', async t => {
  const rig = new Rig(t, { timeoutMs: 300 }, 3)
  await emptyBudget(rig, 300)
  void rig.limiter.check('key')
  await rig.clock.run(150)
  assert.equal(rig.inFlight('key').length, 1)
  void rig.limiter.check('other')
  await rig.clock.run(60)
  assert.equal(rig.inFlight('key').length, 2)
})

test('only a failed connection is retried without a token', async t => {
  const rig = new Rig(t, {}, 3)
  await emptyBudget(rig)
  const check = rig.limiter.check('key')
  for (const [by, tries] of [['connection', 1], ['node', 0]] as const) {
    for (const call of [...rig.pending]) call.fail(by)
    await rig.clock.run(5)
    assert.equal(rig.pending.size, tries)
  }
  assert.equal((await check).decided, false)
})
