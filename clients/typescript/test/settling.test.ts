// Settlements during an outage, in virtual time.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Sluice, type Lease } from '@overten/sluice'
import { allowed, make } from './virtual.ts'

interface Message {
  call: string
  runs: object[]
  release: object
  timeoutMs: number
}

interface Request {
  leaseId: string
  runs: object[]
  leases: object[]
  meters?: { tokens: number }
}

interface Leases {
  acquire(runs: object[], options: object): Promise<object>
  giveUp(release: object, timeoutMs: number, keep: boolean): { first: Promise<unknown> } | undefined
  close(): Promise<number>
}

interface Run {
  key: string
  ttlMs: number
  seekLostLease?: boolean
}

/** A client in front of one node whose leases never expire, as if each outage extended them. Its clock jumps from timer to timer. */
class Rig {
  now = 0
  isDown = false
  /** The tokens that count, by lease. */
  readonly tokens = new Map<string, number>()
  readonly releases: string[] = []
  readonly acquisitions: Run[] = []
  readonly warnings: string[] = []
  readonly leases: Leases
  readonly limiter: Sluice
  private readonly timers = new Set<{ at: number; callback: () => void }>()

  constructor(t: TestContext) {
    this.replaceClock(t)
    const node = { answeredAt: 0, countMiss() {}, noteAnswer() {}, send: this.send }
    const pick = (excluded: (node: object) => boolean) => (excluded(node) ? undefined : node)
    const nodes = { pick, hasOther: pick, onChange: () => () => {} }
    const after = (ms: number, callback: () => void) => {
      const timer = setTimeout(callback, ms)
      return { cancel: () => clearTimeout(timer) }
    }
    const lag = { hold() {}, release() {}, after, mark: () => ({ at: this.now, lagMs: 0 }), elapsedSince: ({ at }: { at: number }) => this.now - at }
    const lost = (id: string, why: object) => (this.limiter as unknown as { lose(why: object, ids: string[]): void }).lose(why, [id])
    this.leases = make('leases', 'Leases', nodes, lag, lost, (message: string) => this.warnings.push(message))
    const ask = async ({ call, runs, release, timeoutMs }: Message) => {
      if (call === 'acquire') return this.leases.acquire(runs, { deadline: make('deadline', 'Deadline', lag, timeoutMs) })
      return { failure: await this.leases.giveUp(release, timeoutMs, false)?.first }
    }
    this.limiter = Object.assign(new Sluice('virtual:7070', { log: { info() {}, warn() {} } }), { ask })
  }

  private replaceClock(t: TestContext): void {
    const real = { setTimeout, clearTimeout }
    performance.now = () => this.now
    const set = (callback: () => void, ms: number) => {
      const timer = { at: this.now + Math.max(1, ms), callback }
      this.timers.add(timer)
      return timer
    }
    Object.assign(globalThis, { setTimeout: set, clearTimeout: (timer: never) => this.timers.delete(timer) })
    t.after(() => {
      Reflect.deleteProperty(performance, 'now')
      Object.assign(globalThis, real)
    })
  }

  private readonly send = (method: string, request: Request, _ms: number, _id: string, done: (error: object | null, response?: object) => void) => {
    if (method === 'Release') this.releases.push(request.leaseId)
    if (method === 'Acquire') this.acquisitions.push(request as unknown as Run)
    if (method === 'AcquireAll') this.acquisitions.push(...(request.runs as Run[]))
    const down = { code: 14, details: 'not ready', metadata: { get: () => [] } }
    queueMicrotask(() => (this.isDown ? done(down) : done(null, this.respond(method, request))))
    return () => {}
  }

  private respond(method: string, request: Request): object {
    if (method === 'Renew') return { results: request.leases.map(() => ({ expiresInMs: 30_000 })) }
    if (method === 'Release') {
      if (request.meters) this.tokens.set(request.leaseId, request.meters.tokens)
      return { released: true, metersSettled: true }
    }
    const grant = () => {
      const leaseId = `lease-${this.tokens.size}`
      this.tokens.set(leaseId, 32_000)
      return { ...allowed, granted: true, leaseId, expiresInMs: 30_000, decision: { ...allowed, meters: { tokens: allowed } } }
    }
    return method === 'Acquire' ? grant() : { granted: true, results: request.runs.map(grant) }
  }

