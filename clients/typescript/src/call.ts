// One call of the limiter, which may take several tries at several nodes:
//
//	try ── answer ─────────────────────────────────▶ returned
//	  ├── connection failed ─ another node, at once ─▶ try
//	  ├── UNAVAILABLE ─ a short pause ───────────────▶ try   at another node if there is one
//	  ├── overloaded ────────────────────────────────▶ returned, unless a try in flight gets an answer
//	  └── no answer in time ─ another node too ──────▶ try   and the first answer counts
//
// A call that may wait (see waiting.ts) asks for the extended timeout before it tries again or gives up.
//
// Lag of this thread is never held against a node: it causes neither a miss nor a second try, which would only add load.
import { minRetryMs, type Deadline } from './deadline.js'
import { isUndecided, type Failure } from './errors.js'
import type { Alarm, Mark } from './lag.js'
import type { CheckRequest, Methods } from './messages.js'
import type { Node } from './node.js'
import { afterReading, type Nodes } from './nodes.js'
import type { RetryBudget } from './retrybudget.js'
import type { Wait } from './waiting.js'
import { failureOf } from './wire.js'

/** How long a node may take before another one is asked too: a third of the time left, within these bounds. */
const minTryMs = 40
const maxTryMs = 500

/** The pause after a node could not decide. It doubles each time, and each is shortened by up to a half at random. */
const minPauseMs = 2
const maxPauseMs = 100

export interface CallOptions {
  deadline: Deadline
  requestId?: string
  /** Each node is asked once at most, as the caller tries again by itself. */
  once?: boolean
  /** Pays for each try that follows silence or a node's UNAVAILABLE. Without it, all tries are free. */
  budget?: RetryBudget
  /** The call waits as long as it has told a node, which could otherwise count a request that was rejected. */
  failsClosed?: boolean
  /** Extends the deadline while the cluster is alive. */
  wait?: Wait
  /** The partition whose leader is tried first. */
  partition?: number
  /** Lets a check share messages with those of the same group. The node then doesn't wait for a key lookup. */
  group?: string | number
  /** The node that is looking the key up. It is tried first, and silence causes no second try. */
  lookupNode?: Node
}

/** What became of a call: an answer, or a failure. */
export interface Outcome<T> {
  answer?: T
  /** The node that the answer came from. */
  node?: Node
  failure?: Failure
  /** Whether a node may have carried out a try whose answer did not arrive. */
  maybeDone: boolean
  /** The node was told not to wait for a key lookup. */
  skippedLookup?: boolean
}

interface Try {
  node: Node
  begun: Mark
  /** How long the node has before another one is asked too. */
  patienceMs: number
  sending?: { cancel(): void }
  overdue: boolean
  /** The node was given the longest time to which the timeout can grow. */
  isLong: boolean
}

/** Makes a call, and never throws. */
export function call<M extends keyof Methods>(
  nodes: Nodes,
  method: M,
  request: Methods[M][0],
  options: CallOptions,
): Promise<Outcome<Methods[M][1]>> {
  return new Promise(resolve => new PendingCall(nodes, method, request, options, resolve).start())
}

class PendingCall<M extends keyof Methods> {
  private tries: Try[] = [] // without an answer so far
  private superseded: Try[] = [] // too short for the extended deadline, but their decisions still count
  private failed: Node[] = [] // not asked again before a pause
  private outcome: Outcome<Methods[M][1]> | undefined
  private lastFailure: Failure | undefined
  private rejection: Failure | undefined // from an overloaded node; no further try begins once it is set
  private sent = 0 // tries that a node may have carried out
  private notBefore = 0 // when the next try may begin
  private freeTries = 1 // that need no token: the first, one for each failed connection, and one for an extension
  private hasSentLongTry = false
  private pauseMs = 0
  private alarm: Alarm | undefined // is set while the call waits for an event
  private forgetChanges: (() => void) | undefined

  constructor(
    private readonly nodes: Nodes,
    private readonly method: M,
    private readonly request: Methods[M][0],
    private readonly options: CallOptions,
    private readonly resolve: (outcome: Outcome<Methods[M][1]>) => void,
  ) {}

  start(): void {
    const { deadline, wait } = this.options
    deadline.lag.hold()
    deadline.onAbort = this.wake
    if (wait) wait.onConfirmed = this.wake
    this.step()
  }

  /** Does what is due, and then waits for the next event, or ends the call. */
  private step(): void {
    const { deadline } = this.options
    if (!this.outcome) {
      if (this.waitMs() <= 0) return void this.giveUp().then(() => this.step())
      if (deadline.leftMs() <= 0) this.extend() // so that a long try at a silent node is not the last
      const next = deadline.leftMs() > 0 ? this.proceed(performance.now()) : Infinity
      if (!this.outcome) return this.awaitEvent(next)
    }
    for (const t of this.tries) t.sending?.cancel()
    for (const t of this.superseded) t.sending?.cancel()
    deadline.lag.release()
    this.resolve(this.outcome)
  }

