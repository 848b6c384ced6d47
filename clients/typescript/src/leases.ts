// The slots and reservations that this process holds. They are renewed until they are given up:
//
//	T/3    after the last renewal a lease with time to live T is due; from T/4 on it goes along with others
//	…      if that fails: again after T/60, then after pauses that double up to T/6, and shrink towards the end
//	T      it is lost
import { call, type CallOptions, type Outcome } from './call.js'
import { Deadline, extendedMs } from './deadline.js'
import { closed, isUndecided, type Failure } from './errors.js'
import type { LagMonitor } from './lag.js'
import { awaitLookup, isLookupPending } from './lookups.js'
import type { AcquireAllResponse, AcquireRequest, AcquireResponse, LeaseRenewal, ReleaseRequest } from './messages.js'
import type { Nodes } from './nodes.js'
import { identityOf, unused } from './options.js'
import { randomHex } from './random.js'
import { failoverMs, maxLeaseExtensionMs, Releases, retryTimeoutMs, settles, sleep, type LastCall } from './releases.js'
import { failureOfStatus, incomplete } from './wire.js'

/** Stands in for the time to live of a lease that is not held. */
const maxTtlMs = 600_000

const underWay: Failure = { grpc: 'DEADLINE_EXCEEDED', message: 'an earlier call for this run is still under way', info: '' }

/** How many lost answers are looked after at a time. The slots of others come free when their leases expire. */
const maxOrphans = 1000

/**
 * Returns in how many milliseconds to try a renewal again, after so many failures before this one. leftMs is how long the lease
 * still lives. A pause takes half of that at most, down to T/30: so the lease survives if the limiter is back just before its end.
 */
export function renewalPause(ttlMs: number, failures: number, leftMs: number): number {
  const pause = Math.min(ttlMs / 6, (ttlMs / 60) * 2 ** failures) * (0.8 + 0.4 * Math.random())
  return Math.min(pause, Math.max(leftMs / 2, ttlMs / 30))
}

interface Held {
  renewal: LeaseRenewal
  /** That counts the lease, if known. */
  partition?: number
  holders: number
  expires: number
  due: number
  failures: number
  why?: Failure
}

/** A call of Acquire whose answer was lost. It may have taken a slot that nobody knows of. */
interface Orphan {
  /** The number that gets the same lease again. Absent when that is being released: a new call needs a new number. */
  attempt?: string
  trying: Promise<unknown>
  mayRun: () => boolean
  /** Set when a newer call for the same run sees to the slot. */
  isTaken: boolean
}

export class Leases {
  /** Is called when the client has nothing left to renew or release. */
  onIdle = (): void => {}
  private readonly held = new Map<string, Held>()
  private readonly orphans = new Map<string, Orphan>()
  private readonly lastCalls = new Set<Promise<unknown>>()
  private readonly releases: Releases
  private timer: NodeJS.Timeout | undefined
  private timerAt = Infinity
  private isRenewing = false
  private isClosing = false

  /**
   * @param lost is called with a lease's id when the slot may belong to somebody else
   * @param warn logs settlements that have failed in the background
   */
  constructor(
    private readonly nodes: Nodes,
    private readonly lag: LagMonitor,
    private readonly lost: (leaseId: string, why: Failure) => void,
    warn: (message: string) => void,
  ) {
    this.releases = new Releases(nodes, lag, warn)
  }

  get isIdle(): boolean {
    return this.held.size === 0 && this.lastCalls.size === 0
  }

