// The keys that were recently denied. They fail closed while the nodes are overloaded.
//
// An overloaded node rejects most calls of a flood, and failing open would let those through. A remembered denial doesn't
// prevent that: with a limit of 10 a second it ends within a second, and a concurrency limit has no known wait.
//
// An allowed call doesn't clear a key, because a flood gets those too. A rejected call keeps the key here, because a node that
// sees only a part of a flood may never deny it again.
import { maxKeys } from './denials.js'
import type { Failure } from './errors.js'
import type { Key } from './options.js'

/** How long a key is remembered after its last denial or rejected call. */
const keyTtlMs = 10_000

/** How long after a rejection other failures, such as timeouts, count as overload. */
const overloadTtlMs = 1000

/** Well-behaved keys get the other reasons too. For example, a reservation learns a limit from REASON_COST_EXCEEDS_LIMIT. */
const reasons = new Set<string | number>(['REASON_RATE_LIMITED', 'REASON_CONCURRENCY_LIMITED', 'REASON_KEY_REVOKED', 'REASON_KEY_SUSPENDED'])

export class DeniedKeys {
  /** By hash and tier, the oldest first. Times are those of performance.now(). */
  private readonly until = new Map<string, number>()
  private rejection: Failure | undefined
  private overloadedUntil = 0

  constructor(private readonly hashOf: (key: Key) => string) {}

  noteDenial(key: Key, reason: string | number): void {
    if (reasons.has(reason)) this.keep(this.entryOf(key))
  }

  noteRejection(rejection: Failure): void {
    this.rejection = rejection
    this.overloadedUntil = performance.now() + overloadTtlMs
  }

  /**
   * Returns the last rejection if a call without a decision must not fail open, and then keeps its denied keys for longer. Call
   * it even if a remembered denial covers the call, so that the key is still known when that denial ends.
   */
  rejectionFor(keys: Key[]): Failure | undefined {
    const now = performance.now()
    if (now >= this.overloadedUntil) return undefined
    const denied = keys.map(key => this.entryOf(key)).filter(entry => now < (this.until.get(entry) ?? 0))
    denied.forEach(entry => this.keep(entry))
    return denied.length > 0 ? this.rejection : undefined
  }

  private entryOf(key: Key): string {
    return this.hashOf(key) + (key.tier ?? '')
  }

  private keep(entry: string): void {
    this.until.delete(entry)
    this.until.set(entry, performance.now() + keyTtlMs)
    if (this.until.size > maxKeys) this.until.delete(this.until.keys().next().value!)
  }
}
