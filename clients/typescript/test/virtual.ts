// The parts of the client's thread in virtual time, in front of nodes that the test plays.
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import type { TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Sluice, type SluiceOptions } from '@overten/sluice'

const require = createRequire(import.meta.url)
const folder = dirname(require.resolve('@overten/sluice'))

/** Returns one of the package's private modules. */
export function load<T>(module: string): T {
  return require(join(folder, `${module}.js`)) as T
}

/** Makes an object of a class in one of the package's private modules. */
export function make<T>(module: string, name: string, ...parts: unknown[]): T {
  const classes = load<Record<string, new (...parts: unknown[]) => T>>(module)
  return new classes[name]!(...parts)
}

/** Replaces performance.now and setTimeout until the test ends. */
export class Clock {
  now = 0
  private readonly timers = new Set<{ at: number; callback: () => void }>()

  constructor(t: TestContext) {
    // The mocks of the test runner would record each of the many calls.
    const real = { setTimeout, clearTimeout }
    performance.now = () => this.now
    Object.assign(globalThis, { setTimeout: this.setTimeout, clearTimeout: (timer: never) => this.timers.delete(timer) })
    t.after(() => {
      Reflect.deleteProperty(performance, 'now')
      Object.assign(globalThis, real)
    })
  }

  private readonly setTimeout = (callback: () => void, ms: number) => {
    const timer = { at: this.now + Math.max(1, ms), callback }
    this.timers.add(timer)
    return timer
  }

  /** Lets time pass on an idle thread. With 0 it only does what is due. */
  async run(ms = 0): Promise<void> {
    for (const end = this.now + ms; ; this.now++) {
      for (const timer of [...this.timers].filter(timer => timer.at <= this.now)) {
        if (this.timers.delete(timer)) timer.callback()
      }
      for (let i = 0; i < 8; i++) await nextTurn()
      if (this.now >= end) return
    }
  }

  /** Lets time pass while the thread stands still. */
  stall(ms: number): void {
    this.now += ms
  }
}

export interface Request {
  key: string
  requestId?: string
  idempotencyKey?: string
  attempt?: string
  checks?: Request[]
  runs?: Request[]
}

/** A call that a node has received. */
export interface Received {
  node: PlayedNode
  method: string
  request: Request
  timeoutMs: number
  patienceMs: number
  respond(response: object): void
  /** Responds as an overloaded node does. */
  reject(): void
  /** Fails with UNAVAILABLE, for `deadline` with DEADLINE_EXCEEDED, or for `reset` with CANCELLED. */
  fail(by: keyof typeof failedCalls): void
}

/** Encodes a protobuf field with a string or a message of fewer than 128 bytes. */
function field(number: number, ...parts: (string | Buffer)[]): Buffer {
  const content = Buffer.concat(parts.map(part => Buffer.from(part)))
  return Buffer.concat([Buffer.from([(number << 3) | 2, content.length]), content])
}

const errorInfo = {
  type_url: 'type.googleapis.com/google.rpc.ErrorInfo',
  value: Buffer.concat([field(1, 'SERVICE_UNAVAILABLE'), field(2, 'sluice'), field(3, field(1, 'cause'), field(2, 'overloaded'))]),
}

/** The status with which an overloaded node rejects a check of a stream. */
export const rejection = { code: 14, message: 'the node is overloaded: nothing was decided', details: [errorInfo] }

const rejectedCall = {
  code: rejection.code,
  details: rejection.message,
  metadata: new Map([['grpc-status-details-bin', [field(3, field(1, errorInfo.type_url), field(2, errorInfo.value))]]]),
}

const unavailableInfo = field(3, field(1, errorInfo.type_url), field(2, field(1, 'SERVICE_UNAVAILABLE'), field(2, 'sluice')))
const failedCalls = {
  node: { code: 14, details: 'the key has no leader', metadata: new Map([['grpc-status-details-bin', [unavailableInfo]]]) },
  connection: { code: 14, details: 'Connection dropped' },
  deadline: { code: 4, details: 'context deadline exceeded' },
  reset: { code: 1, details: 'Call cancelled' },
}

/** Stands in for the class Node, and records what the client holds against it. */
class PlayedNode {
  answeredAt = -Infinity
  confirmedAt = -Infinity
  isConnected = true
  isServing = true
  misses = 0
  pings = 0
  /** The response to a ping, which takes a millisecond. `unimplemented` comes from a proxy without the service. */
  pong: 'yes' | 'no' | 'unimplemented' | 'silence' = 'silence'
  private readonly pending: Set<Received>

  constructor(pending: Set<Received>) {
    this.pending = pending
  }

  countMiss(): void {
    this.misses++
  }

  noteAnswer(now: number): void {
    this.answeredAt = now
  }