  /**
   * Asks for the leases of all runs together, and renews those that are granted. If the answer is lost, the leases are
   * found and released in the background. The answer has joined set if somebody else works on one of the runs: nothing is
   * held then.
   *
   * @param options their deadline includes the wait for an earlier call for one of the runs
   * @param letExpire holds and renews nothing
   * @param mayRun reports whether the client lets the request run without a decision. If not, a lost call's cost is given back.
   */
  async acquire(runs: AcquireRequest[], options: CallOptions, letExpire = false, mayRun = () => false): Promise<Outcome<AcquireAllResponse>> {
    const earlier = runs.flatMap(run => this.orphans.get(nameOf(run)) ?? [])
    if (earlier.length > 0 && !(await endsInTime(Promise.all(earlier.map(orphan => orphan.trying)), options))) return { failure: underWay, maybeDone: false }
    for (const run of runs) run.attempt = this.takeOrphan(run)
    if (this.isClosing) return { failure: closed, maybeDone: false }
    const begun = performance.now()
    const asking = this.askAndAwaitLookup(runs, options)
    this.remember(asking) // close waits for it, as it may bring a lease to release
    const outcome = await asking
    const answer = outcome.answer
    if (!answer) {
      // A rejected call has taken nothing, but the earlier call that it continues may have.
      if (outcome.maybeDone || (outcome.failure?.isRejection && earlier.length > 0)) runs.forEach(run => this.adopt(run, mayRun))
      return outcome
    }
    // Another try may have been granted, even for a single key: room can come free between the two decisions.
    if ((outcome.maybeDone || earlier.length > 0) && !answer.granted) {
      // This request is denied, but the earlier one may have failed open.
      runs.forEach(run => this.adopt(run, earlier[0]?.mayRun ?? (() => false)))
    }
    if (answer.results.some(r => r.joined)) {
      answer.results.forEach((r, i) => {
        if (answer.granted && !r.joined) this.release({ leaseId: r.leaseId, cost: 0, meters: unused(runs[i]!) }, retryTimeoutMs, runs[i]!.ttlMs)
      })
      return outcome
    }
    if (!answer.granted || letExpire) return outcome
    if (this.isClosing) {
      runs.forEach((run, i) => this.release(refundOf(run, answer.results[i]!.leaseId, mayRun()), retryTimeoutMs, run.ttlMs))
      return { failure: closed, maybeDone: false }
    }
    answer.results.forEach((result, i) => {
      const run = runs[i]!
      const renewal = { leaseId: result.leaseId, ttlMs: run.ttlMs, limits: run.tier.startsWith('=') ? run.tier : '' }
      this.hold(renewal, begun + result.expiresInMs, result.partition ?? options.partition)
    })
    return outcome
  }

  private async askAndAwaitLookup(runs: AcquireRequest[], options: CallOptions): Promise<Outcome<AcquireAllResponse>> {
    const outcome = await this.ask(runs, options)
    if (!outcome.answer || !isLookupPending(outcome.answer.results)) return outcome
    return awaitLookup(outcome, options, repeat => this.ask(runs, repeat))
  }

  /** Makes the call, and returns its response in the form of AcquireAll. */
  private async ask(runs: AcquireRequest[], options: CallOptions): Promise<Outcome<AcquireAllResponse>> {
    let outcome: Outcome<AcquireAllResponse>
    if (runs.length === 1) {
      const { answer, ...rest } = await call(this.nodes, 'Acquire', runs[0]!, options)
      outcome = answer ? { ...rest, answer: { granted: answer.granted, results: [answer], retryAfterMs: answer.retryAfterMs } } : rest
    } else {
      outcome = await call(this.nodes, 'AcquireAll', { runs }, options)
    }
    const complete = (r: AcquireResponse) => r.exactness !== 'EXACTNESS_UNSPECIFIED' && (!outcome.answer!.granted || r.leaseId !== '')
    if (outcome.answer && (outcome.answer.results.length !== runs.length || !outcome.answer.results.every(complete))) {
      return { failure: incomplete('Acquire'), maybeDone: true }
    }
    return outcome
  }

  /**
   * Takes part in a run that was acquired elsewhere. Returns why if its slot is gone. If nobody answers, the lease is held all
   * the same, and renewed as soon as a node does.
   */
  async attach(leaseId: string, ttlMs: number): Promise<Failure | undefined> {
    const renewal = { leaseId, ttlMs, limits: '' }
    const expires = performance.now() + ttlMs
    const failure = await this.renewOnce(renewal, retryTimeoutMs)
    if (failure && !isUndecided(failure)) return failure
    this.hold(renewal, expires)
    if (failure) this.held.get(leaseId)!.due = 0
    this.schedule()
    return undefined
  }

  private hold(renewal: LeaseRenewal, expires: number, partition?: number): void {
    const known = this.held.get(renewal.leaseId)
    if (known) {
      known.holders++
      known.renewal.ttlMs = Math.max(known.renewal.ttlMs, renewal.ttlMs)
      return
    }
    const now = performance.now()
    const due = now + (expires - now) / 3
    this.held.set(renewal.leaseId, { renewal, partition, holders: 1, expires, due, failures: 0 })
    if (Math.min(due, expires) < this.timerAt) this.schedule() // which looks at all leases
  }

