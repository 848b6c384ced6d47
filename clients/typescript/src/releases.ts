// The last call for a lease, which releases it or renews it for a worker elsewhere:
//
//	first try ── no decision ─▶ waits for a turn ─▶ retry ── no decision ─▶ pause, and waits again
//
// That ends when a node accepts or rejects the call, when its time is over, or when the client is closed. Nodes settle a lease
// only once, so a release whose response was lost is safe to repeat.
import { call } from './call.js'
import { Deadline } from './deadline.js'
import { isUndecided, unsettledMessage, type Failure } from './errors.js'
import type { LagMonitor } from './lag.js'
import type { ReleaseRequest } from './messages.js'
import type { Nodes } from './nodes.js'

/** Nodes extend leases by the time in which none of them could renew one, up to this limit. */
export const maxLeaseExtensionMs = 600_000

/**
 * Covers the loss of one node. Closing waits that long, and a detach is retried that long. For the same time a release goes ahead
 * of older ones, whose partitions may be unavailable for much longer.
 */
export const failoverMs = 3000

export const retryTimeoutMs = 500
const minPauseMs = 50
const maxPauseMs = 500

/**
 * A retry keeps its turn during the pause after a failure, so the nodes get fewer than 100 retries a second in a long outage,
 * however many releases are pending. A success has no pause, so the queue empties quickly afterwards.
 */
const maxRetrying = 32

/** Limits memory if acquisitions succeed while releases keep failing. */
const maxWaiting = 50_000

const logEveryMs = 10_000

const notSettled: Failure = { grpc: 'FAILED_PRECONDITION', message: 'the lease is released, and its cost does not count: what was reserved stays counted', info: 'GONE' }

/** One try of a call. A retry asks each node once at most. */
type Try = (timeoutMs: number, isRetry: boolean) => Promise<Failure | undefined>

/** The results of the first try, which the caller waits for, and of the last one. */
export interface LastCall {
  first: Promise<Failure | undefined>
  last: Promise<Failure | undefined>
}

export function settles(request: ReleaseRequest): boolean {
  return request.cost !== undefined || request.meters !== undefined
}

export class Releases {
  private readonly gate = new RetryGate()
  private isClosed = false
  private pendingSettlements = 0
  /** Settlements that have failed for good in the background since the last line of the log. */
  private failed = 0
  private why = ''
  private logPause: NodeJS.Timeout | undefined

  constructor(
    private readonly nodes: Nodes,
    private readonly lag: LagMonitor,
    private readonly warn: (message: string) => void,
  ) {}

  /** Releases a lease, and keeps trying for as long as one with this time to live can last. */
  send(request: ReleaseRequest, timeoutMs: number, ttlMs: number, partition?: number): LastCall {
    const { first, last } = this.repeat((ms, isRetry) => this.tryOnce(request, ms, isRetry, partition), timeoutMs, ttlMs + maxLeaseExtensionMs)
    if (!settles(request)) return { first, last }
    this.pendingSettlements++
    const noted = Promise.all([first, last]).then(([firstFailure, failure]) => {
      this.pendingSettlements--
      if (failure && isPending(firstFailure) && !this.isClosed) this.noteUnsettled(failure)
      return failure
    })
    return { first, last: noted }
  }

  async tryOnce(request: ReleaseRequest, timeoutMs: number, once = false, partition?: number): Promise<Failure | undefined> {
    const { answer, failure } = await call(this.nodes, 'Release', request, { deadline: new Deadline(this.lag, timeoutMs), once, partition })
    if (failure?.grpc === 'INVALID_ARGUMENT' && request.meters) {
      // A meter that nobody knows must not keep the slot taken.
      const without = await this.tryOnce({ ...request, meters: undefined }, timeoutMs, once, partition)
      return isPending(without) ? without : failure
    }
    if (answer && ((request.cost !== undefined && !answer.settled) || (request.meters && !answer.metersSettled))) return notSettled
    return failure?.grpc === 'FAILED_PRECONDITION' && !settles(request) ? undefined : failure
  }

  /** Repeats a call until a node has decided, for forMs at most. */
  repeat(attempt: Try, timeoutMs: number, forMs: number): LastCall {
    const begun = performance.now()
    const age = () => performance.now() - begun
    const first = attempt(timeoutMs, false)
    const last = first.then(async failure => {
      if (isPending(failure)) await sleep(pauseAfter(0))
      for (let isOver = false; isPending(failure) && !isOver && !this.gate.isFull; this.gate.leave()) {
        await this.gate.enter(age() < failoverMs)
        isOver = this.isClosed || age() >= forMs
        if (isOver) continue
        failure = await attempt(Math.max(timeoutMs, retryTimeoutMs), true)
        if (isPending(failure)) await sleep(pauseAfter(age()))
      }
      return failure
    })
    return { first, last }
  }

  /** Ends all retries. Returns how many settlements are pending, or have failed and are not logged yet. */
  close(): number {
    if (this.isClosed) return 0
    this.isClosed = true
    clearTimeout(this.logPause)
    return this.pendingSettlements + this.failed
  }

  /** Logs the first failure at once, and sums up those that follow. */
  private noteUnsettled(why: Failure): void {
    this.failed++
    this.why = why.message
    if (!this.logPause) this.logUnsettled()
  }

  private logUnsettled(): void {
    this.logPause = undefined
    if (this.failed === 0) return
    this.warn(unsettledMessage(this.failed, this.why))
    this.failed = 0
    this.logPause = setTimeout(() => this.logUnsettled(), logEveryMs)
  }
}

function isPending(failure: Failure | undefined): boolean {
  return failure !== undefined && isUndecided(failure)
}

/** Returns the pause for a call that has been failing for ageMs. So pauses double up to their cap. */
function pauseAfter(ageMs: number): number {
  return Math.min(Math.max(ageMs, minPauseMs), maxPauseMs) * (0.5 + 0.5 * Math.random())
}

/** `ms` may be negative, as the time left until a deadline is. Node.js would print a warning for such a timer. */
export function sleep(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, Math.max(0, ms)))
}

/** Lets failed calls take turns. */
class RetryGate {
  private retrying = 0
  private readonly urgent: (() => void)[] = [] // the newest goes first
  private readonly others = new Set<() => void>() // the oldest goes first

  get isFull(): boolean {
    return this.urgent.length + this.others.size >= maxWaiting
  }

  async enter(isUrgent: boolean): Promise<void> {
    if (this.retrying < maxRetrying) this.retrying++
    else await new Promise<void>(resolve => (isUrgent ? this.urgent.push(resolve) : this.others.add(resolve)))
  }

  leave(): void {
    const next = this.urgent.pop() ?? this.others.values().next().value
    if (!next) return void this.retrying--
    this.others.delete(next)
    next()
  }
}
