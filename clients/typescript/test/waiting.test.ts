// Calls that wait beyond the default timeout while the cluster is alive. In virtual time.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { LimitReached, type Sluice, type SluiceOptions } from '@overten/sluice'
import { allowed, denied, Rig, type Received } from './virtual.ts'

const kinds: Record<string, (limiter: Sluice) => Promise<unknown>> = {
  check: limiter => limiter.require('key'),
  'check of several keys': limiter => limiter.require('key', { also: ['org'] }),
  run: limiter => limiter.acquire('key'),
  'run of several keys': limiter => limiter.acquire('key', { also: ['org'] }),
}

const lookupPending = denied(1000, { reason: 'REASON_LOOKUP_PENDING' })

/** Returns a client that fails closed, with a node for each response to pings. */
function rigOf(t: TestContext, pongs: Received['node']['pong'][], options: SluiceOptions = {}): Rig {
  const rig = new Rig(t, { fail: 'closed', ...options }, pongs.length)
  rig.nodes.forEach((node, i) => (node.pong = pongs[i]!))
  return rig
}

/** Starts calls. Returns how many have had each outcome, which changes as they end. */
function start(count: number, call: (i: number) => Promise<unknown>): Record<string, number> {
  const outcomes: Record<string, number> = {}
  const note = (outcome: string) => (outcomes[outcome] = (outcomes[outcome] ?? 0) + 1)
  const noteError = (error: Error) => note(error instanceof LimitReached ? error.decision.reason : error.name)
  for (let i = 0; i < count; i++) call(i).then(() => note('passed'), noteError)
  return outcomes
}

/** Returns the node and the stated timeout of each try in flight. */
function triesOf(rig: Rig): number[][] {
  return [...rig.pending].map(call => [rig.nodes.indexOf(call.node), call.timeoutMs])
}

for (const [kind, ask] of Object.entries(kinds)) {
  test(`${kind}: the long try goes to a node that has confirmed`, async t => {
    const rig = rigOf(t, ['silence', 'no', 'yes'])
    const outcomes = start(1, () => ask(rig.limiter))
    await rig.clock.run(999)
    assert.deepEqual(triesOf(rig), [[0, 50], [2, 960]])
    const [short, long] = rig.pending
    assert.deepEqual(long!.request, short!.request)
    short!.fail('deadline')
    await rig.respond(allowed)
    assert.deepEqual(outcomes, { passed: 1 })
  })

  for (const by of ['node', 'deadline', 'connection'] as const) {
    test(`${kind}: with one address, it waits for a second after a failure by the ${by}`, async t => {
      const rig = rigOf(t, ['yes'])
      const outcomes = start(1, () => ask(rig.limiter))
      await rig.clock.run(48)
      for (const call of [...rig.pending]) call.fail(by)
      await rig.clock.run(951)
      assert.deepEqual([outcomes, triesOf(rig)], [{}, [[0, 952]]])
      await rig.clock.run(1)
      assert.deepEqual([outcomes, triesOf(rig)], [{ Undecided: 1 }, []])
      assert.match(rig.warnings.join(), /within 1000 ms/)
    })
  }

  for (const pong of ['silence', 'no', 'unimplemented'] as const) {
    test(`${kind}: it gets no more time or tries if pings get ${pong}`, async t => {
      const rig = rigOf(t, [pong, pong, pong])
      const outcomes = start(1, () => ask(rig.limiter))
      await rig.clock.run(49)
      assert.deepEqual(triesOf(rig), [[0, 50], [1, 10]])
      await rig.clock.run(1)
      assert.deepEqual(outcomes, { Undecided: 1 })
    })
  }

  for (const [decision, outcome] of [[allowed, 'passed'], [lookupPending, 'lookup_pending']] as const) {
    test(`${kind}: a pending lookup is repeated once, with all the time: ${outcome}`, async t => {
      const rig = rigOf(t, ['yes', 'yes'])
      const outcomes = start(1, () => ask(rig.limiter))
      await rig.respond(lookupPending)
      await rig.clock.run(900)
      assert.deepEqual([...rig.pending].map(call => [call.timeoutMs, call.patienceMs]), [[999, 999]])
      await rig.respond(decision)
      assert.deepEqual([outcomes, rig.nodes[0]!.misses], [{ [outcome]: 1 }, 0])
    })
  }

  test(`${kind}: queued calls wait too, but not those that begin after the cluster has died`, async t => {
    const rig = rigOf(t, ['yes'])
    const early = start(200, () => ask(rig.limiter))
    await rig.clock.run(100)
    rig.nodes[0]!.pong = 'silence'
    const late = start(5, () => ask(rig.limiter))
    await rig.clock.run(50)
    assert.deepEqual([early, late], [{}, { Undecided: 5 }])
    await rig.respond(allowed)
    await rig.respond(allowed)
    assert.deepEqual(early, { passed: 200 })
  })
}