  /**
   * Gives a lease up. Returns the call, which is retried in the background if nobody answers, or undefined if none is needed.
   *
   * @param keep leaves the slot taken for a worker in another process, which has the whole time to live to attach it
   */
  giveUp(release: ReleaseRequest, timeoutMs: number, keep: boolean): LastCall | undefined {
    const lease = this.held.get(release.leaseId)
    // Nodes may have extended a lost lease. It is released only to settle it: another process may have joined its run since.
    if (!lease) return settles(release) ? this.release(release, timeoutMs) : undefined
    if (--lease.holders > 0) return undefined
    this.held.delete(release.leaseId)
    if (!keep) return this.release(release, timeoutMs, lease.renewal.ttlMs, lease.partition)
    const renewal = this.releases.repeat(ms => this.renewOnce(lease.renewal, ms), timeoutMs, failoverMs)
    this.remember(renewal.last)
    return renewal
  }

  /** Releases a lease that is not held, and tries as {@link giveUp} does. */
  release(request: ReleaseRequest, timeoutMs: number, ttlMs = maxTtlMs, partition?: number): LastCall {
    const release = this.releases.send(request, timeoutMs, ttlMs, partition)
    this.remember(release.last)
    return release
  }

  private async renewOnce(renewal: LeaseRenewal, timeoutMs: number): Promise<Failure | undefined> {
    const { answer, failure } = await call(this.nodes, 'Renew', { leases: [renewal] }, { deadline: new Deadline(this.lag, timeoutMs) })
    const error = answer?.results[0]?.error
    return error ? failureOfStatus(error) : failure
  }

  private remember(work: Promise<unknown>): void {
    this.lastCalls.add(work)
    void work.finally(() => {
      this.lastCalls.delete(work)
      if (this.isIdle) this.onIdle()
    })
  }

  /** Releases everything, and waits for that for waitMs at most. Returns how many leases stay unsettled and are not logged yet. */
  async close(waitMs = failoverMs): Promise<number> {
    this.isClosing = true
    clearTimeout(this.timer)
    this.releaseAll()
    const end = sleep(waitMs).then(() => this.lastCalls.clear())
    while (this.lastCalls.size > 0) await Promise.race([Promise.all(this.lastCalls), end])
    return this.releases.close()
  }

  private releaseAll(): void {
    for (const [leaseId, lease] of [...this.held]) {
      lease.holders = 1
      this.giveUp({ leaseId }, retryTimeoutMs, false)
    }
  }

  /** Has renewDue called when the next lease is due or has expired. */
  private schedule(): void {
    clearTimeout(this.timer)
    this.timerAt = Infinity
    if (this.held.size === 0 || this.isRenewing || this.isClosing) return
    let next = Infinity
    for (const lease of this.held.values()) next = Math.min(next, lease.due, lease.expires)
    this.timerAt = next
    this.timer = setTimeout(() => void this.renewDue(), Math.max(0, next - performance.now()))
  }

  private async renewDue(): Promise<void> {
    const now = performance.now()
    for (const [id, lease] of this.held) {
      if (now >= lease.expires) this.lose(id, lease.why ?? { grpc: 'DEADLINE_EXCEEDED', message: 'the lease has expired', info: '' })
    }
    const due = this.held.values().filter(l => l.due - l.renewal.ttlMs / 12 <= now).take(10_000).toArray()
    if (due.length > 0) {
      this.isRenewing = true
      const shortest = due.reduce((least, l) => Math.min(least, l.expires - now), Infinity)
      const timeoutMs = Math.min(1000, Math.max(50, shortest / 4))
      // An extension must not delay the news that a lease has expired.
      await this.renew(due, now, new Deadline(this.lag, timeoutMs, Math.min(extendedMs, shortest)))
      this.isRenewing = false
    }
    this.schedule()
  }

