import type { SluiceOptions } from './options.js'
import type { Failure } from './errors.js'

/** How often it is logged that a key has too many calls. */
const overloadEveryMs = 10_000

/** Logs when the limiter stops deciding and when it decides again, once a second at most. */
export class Outage {
  private isLogged = false
  private undecided = 0
  private notBefore = 0
  private overloadNotBefore = 0

  constructor(
    private readonly log: NonNullable<SluiceOptions['log']>,
    private readonly fail: string,
  ) {}

  noteUndecided(why: Failure): void {
    if (why.isOverload) return this.noteOverload()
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

  private noteOverload(): void {
    if (performance.now() < this.overloadNotBefore) return
    this.overloadNotBefore = performance.now() + overloadEveryMs
    this.log.warn('sluice: a key has more calls than the client can send in time, so some of them are rejected')
  }

  private begin(isOut: boolean): void {
    this.isLogged = isOut
    this.notBefore = performance.now() + 1000
  }
}
