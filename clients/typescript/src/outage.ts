import type { SluiceOptions } from './options.js'
import type { Failure } from './errors.js'

/** How often it is logged that a key has too many calls, or that the nodes are overloaded. */
const rejectedEveryMs = 10_000

/** Logs when the limiter stops deciding and when it decides again, once a second at most. */
export class Outage {
  private isLogged = false
  private undecided = 0
  private notBefore = 0
  private keyBusyNotBefore = 0
  private overloadNotBefore = 0

  constructor(
    private readonly log: NonNullable<SluiceOptions['log']>,
    private readonly fail: string,
  ) {}

  noteUndecided(why: Failure): void {
    if (why.isKeyBusy) return this.noteKeyBusy()
    if (why.isRejection) return this.noteRejection()
    this.undecided++
    if (this.isLogged || performance.now() < this.notBefore) return
    this.begin(true)
    this.log.warn(`sluice: the limiter is unavailable (fail: ${this.fail}): ${why.message}`)
  }

  noteDecided(): void {
    if (!this.isLogged || performance.now() < this.notBefore) return
    this.begin(false)
    this.log.info(`sluice: the limiter is available again; calls without a decision: ${this.undecided}`)
    this.undecided = 0
  }

  private noteKeyBusy(): void {
    if (performance.now() < this.keyBusyNotBefore) return
    this.keyBusyNotBefore = performance.now() + rejectedEveryMs
    this.log.warn('sluice: a key has more calls than the client can send in time, so some of them are rejected')
  }

  private noteRejection(): void {
    if (performance.now() < this.overloadNotBefore) return
    this.overloadNotBefore = performance.now() + rejectedEveryMs
    this.log.warn(`sluice: the limiter is overloaded and is rejecting calls (fail: ${this.fail}): run sluice status to find the cause`)
  }

  private begin(isOut: boolean): void {
    this.isLogged = isOut
    this.notBefore = performance.now() + 1000
  }
}
