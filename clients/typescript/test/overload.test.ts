// Rejections by overloaded nodes, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LimitReached, SluiceStore, Undecided, type Sluice } from '@overten/sluice'
import { allowed, denied, Rig } from './virtual.ts'

const kinds: Record<string, (limiter: Sluice, key: string) => Promise<unknown>> = {
  check: (limiter, key) => limiter.require(key),
  'check of several keys': (limiter, key) => limiter.require(key, { also: [`org of ${key}`] }),
  run: (limiter, key) => limiter.acquire(key),
  'run of several keys': (limiter, key) => limiter.acquire(key, { also: [`org of ${key}`] }),
}

async function outcomeOf(call: Promise<unknown>): Promise<string> {
  try {
    await call
    return 'passed'
  } catch (error) {
    if (error instanceof LimitReached) return 'denied'
    assert.ok(error instanceof Undecided)
    return error.overloaded ? 'overloaded' : 'undecided'
  }
}

/** Has the nodes reject a call, and returns its outcome. */
async function rejected(rig: Rig, call: Promise<unknown>): Promise<string> {
  const outcome = outcomeOf(call)
  await rig.clock.run()
  for (const received of [...rig.pending]) received.reject()
  await rig.clock.run()
  return outcome
}

for (const [kind, ask] of Object.entries(kinds)) {
  test(`a rejected ${kind} costs one call, and is no outage`, async t => {
    const rig = new Rig(t, { fail: 'closed' }, 3)
    assert.equal(await rejected(rig, ask(rig.limiter, 'key')), 'overloaded')
    await rig.clock.run(200)
    assert.equal(rig.pending.size, 0)
    assert.ok(rig.nodes.every(node => node.misses === 0))
    assert.match(rig.warnings.join('\n'), /^sluice: the limiter is overloaded.*$/)
  })

  test(`rejections don't free a key after a denied ${kind}`, async t => {
    const rig = new Rig(t)
    const first = outcomeOf(ask(rig.limiter, 'flood'))
    await rig.respond(denied(100, kind.startsWith('run') ? { reason: 'REASON_CONCURRENCY_LIMITED' } : {}))
    assert.equal(await first, 'denied')
    await Promise.all([rig.limiter.require('flood'), rig.respond(allowed)])
    for (let i = 0; i < 20; i++) {
      rig.clock.stall(1000)
      assert.equal(await rejected(rig, ask(rig.limiter, 'flood')), 'overloaded')
    }
    assert.equal(await rejected(rig, ask(rig.limiter, 'other')), 'passed')
    const timedOut = outcomeOf(rig.limiter.require('flood'))
    await rig.clock.run(100)
    assert.equal(await timedOut, 'undecided')
    rig.clock.stall(10_000)
    assert.equal(await rejected(rig, ask(rig.limiter, 'flood')), 'passed')
  })
}

test('a check that is rejected after its wait in the queue is not retried', async t => {
  const rig = new Rig(t, { fail: 'closed' })
  const outcomes = Array.from({ length: 130 }, () => outcomeOf(rig.limiter.check('key')))
  await rig.respond(allowed)
  for (const call of [...rig.pending]) call.reject()
  await rig.clock.run()
  assert.equal(rig.pending.size, 0)
  assert.deepEqual(await Promise.all(outcomes.slice(-2)), ['overloaded', 'overloaded'])
})

test('a rejected second try waits for the first', async t => {
  const rig = new Rig(t, { fail: 'closed', timeoutMs: 300 }, 3)
  const outcome = outcomeOf(rig.limiter.require('key'))
  await rig.clock.run(110)
  const [, second] = rig.pending
  second!.reject()
  await rig.clock.run(150)
  assert.equal(rig.pending.size, 1)
  await rig.respond(allowed)
  assert.equal(await outcome, 'passed')
})

test('a rejection after a lost response still frees the slot', async t => {
  const rig = new Rig(t, { fail: 'closed' })
  const acquire = () => rig.limiter.acquire('key', { runId: 'run' })
  await Promise.all([outcomeOf(acquire()), rig.clock.run(60)])
  assert.equal(await rejected(rig, acquire()), 'overloaded')
  await rig.clock.run(200)
  assert.equal(rig.inFlight('key').length, 1)
})

test("rejections don't free a denied key of a store with a prefix", async t => {
  const rig = new Rig(t)
  const store = new SluiceStore(rig.limiter, { tier: '=10/1s', prefix: 'login:' })
  store.init({ limit: 10, windowMs: 1000, skipFailedRequests: false, skipSuccessfulRequests: false })
  const first = store.increment('flood')
  await rig.clock.run()
  await rig.respond(denied(100))
  await rig.respond(denied(100)) // the store compares its period with the tier's
  await first
  rig.clock.stall(1000)
  assert.equal(await rejected(rig, store.increment('flood')), 'overloaded')
  assert.equal(await rejected(rig, store.increment('other')), 'passed')
})

test("a stream that the node resets isn't blamed on the caller", async t => {
  const rig = new Rig(t, { fail: 'closed' })
  const failed = assert.rejects(rig.limiter.require('key'), /the node or a proxy ended the call/)
  await rig.clock.run()
  for (const received of [...rig.pending]) received.fail('reset')
  await rig.clock.run(2000)
  await failed
})