  async wait(ms: number): Promise<void> {
    for (const end = this.now + ms; ; ) {
      for (let i = 0; i < 4; i++) await nextTurn()
      if (this.now >= end) return
      this.now = Math.min(end, ...[...this.timers].map(timer => Math.ceil(timer.at)))
      for (const timer of [...this.timers]) if (timer.at <= this.now && this.timers.delete(timer)) timer.callback()
    }
  }

  reserve(count: number, also: string[] = []): Promise<Lease[]> {
    const limiter = this.limiter as unknown as { take(key: string, options: object, withoutSlot: boolean): Promise<Lease> }
    return Promise.all(Array.from({ length: count }, () => limiter.take('key', { meters: { tokens: 32_000 }, also }, true)))
  }

  /** Takes the node down, and settles 130 tokens for each lease. Callers must not wait for longer than the timeout. */
  async settleInOutage(leases: Lease[]): Promise<void> {
    this.isDown = true
    let returned = 0
    for (const lease of leases) void Object.assign(lease, { meters: { tokens: 130 } }).release().then(() => returned++)
    await this.wait(50)
    assert.equal(returned, leases.length)
  }

  async tokensAfterOutage(): Promise<number[]> {
    this.isDown = false
    await this.wait(501)
    return [...this.tokens.values()]
  }
}

for (const seconds of [6, 29, 620]) {
  test(`all keys are settled soon after an outage of ${seconds} s`, async t => {
    const rig = new Rig(t)
    await rig.settleInOutage(await rig.reserve(1, ['organization']))
    await rig.wait(seconds * 1000)
    assert.deepEqual(await rig.tokensAfterOutage(), [130, 130])
    assert.deepEqual(rig.warnings, [])
  })
}

test('only the search for a lost lease is marked', async t => {
  const rig = new Rig(t)
  rig.isDown = true
  const failed = assert.rejects(rig.reserve(1, ['organization']))
  await rig.wait(60)
  await failed
  await rig.tokensAfterOutage()
  const sent = new Set(rig.acquisitions.map(run => `${run.key} ${run.seekLostLease ?? false} ${run.ttlMs}`))
  assert.deepEqual(sent, new Set(['key false 30000', 'organization false 30000', 'key true 1000', 'organization true 1000']))
})

test('retries end when the lease must have expired', async t => {
  const rig = new Rig(t)
  await rig.settleInOutage(await rig.reserve(3))
  await rig.wait(645_000)
  assert.deepEqual(rig.warnings.map(line => /counted: (\d+)/.exec(line)?.[1]), ['1', '2'])
  assert.deepEqual(await rig.tokensAfterOutage(), [32_000, 32_000, 32_000])
})

test('a lease that only the client lost is settled', async t => {
  const rig = new Rig(t)
  const [settled, plain] = (await rig.reserve(2)) as [Lease, Lease]
  rig.isDown = true
  await rig.wait(31_000)
  assert.ok(settled.signal.aborted && plain.signal.aborted)
  await plain.release()
  await rig.settleInOutage([settled])
  assert.deepEqual(await rig.tokensAfterOutage(), [130, 32_000])
  assert.ok(!rig.releases.includes('lease-1'))
})

test('many pending settlements take turns', async t => {
  const rig = new Rig(t)
  const leases = await rig.reserve(301)
  await rig.settleInOutage(leases.slice(1))
  await rig.wait(10_000)
  rig.releases.length = 0
  await rig.wait(5000)
  assert.ok(rig.releases.length > 0 && rig.releases.length / 5 < 100, `${rig.releases.length} retries in 5 s`)

  await rig.settleInOutage(leases.slice(0, 1))
  rig.releases.length = 0
  await rig.wait(600)
  assert.ok(rig.releases.includes('lease-0'), 'a new release waits behind the old ones')
  assert.deepEqual(new Set(await rig.tokensAfterOutage()), new Set([130]))
})

test('closing takes three seconds, and reports what stays unsettled', async t => {
  const rig = new Rig(t)
  await rig.settleInOutage(await rig.reserve(40))
  await rig.wait(10_000)
  let unsettled: number | undefined
  void rig.leases.close().then(leases => (unsettled = leases))
  await rig.wait(3000)
  assert.equal(unsettled, 40)
  await rig.wait(1000)
  rig.releases.length = 0
  await rig.wait(5000)
  assert.deepEqual(rig.releases, [])
})
