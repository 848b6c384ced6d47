import type { AcquireRequest, AcquireResponse, Decision, Meters, MeterState, Organization, OrganizationUsage, ReleaseRequest, WindowUsage } from './messages.js'
import { checkMeters, identityOf, type SluiceOptions } from './options.js'
import type { Call, Calls, Result } from './protocol.js'
import { Sluice } from './sluice.js'

/** How long a key that has reached its limit is told to wait, unless {@link FakeSluice.deny} says otherwise. */
const waitMs = 60_000
/** The wait if only other requests' estimates are in the way. A node chooses 10 to 20 s at random. */
const earlyWaitMs = 15_000

/**
 * A limiter inside of your tests, which needs no server. Each key has `limit` units and as many runs at a time. They never come
 * back, but a slot does when its run ends. Without `limit`, neither is limited. `meters` has the units of each meter: others
 * are not limited.
 *
 * `usage` reports the limits and counts of the key that equals an organization's ID, as monthly windows.
 */
export class FakeSluice extends Sluice {
  /** As in an outage: nobody decides, and the option `fail` counts. */
  down = false

  readonly #limit: number | undefined
  readonly #limits: Map<string, number>
  readonly #used = new Map<string, number>()
  readonly #leases = new Map<string, AcquireRequest>()
  readonly #denied = new Map<string, number>()
  readonly #excluded = new Set<string>()

  constructor(options: { limit?: number; meters?: Meters } & Pick<SluiceOptions, 'fail' | 'log'> = {}) {
    const { limit, meters, ...rest } = options
    super('fake:7070', rest)
    this.#limit = limit
    this.#limits = new Map(Object.entries({ ...checkMeters('meters', meters), ...(limit !== undefined && { requests: limit }) }))
    this.ask = call => this.#answer(call as unknown as Call)
  }

  /** Denies all requests and runs of a key from now on. */
  deny(key: string, retryAfterMs = waitMs): void {
    this.#denied.set(key, retryAfterMs)
  }

  /** Denies the key's requests that name the meter with `not_in_plan`, as if the meter were `none` in its plan. */
  excludeMeter(key: string, meter: string): void {
    this.#excluded.add(`${meter} ${key}`)
  }

