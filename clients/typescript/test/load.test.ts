// Delayed callers, busy keys and remembered denials. All but the last tests run in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { inspect } from 'node:util'
import { LimitReached, SluiceStore, type CheckOptions, type Decision, type Lease, type Sluice } from '@overten/sluice'
import { Cluster, connect } from './nodes.ts'
import { allowed, denied, make, Rig } from './virtual.ts'

type Ask = (limiter: Sluice, key: string) => Promise<Decision | Lease>

const kinds: Record<string, Ask> = {
  check: (limiter, key) => limiter.check(key),
  'check of several keys': (limiter, key) => limiter.check(key, { also: ['org'] }),
  run: (limiter, key) => limiter.acquire(key),
  'run of several keys': (limiter, key) => limiter.acquire(key, { also: ['org'] }),
}

/** Returns `allowed`, `denied`, `open` for a call that has failed open, or the name of its error. */
async function outcomeOf(call: Promise<Decision | Lease>): Promise<string> {
  try {
    const result = await call
    const decision = 'runId' in result ? result.decision! : result
    return !decision.decided ? 'open' : decision.allowed ? 'allowed' : 'denied'
  } catch (error) {
    return error instanceof LimitReached ? 'denied' : (error as Error).name
  }
}

/** Starts calls. Returns how many have had each outcome, which changes as they end. */
function start(count: number, call: (i: number) => Promise<Decision | Lease>): Record<string, number> {
  const outcomes: Record<string, number> = {}
  for (let i = 0; i < count; i++) void outcomeOf(call(i)).then(outcome => (outcomes[outcome] = (outcomes[outcome] ?? 0) + 1))
  return outcomes
}

/** Has a node make this decision about a check of `key`. */
async function decide(rig: Rig, decision: object, options: CheckOptions = {}): Promise<void> {
  const check = rig.limiter.check('key', options)
  await rig.respond(decision)
  await check
}

/** Returns the decision about a check to which no node responds. */
async function inOutage(rig: Rig, options: CheckOptions = {}, key = 'key'): Promise<Decision> {
  const check = rig.limiter.check(key, options)
  await rig.clock.run(50)
  return check
}

for (const [kind, ask] of Object.entries(kinds)) {
  test(`${kind}: an idle caller notices an outage at its timeout, also with many calls of one key`, async t => {
    const { limiter, clock } = new Rig(t)
    const outcomes = start(300, () => ask(limiter, 'key'))
    await clock.run(49)
    assert.deepEqual(outcomes, {})
    await clock.run(1)
    assert.deepEqual(outcomes, { open: 300 })
  })

  test(`${kind}: a delayed caller waits longer, sends the request once, and blames no node`, async t => {
    const rig = new Rig(t, {}, 3)
    const outcomes = start(1, () => ask(rig.limiter, 'key'))
    rig.clock.stall(80)
    await rig.clock.run(25)
    assert.equal(rig.pending.size, 1)
    await rig.respond(allowed)
    assert.deepEqual(outcomes, { allowed: 1 })
    assert.deepEqual(rig.nodes.map(node => node.misses), [0, 0, 0])
  })

  test(`${kind}: a busy key takes turns, and another key does not wait for it`, async t => {
    const rig = new Rig(t)
    const busy = start(300, () => ask(rig.limiter, 'busy'))
    const quiet = start(1, () => ask(rig.limiter, 'quiet'))
    assert.deepEqual([rig.inFlight('busy').length, rig.inFlight('quiet').length], [128, 1])
    for (let round = 0; round < 3; round++) {
      await rig.clock.run(40)
      await rig.respond(allowed)
    }
    assert.deepEqual([busy, quiet], [{ allowed: 300 }, { allowed: 1 }])
  })

  test(`${kind}: a call whose time runs out in the queue while nodes respond does not fail open`, async t => {
    const rig = new Rig(t, { timeoutMs: 400 })
    const outcomes = start(128 * 3 + 5, () => ask(rig.limiter, 'key'))
    for (let round = 0; round < 3; round++) {
      await rig.clock.run(310)
      await rig.respond(allowed)
    }
    assert.deepEqual(outcomes, { allowed: 128 * 3, Undecided: 5 })
    assert.deepEqual(rig.warnings, ['sluice: a key has more calls than the client can send in time, so some of them are rejected'])
  })

  test(`${kind}: waiting calls share only a denial that was decided after they began`, async t => {
    const rig = new Rig(t)
    start(128, () => ask(rig.limiter, 'key'))
    await rig.clock.run(1)
    const later = start(500, () => ask(rig.limiter, 'key'))
    await rig.respond(denied(60_000))
    assert.deepEqual(later, {})
    await rig.respond(denied(60_000))
    assert.deepEqual(later, { denied: 500 })
  })

  for (const fail of ['open', 'closed'] as const) {
    test(`${kind}: with fail ${fail}, a denial outlives an outage until its wait is over`, async t => {
      const rig = new Rig(t, { fail })
      start(1, () => ask(rig.limiter, 'key'))
      await rig.respond(denied(200))
      const early = start(200, () => ask(rig.limiter, 'key'))
      await rig.clock.run(150)
      const late = start(1, () => ask(rig.limiter, 'key'))
      await rig.clock.run(50)
      assert.deepEqual([early, late], [{ denied: 200 }, fail === 'open' ? { open: 1 } : { Undecided: 1 }])
      assert.match(rig.warnings.join(), /the limiter is unavailable/)
    })
  }
}