for (const [options, outcome] of [[{ timeoutMs: 50 }, 'Undecided'], [{ fail: 'open' }, 'passed']] as const) {
  test(`a client with ${JSON.stringify(options)} neither pings nor waits`, async t => {
    const rig = rigOf(t, ['yes'], options)
    const outcomes = start(1, () => rig.limiter.require('key'))
    await rig.clock.run(50)
    assert.deepEqual([outcomes, rig.nodes[0]!.pings], [{ [outcome]: 1 }, 0])
  })
}

test('fast calls cause no pings, and slow calls share theirs', async t => {
  const rig = rigOf(t, ['yes', 'silence', 'yes', 'yes'])
  for (const ms of [19, 19, 19, 200]) {
    start(50, i => rig.limiter.require(`key-${i}`))
    await rig.clock.run(ms)
    await rig.respond(allowed)
  }
  assert.deepEqual(rig.nodes.map(node => node.pings), [1, 1, 1, 0])
})

test('a node that declines is pinged four times a second, and a silent one once', async t => {
  const rig = rigOf(t, ['no', 'unimplemented', 'silence'])
  for (let i = 0; i < 40; i++) {
    start(1, () => rig.limiter.require('key'))
    await rig.clock.run(50)
  }
  assert.deepEqual(rig.nodes.map(node => node.pings), [8, 8, 2])
})

test('a late decision of the short try counts', async t => {
  const rig = rigOf(t, ['yes'])
  const outcomes = start(1, () => rig.limiter.require('key'))
  await rig.clock.run(80)
  assert.deepEqual(triesOf(rig), [[0, 50], [0, 950]])
  const [short] = rig.pending
  short!.respond({ decision: allowed })
  await rig.clock.run()
  assert.deepEqual([outcomes, triesOf(rig)], [{ passed: 1 }, []])
})

test('400 calls can wait, each with one try outside the budget, and they free their places', async t => {
  const rig = rigOf(t, ['yes'])
  for (let round = 0; round < 2; round++) {
    const outcomes = start(450, i => rig.limiter.require(`key-${i}`))
    await rig.clock.run(50)
    assert.equal(rig.pending.size, 2 * 400)
    await rig.respond(allowed)
    assert.deepEqual(outcomes, { Undecided: 50, passed: 400 })
  }
})

test('further tries of waiting calls wait for tokens', async t => {
  const rig = rigOf(t, ['yes'])
  const outcomes = start(400, i => rig.limiter.require(`key-${i}`))
  await rig.clock.run(50)
  for (const call of [...rig.pending]) call.fail('node')
  await rig.clock.run(200)
  assert.deepEqual([outcomes, rig.pending.size], [{}, 100 + 200])
})

test('lookups leave half of the places to other calls', async t => {
  const rig = rigOf(t, ['yes'])
  const unknown = start(300, i => rig.limiter.require(`unknown-${i}`))
  await rig.respond(lookupPending)
  const known = start(200, i => rig.limiter.require(`key-${i}`))
  await rig.clock.run(100)
  assert.deepEqual([unknown, known], [{ lookup_pending: 100 }, {}])
})