  async #answer(call: Call): Promise<Result<keyof Calls>> {
    if (this.down && call.call !== 'attach') return { failure: { grpc: 'UNAVAILABLE', message: 'the fake limiter is down', info: '' } }
    switch (call.call) {
      case 'check': {
        const decisions = call.checks.map(c => this.#decide(c.key, c.cost!, c.meters))
        alignEarlyRetries(decisions.filter(d => !d.allowed))
        const allowed = decisions.every(d => d.allowed)
        if (allowed) call.checks.forEach((c, i) => this.#take(c.key, c.cost!, c.meters, decisions[i]!))
        return { answer: { allowed, decisions } }
      }
      case 'acquire': {
        const results = call.runs.map(r => this.#grant(r))
        alignEarlyRetries(results.filter(r => !r.granted).map(r => r.decision!))
        const granted = results.every(r => r.granted)
        if (granted && !results.some(r => r.joined)) call.runs.forEach((r, i) => this.#hold(r, results[i]!))
        return { answer: { granted, results } }
      }
      case 'usage':
        return { answer: { items: call.organizations.map(organization => ({ usage: this.#report(organization) })) } }
      case 'release':
      case 'giveUp': {
        const { leaseId } = call.release
        const run = this.#leases.get(leaseId)
        if (run) this.#settle(run, call.release)
        if (call.call === 'release' || !call.keep) this.#leases.delete(leaseId)
      }
    }
    return { answer: {} }
  }

  #report({ id, tier, limits, status, name }: Organization): OrganizationUsage {
    const counted = [...this.#used.keys()].map(entry => entry.slice(0, entry.indexOf(' ')))
    const meters = [...new Set([...this.#limits.keys(), ...counted])].filter(meter => meter !== 'requests')
    const windowsOf = (meter: string) => [monthOf(this.#used.get(`${meter} ${id}`) ?? 0, this.#limits.get(meter))]
    return {
      tier: tier || limits,
      source: tier || limits ? 'REQUEST' : 0,
      renewsOn: 1,
      status: status || 'active',
      name,
      windows: windowsOf('requests'),
      meters: Object.fromEntries(meters.map(meter => [meter, { windows: windowsOf(meter) }])),
      runsInUse: [...this.#leases.values()].filter(run => run.key === id && !run.withoutSlot).length,
      runsLimit: this.#limit,
      exactness: 'EXACT',
      shadow: false,
    }
  }

  #decide(key: string, cost: number, named: Meters = {}, minimums: Meters = {}): Decision {
    const minimumOf = (name: string) => (Object.hasOwn(minimums, name) ? Math.min(minimums[name]!, named[name]!) : undefined)
    const meters = Object.entries(named).map(([name, units]) => {
      const fitted = this.#fit(key, name, units, minimumOf(name))
      return [name, { ...this.#meterState(key, name, Math.max(fitted ?? units, 1)), fitted }] as const
    })
    const requests = this.#state(key, 'requests', meters.length > 0 ? cost : Math.max(cost, 1))
    const excluded = meters.filter(([, state]) => state.reason === 'NOT_IN_PLAN')
    const [deniedBy = '', denial] = [...excluded, ['requests', requests] as const, ...meters].find(([, state]) => state.reason) ?? []
    const verdict = { allowed: !denial, reason: denial?.reason ?? 0, retryAfterMs: denial?.retryAfterMs, deniedBy: meters.length > 0 ? deniedBy : '' }
    const fitsWithoutEstimates = ([name, { reason, reserved, limit, windows }]: readonly [string, MeterState]) =>
      !reason || (reserved > 0 && windows[0]!.used - reserved + Math.max(minimumOf(name) ?? named[name]!, 1) <= limit)
    const earlyRetryAfterMs = denial && !requests.reason && meters.every(fitsWithoutEstimates) ? earlyWaitMs : undefined
    return { ...requests, ...verdict, earlyRetryAfterMs, exactness: 'EXACT', meters: Object.fromEntries(meters) }
  }

  /** Returns the amount that a node chooses for a meter with a minimum, by the rule of `AcquireRequest.min_meters`. */
  #fit(key: string, name: string, units: number, minimum: number | undefined): number | undefined {
    const { limit, remaining } = this.#state(key, name, units)
    if (minimum === undefined || units === 0 || !this.#limits.has(name)) return undefined
    const most = Math.min(units, minimum + Math.floor(limit / 2), this.#reserved(key, name) > 0 ? limit : remaining)
    return Math.max(most, minimum, 1)
  }

  /** Returns the units of a meter that the key's leases hold as estimates. */
  #reserved(key: string, name: string): number {
    const runs = [...this.#leases.values()].filter(run => run.key === key && (run.estimates?.names.includes(name) ?? true))
    return runs.reduce((sum, run) => sum + unitsOf(run, name), 0)
  }

  /** Returns what a meter, or `requests`, says to a request that needs so many units. */
  #state(key: string, name: string, needed: number): MeterState {
    // On a node, only a limit can deny a key.
    const limit = this.#limits.get(name) ?? (name === 'requests' && this.#denied.has(key) ? 1 : 0)
    const remaining = this.#denied.has(key) ? 0 : Math.max(0, limit - (this.#used.get(`${name} ${key}`) ?? 0))
    const state = { limit, remaining, resetAfterMs: 0, reason: 0, reserved: 0, windows: [] }
    if (needed <= remaining || (!this.#limits.has(name) && !this.#denied.has(key))) return state
    const wait = this.#denied.get(key) ?? waitMs
    return { ...state, resetAfterMs: wait, retryAfterMs: wait, reason: 'RATE_LIMITED' }
  }

  /** Adds what a node says about a meter that denies: whether waiting can help, and what leases have reserved. */
  #meterState(key: string, name: string, needed: number): MeterState {
    if (this.#excluded.has(`${name} ${key}`)) return { limit: 0, remaining: 0, resetAfterMs: 0, reason: 'NOT_IN_PLAN', reserved: 0, windows: [] }
    const state = this.#state(key, name, needed)
    if (!state.reason || state.limit === 0 || this.#denied.has(key)) return state
    const { limit, remaining, resetAfterMs, retryAfterMs } = state
    const window = { limit, perMs: waitMs, used: this.#used.get(`${name} ${key}`) ?? 0, remaining, resetAfterMs }
    if (needed > limit) return { ...state, reason: 'COST_EXCEEDS_LIMIT', retryAfterMs: undefined, windows: [window] }
    return { ...state, reserved: this.#reserved(key, name), windows: [{ ...window, retryAfterMs }] }
  }

  #take(key: string, cost: number, meters: Meters | undefined, decision: Decision): void {
    for (const [name, units] of Object.entries({ ...meters, requests: cost })) {
      this.#count(key, name, units)
      if (this.#limits.has(name)) (decision.meters[name] ?? decision).remaining -= units
    }
  }

  #settle(run: AcquireRequest, { cost, meters = {} }: ReleaseRequest): void {
    if (cost !== undefined) this.#count(run.key, 'requests', cost - (run.requestCost ?? 0))
    for (const [name, units] of Object.entries(meters)) this.#count(run.key, name, units - unitsOf(run, name))
  }

  #count(key: string, name: string, units: number): void {
    this.#used.set(`${name} ${key}`, (this.#used.get(`${name} ${key}`) ?? 0) + units)
  }

  #grant(run: AcquireRequest): AcquireResponse {
    const decision = this.#decide(run.key, run.requestCost ?? 0, run.meters, run.minMeters)
    const hasRoom = decision.allowed || (run.requestCost === undefined && !run.meters && !this.#denied.has(run.key))
    const others = [...this.#leases.values()].filter(r => r.key === run.key && !r.withoutSlot)
    const isFull = hasRoom && !run.withoutSlot && others.length >= (this.#limit ?? Infinity)
    return {
      granted: hasRoom && !isFull,
      leaseId: '',
      expiresInMs: run.ttlMs,
      inUse: others.length,
      limit: this.#limit ?? 0,
      reason: isFull ? 'CONCURRENCY_LIMITED' : hasRoom ? 0 : decision.reason,
      retryAfterMs: isFull ? 1000 : hasRoom ? undefined : decision.retryAfterMs,
      exactness: 'EXACT',
      decision,
      joined: this.#leases.has(nameOf(run)),
    }
  }

  #hold(run: AcquireRequest, result: AcquireResponse): void {
    result.leaseId = nameOf(run)
    const decision = result.decision!
    const meters = Object.fromEntries(Object.entries(run.meters ?? {}).map(([name, units]) => [name, decision.meters[name]!.fitted ?? units]))
    this.#leases.set(result.leaseId, { ...run, meters })
    this.#take(run.key, run.requestCost ?? 0, meters, decision)
  }
}

/** Drops the early retries from the denials of one call, unless every denied key has one. */
function alignEarlyRetries(denials: Decision[]): void {
  if (denials.every(denial => denial.earlyRetryAfterMs)) return
  for (const denial of denials) denial.earlyRetryAfterMs = undefined
}

/** Returns a monthly window that renews on the 1st. */
function monthOf(used: number, limit: number | undefined): WindowUsage {
  const now = new Date()
  const resetUnix = Date.UTC(now.getUTCFullYear(), now.getUTCMonth() + 1) / 1000
  return { calendar: 'MONTH', perMs: 31 * 86_400_000, limit, used, remaining: limit && Math.max(0, limit - used), resetUnix }
}

/** Returns the units of a meter that a run has reserved. */
function unitsOf({ meters = {} }: AcquireRequest, name: string): number {
  return Object.hasOwn(meters, name) ? meters[name]! : 0
}

/** Returns what the fake has for a lease id. */
function nameOf(run: AcquireRequest): string {
  return Buffer.from(`${identityOf(run)} ${run.runId}`).toString('base64url')
}
