import type { Decision } from './decision.js'
import { SluiceError, type Failure } from './errors.js'
import type { Meters } from './messages.js'
import { checkCost, checkMeters, textOf, wholeUnits, type Part } from './options.js'

/** How a lease ends: it is settled, left to a worker, or refunded in full. */
export type Ending = 'release' | 'detach' | 'giveBack'

/** The slot of a run, or units that are reserved. It is renewed until it is released, detached or lost. */
export class Lease implements AsyncDisposable {
  /**
   * Is aborted when the slot is lost and may belong to another run, as after a long outage. Its reason says why. It is also
   * aborted with the signal that the caller gave.
   */
  readonly signal: AbortSignal
  readonly #controller = new AbortController()
  readonly #parts: Part[] // they have the keys, and whoever knows their ids can release the lease, so no log should show them
  #cost: number | undefined
  #meters: Meters | undefined
  readonly #end: (ending: Ending) => Promise<void>
  #ended: Promise<void> | undefined

  /** @internal */
  constructor(
    /** The name of the run. Empty if another process has acquired it. */
    readonly runId: string,
    /** What the limiter has decided. Absent if another process has acquired the run. */
    readonly decision: Decision | undefined,
    parts: Part[],
    end: (ending: Ending) => Promise<void>,
    parent?: AbortSignal,
  ) {
    this.signal = this.#controller.signal
    this.#parts = parts
    this.#end = end
    // AbortSignal.any would keep a lease in memory for good if a listener that refers to it is left on the signal.
    const follow = () => this.#controller.abort(parent!.reason)
    if (parent?.aborted) follow()
    parent?.addEventListener('abort', follow, { once: true, signal: this.signal })
  }

  /**
   * One lease ID for the leases of the key and its organization, which every client and the HTTP API accept. It is empty if `also`
   * names no organization, or if the two have different costs. Call {@link detach} before you hand it to a worker, or the
   * leases end with this work.
   */
  get pairedLeaseId(): string {
    return this.#parts.find(part => part.pairedLeaseId)?.pairedLeaseId ?? ''
  }

  /**
   * What the work has really cost, in units, to be settled at the release. Absent: what was taken stays counted, as it always
   * does for a key of `also` that has a cost of its own. A fraction is rounded up.
   */
  get cost(): number | undefined {
    return this.#cost
  }

  set cost(units: number | undefined) {
    this.#cost = units === undefined ? undefined : checkCost('cost', wholeUnits(units))
  }

  /**
   * What the work has really used of meters, as {@link cost}: `lease.meters = { tokens: 730 }`. It may name meters that were not
   * reserved. Of one that it leaves out, what was reserved stays counted.
   */
  get meters(): Meters | undefined {
    return this.#meters
  }

  set meters(used: Meters | undefined) {
    this.#meters = checkMeters('meters', used, wholeUnits)
  }

  /**
   * Releases the lease as if it had never been granted: all keys get their cost and their meters back.
   *
   * @internal
   */
  giveBack(): Promise<void> {
    return (this.#ended ??= this.#end('giveBack'))
  }

  /** @internal */
  lose(why: Failure): void {
    this.#controller.abort(new SluiceError({ ...why, message: `the lease is lost: ${why.message}` }))
  }

  /**
   * Frees the slot and settles cost and meters. It waits for the limiter no longer than other calls, and never throws: the client
   * keeps trying in the background for as long as the lease can live, and logs a settlement that fails in the end. A lease that
   * was lost in an outage is settled too, because nodes extend leases by the time for which they were away.
   */
  release(): Promise<void> {
    return (this.#ended ??= this.#end('release'))
  }

  /** Calls {@link release} at the end of the block that has declared the lease with `await using`. A detached lease stays taken. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release()
  }

  /**
   * Leaves the slot to a worker in another process, which has the whole time to live to take it over. Give it the text that
   * this returns, for {@link Sluice.attach}. It is empty if the run passed without a decision and has no slot.
   */
  async detach(): Promise<string> {
    await (this.#ended ??= this.#end('detach'))
    return textOf(this.#parts)
  }
}
