import type { AcquireRequest, AcquireResponse, Decision } from './messages.js'
import { identityOf, type SluiceOptions } from './options.js'
import type { Call, Calls, Result } from './protocol.js'
import { Sluice } from './sluice.js'

/** How long a key that has reached its limit is told to wait, unless {@link FakeSluice.deny} says otherwise. */
const waitMs = 60_000

/**
 * A limiter inside of your tests, which needs no server. Each key has `limit` units and as many runs at a time. They never come
 * back, but a slot does when its run ends.
 */
export class FakeSluice extends Sluice {
  /** As in an outage: nobody decides, and the option `fail` counts. */
  down = false

  readonly #limit: number
  readonly #used = new Map<string, number>()
  readonly #leases = new Map<string, AcquireRequest>()
  readonly #denied = new Map<string, number>()

  constructor(options: { limit?: number } & Pick<SluiceOptions, 'fail' | 'log'> = {}) {
    const { limit = 1_000_000_000, ...rest } = options
    super('fake:7070', rest)
    this.#limit = limit
    this.ask = async call => (await this.#answer(call as unknown as Call)) as Result<(typeof call)['call']>
  }

  /** Denies all requests and runs of a key from now on. */
  deny(key: string, retryAfterMs = waitMs): void {
    this.#denied.set(key, retryAfterMs)
  }

  async #answer(call: Call): Promise<Result<keyof Calls>> {
    if (this.down && call.call !== 'attach') return { failure: { grpc: 'UNAVAILABLE', message: 'the fake limiter is down', info: '' } }
    switch (call.call) {
      case 'check': {
        const decisions = call.checks.map(c => this.#decide(c.key, c.cost!))
        const allowed = decisions.every(d => d.allowed)
        if (allowed) call.checks.forEach((c, i) => this.#count(c.key, c.cost!, decisions[i]))
        return { answer: { allowed, decisions } }
      }
      case 'acquire': {
        const results = call.runs.map(r => this.#grant(r))
        const granted = results.every(r => r.granted)
        if (granted && !results.some(r => r.joined)) call.runs.forEach((r, i) => this.#hold(r, results[i]!))
        return { answer: { granted, results } }
      }
      case 'release':
      case 'giveUp': {
        const { leaseId, cost } = call.release
        const run = this.#leases.get(leaseId)
        if (run && cost !== undefined) this.#count(run.key, cost - run.requestCost!)
        if (call.call === 'release' || !call.keep) this.#leases.delete(leaseId)
      }
    }
    return { answer: {} }
  }

  #decide(key: string, cost: number): Decision {
    const remaining = this.#denied.has(key) ? 0 : Math.max(0, this.#limit - (this.#used.get(key) ?? 0))
    const allowed = Math.max(cost, 1) <= remaining
    const wait = allowed ? {} : { retryAfterMs: this.#denied.get(key) ?? waitMs }
    const reason = allowed ? 0 : 'RATE_LIMITED'
    return { allowed, limit: this.#limit, remaining, resetAfterMs: wait.retryAfterMs ?? 0, reason, exactness: 'EXACT', windows: [], ...wait }
  }

  #count(key: string, cost: number, decision?: Decision): void {
    this.#used.set(key, (this.#used.get(key) ?? 0) + cost)
    if (decision) decision.remaining -= cost
  }

  #grant(run: AcquireRequest): AcquireResponse {
    const decision = this.#decide(run.key, run.requestCost!)
    const others = [...this.#leases.values()].filter(r => r.key === run.key && !r.withoutSlot)
    const isFull = decision.allowed && !run.withoutSlot && others.length >= this.#limit
    return {
      granted: decision.allowed && !isFull,
      leaseId: '',
      expiresInMs: run.ttlMs,
      inUse: others.length,
      limit: this.#limit,
      reason: isFull ? 'CONCURRENCY_LIMITED' : decision.reason,
      retryAfterMs: isFull ? 1000 : decision.retryAfterMs,
      exactness: 'EXACT',
      decision,
      joined: this.#leases.has(nameOf(run)),
    }
  }

  #hold(run: AcquireRequest, result: AcquireResponse): void {
    result.leaseId = nameOf(run)
    this.#leases.set(result.leaseId, run)
    this.#count(run.key, run.requestCost!, result.decision!)
  }
}

/** Returns what the fake has for a lease id. */
function nameOf(run: AcquireRequest): string {
  return Buffer.from(`${identityOf(run)} ${run.runId}`).toString('base64url')
}
