// Measures the lag of the client's own thread: the time during which it could not have sent a call or read a response.

/** A timer ticks this often while calls are waiting. If it is later than the tolerance, the rest is lag. */
const tickMs = 5
const toleranceMs = 2

/** A thread counts as lagging for a while after a tick that was this late. */
const laggingFromMs = 10
const laggingForMs = 1000

/** A moment, with all the lag that the thread has had until then. */
export interface Mark {
  /** By performance.now(). */
  at: number
  lagMs: number
}

/** Sees every cause of lag: a long turn of the event loop, garbage collection, a lack of CPU time, or a stopped process. */
export class LagMonitor {
  private lagMs = 0
  private lateAt = Infinity // when the next tick begins to be late
  private laggingUntil = 0
  private watchers = 0
  private readonly unset: Alarm[] = []

  /** Measures lag until `work` has ended. No timer runs while there is no work. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    this.hold()
    try {
      return await work()
    } finally {
      this.release()
    }
  }

  /** Measures lag until the matching {@link release}. */
  hold(): void {
    this.watchers++
    if (this.lateAt === Infinity) this.schedule()
  }

  release(): void {
    this.watchers--
  }

  /**
   * Calls back after `ms`, unless the result is canceled. Most calls end before the next tick, so a timer is only set then. The
   * caller must hold the monitor until it cancels.
   */
  after(ms: number, callback: () => void): Alarm {
    const alarm = new Alarm(performance.now() + ms, callback)
    if (ms > tickMs + toleranceMs) this.unset.push(alarm)
    else alarm.set()
    return alarm
  }

  mark(): Mark {
    const at = performance.now()
    return { at, lagMs: this.lagMs + Math.max(0, at - this.lateAt) }
  }

  /** Returns how much time has passed since a mark, not counting lag. */
  elapsedSince(start: Mark): number {
    const now = this.mark()
    return now.at - start.at - (now.lagMs - start.lagMs)
  }

  /** Whether the thread has had notable lag lately, so that more is likely. */
  get isLagging(): boolean {
    const now = performance.now()
    return now < this.laggingUntil || now - this.lateAt >= laggingFromMs
  }

  private schedule(): void {
    this.lateAt = performance.now() + tickMs + toleranceMs
    setTimeout(this.tick, tickMs)
  }

  private readonly tick = () => {
    const { at, lagMs } = this.mark()
    if (lagMs - this.lagMs >= laggingFromMs) this.laggingUntil = at + laggingForMs
    this.lagMs = lagMs
    this.lateAt = Infinity
    if (this.watchers > 0) this.schedule()
    for (const alarm of this.unset.splice(0)) alarm.set()
  }
}

export class Alarm {
  private timer: NodeJS.Timeout | undefined

  constructor(
    private readonly at: number,
    private callback: (() => void) | undefined,
  ) {}

  set(): void {
    if (!this.callback) return
    const ms = this.at - performance.now()
    if (ms > 0) this.timer = setTimeout(this.callback, Math.ceil(ms))
    else this.callback()
  }

  cancel(): void {
    this.callback = undefined
    clearTimeout(this.timer)
  }
}
