// Lets a call that would fail closed wait beyond the default timeout while the cluster is alive.
//
// Such a call starts like any other. If it is slow, the client pings the nodes. Once a node has
// confirmed that waiting is worthwhile, the call can extend its deadline, and only then does it
// state the longer time in a try. Nodes don't confirm while they are overloaded, or while any
// member ignores idempotency keys.
import { status } from '@grpc/grpc-js'
import { extendedMs, minRetryMs, type Deadline } from './deadline.js'
import type { Node } from './node.js'
import type { Nodes } from './nodes.js'

/** A call is slow after this time, which leaves the rest of the default timeout for a ping. */
const slowMs = 20
const pingEveryMs = 10
const pingedNodes = 3

/** For how long a node that has declined is not pinged. It may be overloaded. */
const declinedMs = 250

/** A connection has 512 streams, and renewals and pings need some of them. */
const maxWaiting = 400

/** For how long after a rejection for overload queued calls are not extended. */
const overloadMs = 1000

/** Pings nodes on behalf of all slow calls, and counts the calls that are waiting. */
export class Liveness {
  readonly waiting = new Set<Wait>()
  /** When any node last confirmed. Times are those of performance.now(). */
  confirmedAt = -Infinity
  /** When any node last rejected a call for overload. */
  rejectedAt = -Infinity
  /** The calls that began after the last successful ping was sent, the oldest first. */
  private readonly unconfirmed = new Set<Wait>()
  /** The nodes that have a ping in flight, or have just declined. */
  private readonly skipped = new Set<Node>()
  private pingedAt = -Infinity
  private timer: NodeJS.Timeout | undefined

  constructor(private readonly nodes: Nodes) {}

  /** Looks after a call that may wait, until {@link end}. */
  begin(deadline: Deadline): Wait {
    const wait = new Wait(this, deadline)
    this.unconfirmed.add(wait)
    this.timer ??= setTimeout(this.tick, slowMs)
    return wait
  }

  end(wait: Wait): void {
    this.unconfirmed.delete(wait)
    this.waiting.delete(wait)
  }

  /** Pings a few nodes, unless that has just been done. */
  ping(): void {
    const now = performance.now()
    if (now - this.pingedAt < pingEveryMs) return
    this.pingedAt = now
    const idle = this.nodes.ranked().filter(node => node.isConnected && !this.skipped.has(node))
    for (const node of idle.slice(0, pingedNodes)) this.pingNode(node, now)
  }

  private readonly tick = (): void => {
    this.timer = undefined
    const [oldest] = this.unconfirmed
    if (!oldest) return
    const slowAt = oldest.deadline.begun + slowMs
    if (performance.now() >= slowAt) this.ping()
    const next = Math.max(slowAt, this.pingedAt + pingEveryMs)
    this.timer = setTimeout(this.tick, Math.max(0, Math.ceil(next - performance.now())))
  }

  private pingNode(node: Node, sentAt: number): void {
    this.skipped.add(node)
    const times = { timeoutMs: extendedMs, patienceMs: extendedMs }
    const cancel = node.send('Ping', {}, times, '', (error, response) => {
      clearTimeout(timer)
      const hasDeclined = error ? error.code === status.UNIMPLEMENTED : !response!.worthWaiting
      if (hasDeclined) setTimeout(() => this.skipped.delete(node), declinedMs)
      else this.skipped.delete(node)
      if (response?.worthWaiting) this.confirm(node, sentAt)
    })
    const timer = setTimeout(cancel, extendedMs)
  }

  private confirm(node: Node, sentAt: number): void {
    this.confirmedAt = node.confirmedAt = performance.now()
    for (const wait of this.unconfirmed) {
      // A later call still causes pings, so that it has more than this node to choose from.
      if (wait.deadline.begun <= sentAt) this.unconfirmed.delete(wait)
      wait.onConfirmed()
    }
  }
}

/** Decides whether one call gets more time. */
export class Wait {
  /** Is called when a node has confirmed. Whoever is waiting for that sets it. */
  onConfirmed: () => void = () => {}

  constructor(
    private readonly liveness: Liveness,
    readonly deadline: Deadline,
  ) {}

  private get isConfirmed(): boolean {
    return this.liveness.confirmedAt > this.deadline.begun
  }

  /** Asks for a confirmation early, because a node could not decide the call. */
  noteSlow(): void {
    if (!this.isConfirmed) this.liveness.ping()
  }

  /** Extends the deadline if possible. It returns true only once. */
  extend(cap = maxWaiting): boolean {
    const { deadline, liveness } = this
    if (deadline.isExtended || deadline.isAborted || deadline.mostLeftMs() < minRetryMs) return false
    if (!this.isConfirmed || liveness.waiting.size >= cap) return false
    liveness.waiting.add(this)
    deadline.extend()
    return true
  }

  /** Like {@link extend}, for a call that is not sent yet, and so can't have been rejected itself. */
  extendInQueue(): boolean {
    return performance.now() - this.liveness.rejectedAt >= overloadMs && this.extend()
  }

  /**
   * Reports whether the call has the time to wait for a key lookup. Lookups get only half of the
   * cap, so that a flood of unknown keys can't use it up.
   */
  async extendForLookup(): Promise<boolean> {
    const { deadline } = this
    if (!this.isConfirmed) await this.confirmation()
    this.extend(maxWaiting / 2)
    return deadline.isExtended && !deadline.isAborted && deadline.leftMs() >= minRetryMs
  }

  /** Waits for a confirmation until the plain timeout is over. */
  private async confirmation(): Promise<void> {
    const { deadline } = this
    const leftMs = () => Math.min(deadline.leftMs(), deadline.timeoutMs - deadline.usedMs())
    this.noteSlow()
    while (!this.isConfirmed && leftMs() > 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.onConfirmed = resolve
      const timer = setTimeout(resolve, Math.max(0, Math.ceil(leftMs())))
      await promise
      clearTimeout(timer)
    }
  }
}