  /** Returns how much longer the call waits for a response. */
  private waitMs(): number {
    const { deadline, failsClosed } = this.options
    return failsClosed && this.hasSentLongTry && this.tries.length > 0 ? deadline.mostLeftMs() : deadline.leftMs()
  }

  /** Ends the call without an answer, unless one has already arrived, or the deadline is extended. */
  private async giveUp(): Promise<void> {
    await afterReading()
    if (this.outcome || this.waitMs() > 0 || this.extend()) return
    const failure = this.lastFailure ?? (await this.noAnswer(performance.now()))
    this.outcome ??= { failure, maybeDone: this.sent > 0 }
  }

  /** Extends the deadline if the call may wait, and clears the way for a try that states the new time. */
  private extend(): boolean {
    if (this.rejection || !this.options.wait?.extend()) return false
    this.superseded = this.tries.filter(t => !t.isLong)
    this.countMisses(this.superseded, performance.now())
    this.tries = this.tries.filter(t => t.isLong)
    this.failed = []
    this.lastFailure = undefined
    this.notBefore = this.pauseMs = 0
    this.freeTries = 1 // one slow node of three delays more calls than the budget covers
    return true
  }

  /** Begins a try if one is due, and returns when to look again unless something happens before. */
  private proceed(now: number): number {
    for (const t of this.tries) {
      const due = this.dueOf(t, now)
      if (due > now) return due
      if (!t.overdue) {
        t.overdue = true
        if (t.node.answeredAt < t.begun.at) t.node.countMiss(now)
      }
    }
    if (this.rejection) {
      if (this.tries.length === 0) this.outcome = { failure: this.rejection, maybeDone: this.sent > 0 }
      return Infinity
    }
    if (this.sent > 0 || this.lastFailure) this.extend()
    if (now < this.notBefore) return this.notBefore
    return this.tryNextNode(now)
  }

  /** Begins a try if there is a node and a token for it, and returns when to look again. */
  private tryNextNode(now: number): number {
    const { budget, wait } = this.options
    if (this.freeTries === 0 && budget && !budget.hasToken) {
      if (this.tries.length === 0 && !wait) this.outcome = { failure: this.lastFailure!, maybeDone: this.sent > 0 }
      return now + maxPauseMs // other calls may have added tokens by then
    }
    const node = this.pick(now)
    if (node) {
      if (this.freeTries > 0) this.freeTries--
      else budget?.take()
      return this.dueOf(this.begin(node), now)
    }
    if (this.failed.length > 0 && this.tries.length === 0) {
      if (this.options.once) {
        this.outcome = { failure: this.lastFailure!, maybeDone: this.sent > 0 }
        return now
      }
      this.failed = []
      return this.pause(now)
    }
    return Infinity // until a node is connected, or answers
  }

  /** After an extension, it picks a node that has confirmed during this call, and if possible one that owes it no response. */
  private pick(now: number): Node | undefined {
    const { deadline, lookupNode, partition } = this.options
    if (lookupNode?.isConnected && !this.excluded(lookupNode)) return lookupNode
    if (!deadline.isExtended) return this.nodes.pick(this.excluded, now, partition)
    const isUnfit = (node: Node) => this.excluded(node) || node.confirmedAt <= deadline.begun
    const isSlow = (node: Node) => !this.nodes.isWanted(node) || this.superseded.some(t => t.node === node)
    return this.nodes.pick(node => isUnfit(node) || isSlow(node), now, partition) ?? this.nodes.pick(isUnfit, now, partition)
  }

  private get mayHedge(): boolean {
    return !this.options.lookupNode && this.nodes.hasOther(this.excluded)
  }

  private readonly excluded = (node: Node): boolean => this.tries.some(t => t.node === node) || this.failed.includes(node)

  /**
   * Returns when another node is asked although this try goes on. A node that answers others meanwhile has more time: it is
   * probably waiting for the key's leader, as another node would.
   */
  private dueOf(t: Try, now: number): number {
    if (t.overdue) return now
    if (!this.mayHedge) return Infinity
    const patienceMs = t.node.answeredAt > t.begun.at ? maxTryMs : t.patienceMs
    return now + patienceMs - this.elapsedOf(t)
  }

  private elapsedOf(t: Try): number {
    return this.options.deadline.lag.elapsedSince(t.begun)
  }

