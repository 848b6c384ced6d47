import type { LagMonitor, Mark } from './lag.js'

/** How long a delayed call may take in all, unless its timeout is longer. */
export const extendedMs = 1000

/** A node gives up just before the timeout. A retry with less time than this could count, but hardly respond in time. */
export const minRetryMs = 5

/**
 * When a call must end. Its timeout is the time that the nodes get, so delays in this process extend it:
 *
 * - Lag of this thread does not count.
 * - Lag of more than twice the timeout extends it all the way, as the machine is then likely to stay short of CPU time.
 * - The wait in a key's queue does not count while nodes are responding: see {@link restart}.
 *
 * A call that waits for a slow cluster has the same limit: see {@link extend}.
 */
export class Deadline {
  /** When the call began, by performance.now(). */
  readonly begun: number
  /** Is called by {@link abort}. Whoever is waiting for the deadline sets it. */
  onAbort: () => void = () => {}
  isAborted = false
  /** Whether {@link extend} was called. */
  isExtended = false
  private start: Mark
  private latest: number

  /** @param limitMs how long the call may take with all extensions. It never shortens the timeout. */
  constructor(
    readonly lag: LagMonitor,
    readonly timeoutMs: number,
    limitMs = extendedMs,
  ) {
    this.start = lag.mark()
    this.begun = this.start.at
    this.latest = this.begun + Math.max(timeoutMs, limitMs)
  }

  /** Returns the time left if there is no further delay. Ask again when it has passed. */
  leftMs(): number {
    const now = this.lag.mark()
    const lagMs = now.lagMs - this.start.lagMs
    const end = this.isExtended || lagMs > 2 * this.timeoutMs ? Infinity : this.start.at + this.timeoutMs + lagMs
    return Math.min(end, this.latest) - now.at
  }

  /** Returns the time left with all possible extensions. */
  mostLeftMs(): number {
    return this.latest - performance.now()
  }

  /** Returns how much of the timeout the nodes have had. */
  usedMs(): number {
    return this.lag.elapsedSince(this.start)
  }

  /** Counts the timeout from a later moment. An earlier one changes nothing. */
  restart(mark: Mark): void {
    if (mark.at > this.start.at) this.start = mark
  }

  /** Extends the timeout all the way. */
  extend(): void {
    this.isExtended = true
  }

  /** Says how long the nodes had, for an error message. */
  describe(): string {
    return `${Math.round(this.isExtended ? this.latest - this.begun : this.timeoutMs)} ms`
  }

  /** Takes back all extensions, because the caller no longer wants the result. */
  abort(): void {
    this.isAborted = true
    this.latest = this.begun + this.timeoutMs
    this.onAbort()
  }
}