  send(method: string, request: Request, times: Pick<Received, 'timeoutMs' | 'patienceMs'>, _id: string, done: (error: object | null, response?: object) => void): () => void {
    if (method === 'Ping') return this.ping(done)
    const end: typeof done = (error, response) => void (this.pending.delete(call) && done(error, response))
    const call: Received = { node: this, method, request, ...times, respond: response => end(null, response), reject: () => end(rejectedCall), fail: by => end(failedCalls[by]) }
    this.pending.add(call)
    return () => this.pending.delete(call)
  }

  /** Has each check arrive as a call of its own. */
  stream(): undefined {
    return undefined
  }

  private ping(done: (error: object | null, response?: object) => void): () => void {
    const { pong } = this
    this.pings++
    if (pong === 'unimplemented') setTimeout(() => done({ code: 12 }), 1)
    else if (pong !== 'silence') setTimeout(() => done(null, { worthWaiting: pong === 'yes' }), 1)
    return () => done({ code: 1 })
  }
}

export const allowed = { allowed: true, limit: 10, remaining: 5, resetAfterMs: 0, reason: 0, exactness: 'EXACTNESS_EXACT', windows: [], meters: {}, deniedBy: '' }

export function denied(retryAfterMs: number, more: object = {}): object {
  return { ...allowed, allowed: false, remaining: 0, reason: 'REASON_RATE_LIMITED', resetAfterMs: retryAfterMs, retryAfterMs, ...more }
}

/** Returns the response to a call in which each check or run has this decision. */
function responseOf({ method, request }: Received, decision: typeof allowed): object {
  const run = { ...decision, granted: decision.allowed, leaseId: decision.allowed ? 'lease' : '', expiresInMs: 30_000, decision }
  if (method === 'Check') return { decision }
  if (method === 'CheckAll') return { allowed: decision.allowed, decisions: request.checks!.map(() => decision) }
  return method === 'Acquire' ? run : { granted: run.granted, results: request.runs!.map(() => run) }
}

interface Call {
  call: string
  timeoutMs: number
  requestId: string
  checks: object[]
  runs: object[]
  letExpire?: boolean
  failsOpen?: boolean
  mayWait?: boolean
}

/** A client whose calls reach the played nodes without a thread. It makes checks and acquisitions only. */
export class Rig {
  readonly clock: Clock
  /** The calls that the nodes have, and that are neither answered nor canceled. */
  readonly pending = new Set<Received>()
  readonly nodes: PlayedNode[]
  readonly limiter: Sluice
  readonly warnings: string[] = []

  constructor(t: TestContext, options: SluiceOptions = {}, size = 1) {
    this.clock = new Clock(t)
    this.nodes = Array.from({ length: size }, () => new PlayedNode(this.pending))
    const pick = (excluded: (node: PlayedNode) => boolean) => this.nodes.find(node => !excluded(node))
    const nodes = { cluster: make('cluster', 'Cluster'), isWanted: (node: PlayedNode) => node.isServing, pick, hasOther: pick, ranked: () => this.nodes, onChange: () => () => {} }
    const lag = make<{ during(work: () => Promise<object>): Promise<object> }>('lag', 'LagMonitor')
    const parts = [nodes, make('leases', 'Leases', nodes, lag, () => {}), make('queues', 'KeyQueues', lag), make('denials', 'Denials')]
    const decider = make<Record<string, (requests: object, ...options: unknown[]) => Promise<object>>>('decider', 'Decider', ...parts)
    const ask = ({ call, checks, runs, timeoutMs, requestId, letExpire, failsOpen, mayWait }: Call, signal?: AbortSignal) => {
      const deadline = make<{ abort(): void }>('deadline', 'Deadline', lag, timeoutMs)
      signal?.addEventListener('abort', () => deadline.abort())
      return lag.during(() => decider[call]!(checks ?? runs, { deadline, requestId, mayWait, failsClosed: call === 'check' && !failsOpen }, letExpire, failsOpen))
    }
    const log = { info() {}, warn: (message: string) => void this.warnings.push(message) }
    this.limiter = Object.assign(new Sluice('virtual:7070', { fail: 'open', log, ...options }), { ask })
  }

  /** Returns the checks or runs of a key that the nodes have. */
  inFlight(key: string): Request[] {
    return [...this.pending].flatMap(({ request }) => request.checks ?? request.runs ?? request).filter(r => r.key === key)
  }

  /** Answers the calls that the nodes have now, or only those of one key, and lets the client react. */
  async respond(decision: object, key?: string): Promise<void> {
    for (const call of [...this.pending]) {
      const { request } = call
      if (!key || ((request.checks ?? request.runs)?.[0] ?? request).key === key) call.respond(responseOf(call, decision as typeof allowed))
    }
    await this.clock.run()
  }
}