  private begin(node: Node): Try {
    const { deadline } = this.options
    const leftMs = deadline.leftMs()
    const patienceMs = Math.min(maxTryMs, Math.max(minTryMs, leftMs / 3))
    // A node gives up when the time that it was told is over, which would undo an extension.
    const isLong = (this.hasSentLongTry ||= deadline.isExtended || deadline.lag.isLagging)
    const t: Try = { node, begun: deadline.lag.mark(), patienceMs, overdue: false, isLong, sending: undefined }
    this.tries.push(t)
    this.sent++
    t.sending = this.send(t, isLong ? deadline.mostLeftMs() : leftMs, leftMs)
    return t
  }

  private send(t: Try, timeoutMs: number, leftMs: number): Try['sending'] {
    const { group, requestId = '' } = this.options
    const done = (failure: Failure | undefined, response?: object) => this.end(t, failure, response)
    const streamed = group !== undefined && t.node.stream(this.request as CheckRequest, requestId, timeoutMs, group, done)
    if (streamed) return streamed
    const times = { timeoutMs, patienceMs: this.mayHedge ? Math.min(t.patienceMs, leftMs) : leftMs }
    return { cancel: t.node.send(this.method, this.request, times, requestId, (error, response) => done(error ? failureOf(error) : undefined, response)) }
  }

  private end(t: Try, failure: Failure | undefined, response?: object): void {
    if (this.outcome) return
    const isOther = (other: Try) => other !== t
    this.tries = this.tries.filter(isOther)
    if (this.superseded.length > 0) this.superseded = this.superseded.filter(isOther)
    if (failure) this.noteFailure(t, failure)
    else {
      t.node.noteAnswer(performance.now())
      this.outcome = { answer: response as Methods[M][1], node: t.node, maybeDone: this.sent > 1 }
    }
    this.wake()
  }

  private noteFailure({ node, isLong }: Try, failure: Failure): void {
    const now = performance.now()
    const byNode = failure.info !== '' // else the connection has failed
    if (byNode) node.noteAnswer(now)
    if (failure.isRejection) {
      // Another node would only forward the call to the same holder.
      this.lastFailure = this.rejection = failure
      this.sent--
      return
    }
    const another = failure.grpc === 'UNAVAILABLE' || (!byNode && isUndecided(failure) && failure.grpc !== 'DEADLINE_EXCEEDED')
    if (!isLong && (another || failure.grpc === 'DEADLINE_EXCEEDED')) {
      if (this.options.deadline.isExtended || this.extend()) return // a long try takes over
    }
    if (!another) {
      this.outcome = { failure, maybeDone: isUndecided(failure) || this.sent > 1 }
      return
    }
    this.lastFailure = failure
    this.failed.push(node)
    this.options.wait?.noteSlow()
    if (!byNode) this.freeTries++
    else if (!this.options.once) this.pause(now)
  }

  private pause(now: number): number {
    this.pauseMs = Math.min(Math.max(2 * this.pauseMs, minPauseMs), maxPauseMs)
    const pauseMs = this.pauseMs * (0.5 + 0.5 * Math.random())
    const leftMs = this.options.deadline.leftMs()
    this.notBefore = now + (leftMs - pauseMs >= minRetryMs ? pauseMs : leftMs)
    return this.notBefore
  }

  private countMisses(tries: Iterable<Try>, now: number): void {
    for (const t of tries) {
      if (!t.overdue && this.elapsedOf(t) >= minTryMs && t.node.answeredAt < t.begun.at) t.node.countMiss(now)
    }
  }

  /** Returns the failure of a call that no node has answered in time. */
  private async noAnswer(now: number): Promise<Failure> {
    if (!this.options.lookupNode) this.countMisses(this.tries, now)
    const within = `within ${this.options.deadline.describe()}`
    const message = this.sent > 0 ? `no answer ${within}` : `no node was connected ${within}${await this.nodes.whyNotConnected()}`
    return { grpc: 'DEADLINE_EXCEEDED', message, info: '' }
  }

  /**
   * Has `step` called when something happens, or at the given time. If that has come, answers that have arrived are read first:
   * after this thread stood still, as when its container had no processor time, timers fire before them.
   */
  private awaitEvent(next: number): void {
    const ms = Math.min(next - performance.now(), this.waitMs())
    const alarm: Alarm = this.options.deadline.lag.after(ms, () => void afterReading().then(() => this.alarm === alarm && this.wake()))
    this.alarm = alarm
    // Another node matters only to a call that has none to try.
    if (next === Infinity || this.tries.length === 0) this.forgetChanges = this.nodes.onChange(this.wake)
  }

  private readonly wake = (): void => {
    if (!this.alarm) return // a step is coming anyway, or the call has ended
    this.alarm.cancel()
    this.forgetChanges?.()
    this.alarm = this.forgetChanges = undefined
    if (this.outcome) this.step()
    else queueMicrotask(() => this.step())
  }
}