  /** Renews these leases by one call. */
  private async renew(leases: Held[], now: number, deadline: Deadline): Promise<void> {
    const request = { leases: leases.map(l => l.renewal) }
    const { answer, failure } = await call(this.nodes, 'Renew', request, { deadline, once: true })
    leases.forEach((lease, i) => {
      const result = answer?.results[i]
      if (this.held.get(lease.renewal.leaseId) !== lease) return // given up meanwhile
      if (result?.expiresInMs) {
        lease.expires = now + result.expiresInMs
        lease.due = now + result.expiresInMs / 3
        lease.failures = 0
        delete lease.why
        return
      }
      lease.why = failure ?? (result?.error ? failureOfStatus(result.error) : incomplete('Renew'))
      if (answer && !isUndecided(lease.why)) {
        this.lose(lease.renewal.leaseId, lease.why)
        return
      }
      const failedAt = performance.now()
      lease.due = failedAt + renewalPause(lease.renewal.ttlMs, lease.failures++, lease.expires - failedAt)
    })
  }

  private lose(leaseId: string, why: Failure): void {
    this.held.delete(leaseId)
    this.lost(leaseId, why)
    if (this.isIdle) this.onIdle()
  }

  /** Returns the number for a new acquisition: that of a call for the same run whose answer was lost, which it continues. */
  private takeOrphan(run: AcquireRequest): string {
    const orphan = this.orphans.get(nameOf(run))
    if (orphan) orphan.isTaken = true
    this.orphans.delete(nameOf(run))
    return orphan?.attempt ?? BigInt(`0x${randomHex(16)}`).toString()
  }

  /** Finds out in the background whether a lost call has taken a slot, and releases it. */
  private adopt(run: AcquireRequest, mayRun: () => boolean): void {
    if (this.orphans.size >= maxOrphans) return
    const orphan: Orphan = { attempt: run.attempt!, trying: Promise.resolve(), mayRun, isTaken: false }
    this.orphans.set(nameOf(run), orphan)
    // A slot frees itself, but reserved units would stay counted for their whole window.
    const expires = performance.now() + run.ttlMs
    const end = () => expires + (run.withoutSlot || run.meters || (run.requestCost && !mayRun()) ? maxLeaseExtensionMs : 0)
    this.remember(
      (async () => {
        for (let pause = 100; performance.now() < end(); pause = Math.min(2 * pause, 2000)) {
          const isLast = this.isClosing
          if (!isLast) await sleep(pause)
          if (orphan.isTaken) return
          const trying = this.free(run, orphan)
          orphan.trying = trying
          if ((await trying) || isLast) break
        }
        if (this.orphans.get(nameOf(run)) === orphan) this.orphans.delete(nameOf(run))
      })(),
    )
  }

  /** Asks for the lost call's lease again and releases it. Returns false if another try may help. */
  private async free(run: AcquireRequest, orphan: Orphan): Promise<boolean> {
    const { requestCost: _, meters: __, minMeters: ___, ...rest } = run
    // If the lost call took no slot, this one takes it only briefly.
    const again: AcquireRequest = { ...rest, seekLostLease: true, ttlMs: 1000 }
    if (run.withoutSlot) again.requestCost = 1 // required; it is given back
    const { answer, failure } = await this.ask([again], { deadline: new Deadline(this.lag, 1000) })
    if (answer ? isLookupPending(answer.results) : failure!.grpc !== 'FAILED_PRECONDITION') return false
    delete orphan.attempt
    if (!answer) return true // the lease has ended
    const lease = answer.results[0]!
    if (!answer.granted || lease.joined || this.held.has(lease.leaseId)) return true
    const error = await this.releases.tryOnce(refundOf(run, lease.leaseId, orphan.mayRun()), 1000)
    return !error || !isUndecided(error)
  }
}

/** Returns the release of a lease that its caller never got. The cost of a run with a slot stays counted if it runs anyway. */
function refundOf(run: AcquireRequest, leaseId: string, mayRun: boolean): ReleaseRequest {
  return { leaseId, cost: mayRun && !run.withoutSlot ? undefined : 0, meters: unused(run) }
}

function nameOf(run: AcquireRequest): string {
  return `${run.runId}\n${identityOf(run)}`
}

/** Waits for work until the deadline, and reports whether it has ended. */
async function endsInTime(work: Promise<unknown>, options: CallOptions): Promise<boolean> {
  const { deadline, wait } = options
  const ended = work.then(() => true)
  const aborted = new Promise<void>(resolve => (deadline.onAbort = resolve))
  if (await Promise.race([ended, aborted, sleep(deadline.leftMs())])) return true
  if (deadline.leftMs() <= 0) wait?.extendInQueue()
  return deadline.leftMs() > 0 && endsInTime(work, options)
}