test('a long delay extends a timeout to one second in all, and never shortens a longer one', async t => {
  for (const [timeoutMs, endsAt] of [[50, 1000], [1500, 1500]] as const) {
    await t.test(`${timeoutMs} ms`, async t => {
      const { limiter, clock } = new Rig(t, { timeoutMs })
      const outcomes = start(200, () => limiter.check('key'))
      clock.stall(300)
      await clock.run(endsAt - 301)
      assert.deepEqual(outcomes, {})
      await clock.run(1)
      assert.deepEqual(outcomes, { open: 200 })
    })
  }
})

test('a response that arrived during a delay beyond the extended timeout is read', async t => {
  const rig = new Rig(t, {}, 3)
  const outcomes = start(1, () => rig.limiter.check('key'))
  await rig.clock.run(39)
  rig.clock.stall(1)
  const running = rig.clock.run() // the timer for a second try fires, and the client reads its sockets
  await nextTurn()
  rig.clock.stall(5000) // the response arrives now, and is read two turns later
  await nextTurn()
  await nextTurn()
  for (const call of [...rig.pending]) call.respond({ decision: allowed })
  await running
  assert.deepEqual(outcomes, { allowed: 1 })
})

test('a delay beyond the extended timeout does not let a queue fail open', async t => {
  const rig = new Rig(t, {}, 3)
  const outcomes = start(200, () => rig.limiter.check('key'))
  rig.clock.stall(5000)
  await rig.clock.run(1)
  assert.deepEqual(outcomes, { open: 128, Undecided: 72 })
  assert.deepEqual(rig.nodes.map(node => node.misses), [0, 0, 0])
})

test('only a lagging caller tells nodes the extended timeout', async t => {
  const { limiter, clock, pending } = new Rig(t)
  start(1, () => limiter.check('key'))
  clock.stall(20)
  await clock.run()
  start(1, () => limiter.check('key'))
  assert.deepEqual([...pending].map(call => call.timeoutMs), [50, 1000])
  assert.deepEqual([...pending].map(call => call.patienceMs), [50, 50]) // a key lookup must not outlast the plain timeout
})

for (const fail of ['open', 'closed'] as const) {
  test(`a lagging caller waits as long as it has told a node only if it fails closed: ${fail}`, async t => {
    const rig = new Rig(t, { fail })
    start(1, () => rig.limiter.check('key'))
    rig.clock.stall(20)
    await rig.respond(allowed)
    const outcomes = start(2, i => rig.limiter.check(`key-${i}`))
    await rig.clock.run(999)
    await rig.respond(allowed, 'key-0')
    await rig.clock.run(1)
    assert.deepEqual(outcomes, fail === 'open' ? { open: 2 } : { allowed: 1, Undecided: 1 })
  })
}