test('a pending lookup stays a denial without a confirmation', async t => {
  const rig = rigOf(t, ['unimplemented'])
  const outcomes = start(1, () => rig.limiter.require('key'))
  await rig.respond(lookupPending)
  await rig.clock.run(50)
  assert.deepEqual([outcomes, triesOf(rig)], [{ lookup_pending: 1 }, []])
})

test('a run is denied, and its lease is looked for, if the repeat for a lookup is lost', async t => {
  const rig = rigOf(t, ['yes'])
  const outcomes = start(1, () => rig.limiter.acquire('key'))
  const { attempt } = rig.inFlight('key')[0]!
  await rig.respond(lookupPending)
  await rig.clock.run(1100)
  assert.deepEqual([outcomes, rig.inFlight('key').map(run => run.attempt)], [{ lookup_pending: 1 }, [attempt]])
})

test('a denied run of several keys looks for the leases of its earlier try', async t => {
  const rig = rigOf(t, ['yes', 'yes', 'yes'])
  const outcomes = start(1, () => rig.limiter.acquire('key', { also: ['org'] }))
  const { attempt } = rig.inFlight('org')[0]!
  await rig.clock.run(100)
  await rig.respond(denied(1000))
  await rig.clock.run(150)
  assert.deepEqual([outcomes, rig.inFlight('org')[0]?.attempt], [{ rate_limited: 1 }, attempt])
})

test('a rejection of the long try ends the call', async t => {
  const rig = rigOf(t, ['yes', 'yes', 'yes'])
  const outcomes = start(1, () => rig.limiter.require('key'))
  await rig.clock.run(60)
  const [, long] = rig.pending
  long!.reject()
  await rig.clock.run()
  assert.deepEqual([outcomes, triesOf(rig)], [{ Undecided: 1 }, []])
})

test('queued calls do not wait after a rejection', async t => {
  const rig = rigOf(t, ['yes'])
  start(1, () => rig.limiter.require('other'))
  for (const call of [...rig.pending]) call.reject()
  const outcomes = start(130, () => rig.limiter.require('key'))
  await rig.clock.run(50)
  assert.deepEqual(outcomes, { Undecided: 2 })
})

test('of the checks that leave the queue together, only the undecided ones get a long try', async t => {
  const rig = rigOf(t, ['yes'])
  const outcomes = start(131, () => rig.limiter.require('key'))
  await rig.respond(allowed)
  await rig.clock.run(48)
  const [decided, failed, unverified] = rig.pending
  decided!.respond({ decision: allowed })
  failed!.fail('node')
  unverified!.respond({ decision: lookupPending })
  await rig.clock.run(500)
  assert.deepEqual(triesOf(rig), [[0, 952], [0, 952]])
  await rig.respond(allowed)
  assert.deepEqual(outcomes, { passed: 131 })
})

test('a lagging caller has already stated the whole second, and sends no second try', async t => {
  const rig = rigOf(t, ['yes'])
  start(1, () => rig.limiter.require('key'))
  rig.clock.stall(20)
  await rig.respond(allowed)
  const outcomes = start(2, i => (i === 0 ? rig.limiter.require('key') : rig.limiter.acquire('key')))
  await rig.clock.run(999)
  assert.deepEqual(triesOf(rig), [[0, 1000], [0, 1000]])
  await rig.clock.run(1)
  assert.deepEqual(outcomes, { Undecided: 2 })
})

test("the caller's signal ends the wait", async t => {
  const rig = rigOf(t, ['yes'])
  const controller = new AbortController()
  const outcomes = start(1, () => rig.limiter.acquire('key', { signal: controller.signal }))
  await rig.clock.run(200)
  controller.abort()
  await rig.clock.run()
  assert.deepEqual([outcomes, triesOf(rig)], [{ AbortError: 1 }, []])
})