test('a node that gives up just before the timeout causes no retry', async t => {
  const { limiter, clock, pending } = new Rig(t, {}, 3)
  start(1, () => limiter.check('key'))
  await clock.run(45)
  for (const call of [...pending]) call.fail('node')
  await clock.run(4)
  assert.equal(pending.size, 0)
})

test('a node must stop waiting for a key lookup before another node is asked', t => {
  const { limiter, pending } = new Rig(t, {}, 3)
  start(1, () => limiter.check('key'))
  assert.deepEqual([...pending].map(call => call.patienceMs), [40])
})

test('a delayed caller still tries another node when one is silent', async t => {
  const rig = new Rig(t, {}, 3)
  start(1, () => rig.limiter.check('key'))
  rig.clock.stall(200)
  await rig.clock.run(40)
  assert.equal(rig.pending.size, 2)
  assert.deepEqual(rig.nodes.map(node => node.misses), [1, 0, 0])
})

test("the caller's signal ends the extension and the wait in the queue", async t => {
  const { limiter, clock } = new Rig(t)
  const controller = new AbortController()
  const outcomes = start(130, i => limiter.acquire('key', { signal: i === 0 || i === 129 ? controller.signal : undefined }))
  clock.stall(200)
  await clock.run(10)
  controller.abort()
  await clock.run()
  assert.deepEqual(outcomes, { AbortError: 2 })
})

test('a full queue rejects its key, and no other', async t => {
  const rig = new Rig(t)
  const busy = start(128 + 10_000 + 5, () => rig.limiter.check('busy'))
  const quiet = start(1, () => rig.limiter.check('quiet'))
  await rig.respond(allowed, 'quiet')
  assert.deepEqual([busy, quiet], [{ Undecided: 5 }, { allowed: 1 }])
})

test('busy keys split the calls in flight', async t => {
  const rig = new Rig(t)
  start(1000, i => rig.limiter.check(`key-${i % 4}`))
  assert.deepEqual([rig.pending.size, rig.inFlight('key-0').length], [128, 32])
})

test('a denial is not shared with a call that asks for something else', async t => {
  const rig = new Rig(t)
  start(128, () => rig.limiter.check('key', { cost: 5 }))
  const cheaper = start(1, () => rig.limiter.check('key'))
  await rig.respond(denied(60_000, { remaining: 3 }))
  await rig.respond(allowed)
  assert.deepEqual(cheaper, { allowed: 1 })
})

test('a check that leaves the queue has its own time, whatever the others have left', async t => {
  const rig = new Rig(t, { timeoutMs: 400 })
  const old = start(128 * 2 + 1, () => rig.limiter.check('key'))
  await rig.clock.run(300)
  await rig.respond(allowed)
  const young = start(1, () => rig.limiter.check('key'))
  await rig.clock.run(290)
  await rig.respond(allowed)
  rig.clock.stall(410)
  await rig.clock.run()
  assert.deepEqual([old, young], [{ allowed: 256, Undecided: 1 }, {}])
  await rig.respond(allowed)
  assert.deepEqual(young, { allowed: 1 })
})

test('a remembered denial counts down, and applies only where a node would deny too', async t => {
  const rig = new Rig(t)
  await decide(rig, denied(60_000), { cost: 2 })
  assert.equal((await inOutage(rig, { cost: 2 })).retryAfterMs, 59_950)
  assert.equal((await inOutage(rig, { cost: 3, meters: { tokens: 5 } })).deniedBy, 'requests')
  assert.equal((await inOutage(rig, { cost: 2, also: ['key'] }, 'other')).allowed, false)
  for (const options of [{ cost: 1 }, { cost: 2, tier: 'pro' }, { cost: 2, tier: '@organization' }, { cost: 0, meters: { tokens: 5 } }]) {
    assert.equal((await inOutage(rig, options)).decided, false, JSON.stringify(options))
  }
  assert.equal((await inOutage(rig, { cost: 2 }, 'other')).decided, false)
})

test('each limit of a request with meters is remembered with its own wait', async t => {
  const rig = new Rig(t)
  const windows = [{ limit: 10, perMs: 1000, used: 10, remaining: 0, resetAfterMs: 100, retryAfterMs: 100 }]
  await decide(rig, denied(60_000, { deniedBy: 'tokens', windows, meters: { tokens: denied(60_000) } }), { meters: { tokens: 100 } })
  assert.equal((await inOutage(rig)).retryAfterMs, 50)
  assert.equal((await inOutage(rig)).decided, false)
  assert.equal((await inOutage(rig, { meters: { tokens: 200 } })).meters.tokens!.retryAfterMs, 59_850)
  assert.equal((await inOutage(rig, { meters: { tokens: 50 } })).decided, false)
})

test('while nodes respond, they decide, and a key with something left is not remembered', async t => {
  const rig = new Rig(t)
  for (const decision of [allowed, denied(60_000, { remaining: 3 }), denied(0, { reason: 'REASON_KEY_REVOKED' })]) {
    await decide(rig, denied(60_000))
    await decide(rig, decision, { cost: 5 })
    assert.equal((await inOutage(rig, { cost: 5 })).decided, false, JSON.stringify(decision))
  }
})

test('an older response that allows does not erase a denial that overtook it', async t => {
  const rig = new Rig(t)
  start(2, () => rig.limiter.check('key'))
  await rig.clock.run(1)
  for (const second of [...rig.pending].slice(1)) second.respond({ decision: denied(60_000) })
  await rig.clock.run()
  await rig.respond(allowed)
  assert.equal((await inOutage(rig)).allowed, false)
})

test('the denials of 10,000 keys are remembered, and no more', () => {
  const denials = make<Record<'note' | 'recall', (...parts: unknown[]) => unknown>>('denials', 'Denials')
  const check = (i: number) => ({ key: `key-${i}`, tier: '' })
  for (let i = 0; i <= 10_000; i++) denials.note(check(i), denied(3_600_000), performance.now())
  assert.deepEqual([0, 1, 10_000].map(i => denials.recall(check(i)) !== undefined), [false, true, true])
  assert.doesNotMatch(inspect(denials, { depth: null }), /key-\d/)
})

test('a real node decides each call of a burst once', async t => {
  const limiter = await connect(t, (await Cluster.start(t, 1)).target, { timeoutMs: 20_000 })
  const decisions = await Promise.all(Array.from({ length: 1000 }, () => limiter.check('key', { tier: '=600/1h' })))
  assert.deepEqual(decisions.filter(d => d.allowed).map(d => d.remaining).sort((a, b) => a - b), [...Array(600).keys()])
})

test('when a real node is gone, stores and reservations stay denied, unless units were given back', async t => {
  const cluster = await Cluster.start(t, 1)
  const limiter = await connect(t, cluster.target, { fail: 'open' })
  const tier = '=1/1h'
  const stores = [{ tier, prefix: '' }, { tier, prefix: 'login:' }].map(options => new SluiceStore(limiter, options))
  stores.forEach((store, i) => store.init({ limit: 1, windowMs: 3_600_000, skipFailedRequests: i === 0, skipSuccessfulRequests: false }))
  const count = () => Promise.all(stores.map(async (store, i) => (await store.increment(`user-${i}`)).totalHits))
  assert.deepEqual([await count(), await count()], [[1, 1], [2, 2]])
  const reserve = (key: string, cost?: number) =>
    limiter.reserve(key, 1, { tier }, async (_signal, lease) => {
      await limiter.check(key, { tier })
      lease.cost = cost
      return lease
    })
  await Promise.all([reserve('spent'), reserve('refunded', 0)])

  await cluster.stop(0, 'SIGKILL')
  const again = (key: string) => outcomeOf(limiter.reserve(key, 1, { tier }, (_signal, lease) => lease))
  assert.deepEqual(await Promise.all([count(), again('spent'), again('refunded')]), [[2, 2], 'denied', 'open'])
})
