// Remembers which keys have nothing left, so that an outage does not free them from their limits.
//
// A denial is about one limit of a key in one tier: the tier's windows, or a meter. It applies to requests that need at least
// as many units of that limit, because a node would deny those at least as long. It ends when its wait is over, when a node
// shows that the limit has room again, or when this client gives units back.
//
// A calendar window gains no room before it renews, so its denial applies to every request that needs more than was left.
//
// Reserved units may come back at any moment, so a meter that has some counts as used up only if its calendar window is full
// even without them.
import { hash as digest, randomBytes } from 'node:crypto'
import { endOf, resetEndOf, resetFields, withFullWaits, type PeriodEnd } from './calendar.js'
import type { AcquireRequest, CheckRequest, Decision, Meters, MeterState, ReleaseRequest, WindowState } from './messages.js'
import { identityOf } from './options.js'

/** Beyond these numbers, the key or limit that was denied longest ago is forgotten. */
export const maxKeys = 10_000
const maxPerKey = 8

/** Stands for the tier's windows among the names of meters. No meter can have this name. */
const requests = 'requests'
const rateLimited = 'REASON_RATE_LIMITED'

/** How long a limit has no room for so many units. */
interface Shortage {
  units: number
  waitMs: number
  /** The end of the wait, if a window's period ends then. */
  end?: PeriodEnd
  /** The kind of that window, if it is a calendar window. */
  calendar?: string | number
}

/** Times are those of performance.now(). */
interface Denial extends Shortage {
  tier: string
  limit: string
  /** The node decided between these two. The denial applies for waitMs from the first, and callers are told to wait from the second. */
  sentAt: number
  receivedAt: number
  decision: Decision
}

export class Denials {
  private readonly byHash = new Map<string, Denial[]>()
  private readonly salt = randomBytes(16).toString('hex')

  /** Takes note of a node's decision, whether it allows or denies. */
  note(request: CheckRequest, received: Decision, sentAt: number): void {
    if (this.byHash.size === 0 && received.reason !== rateLimited) return
    const decision = withFullWaits(received)
    const { tier } = request
    const hash = this.hashOf(identityOf(request))
    const receivedAt = performance.now()
    let denials = this.live(hash)
    for (const [limit, asked] of needsOf(request)) {
      const units = (limit !== requests && decision.meters[limit]?.fitted) || asked
      const room = roomOf(decision, limit, units)
      // Responses can overtake each other, so only a call that was sent later proves that there is room again.
      denials = denials.filter(d => d.tier !== tier || d.limit !== limit || d.units > room || d.receivedAt > sentAt)
      for (const shortage of shortagesOf(decision, limit, units)) denials = add(denials, { ...shortage, tier, limit, sentAt, receivedAt, decision })
    }
    this.store(hash, denials.slice(-maxPerKey))
  }

  /** Forgets the denials of the limits to which a release may have given units back. `identity` is a result of identityOf. */
  noteRelease(identity: string, { cost, meters = {} }: ReleaseRequest): void {
    if (this.byHash.size === 0) return
    const hash = this.hashOf(identity)
    const isSettled = (limit: string) => (limit === requests ? cost !== undefined : Object.hasOwn(meters, limit))
    this.store(hash, this.live(hash).filter(d => !isSettled(d.limit)))
  }

  /** Returns the remembered denial of a request, with the wait that is left, or undefined if a node might allow it. */
  recall(request: CheckRequest & Pick<AcquireRequest, 'minMeters'>): Decision | undefined {
    if (this.byHash.size === 0) return undefined
    const needs = needsOf(request)
    const [longest] = this.live(this.hashOf(identityOf(request)))
      .filter(d => d.tier === request.tier && (needs.get(d.limit) ?? 0) >= d.units && !fitsMinimum(d, request.minMeters))
      .sort((a, b) => b.receivedAt + b.waitMs - (a.receivedAt + a.waitMs))
    return longest && repeat(longest, request)
  }

  /** Returns the salted hash under which a key is stored. */
  hashOf(identity: string): string {
    return digest('sha256', this.salt + identity, 'base64')
  }

  private live(hash: string): Denial[] {
    const now = performance.now()
    return this.byHash.get(hash)?.filter(d => now < d.sentAt + d.waitMs) ?? []
  }

  private store(hash: string, denials: Denial[]): void {
    this.byHash.delete(hash)
    if (denials.length > 0) this.byHash.set(hash, denials)
    if (this.byHash.size > maxKeys) this.byHash.delete(this.byHash.keys().next().value!)
  }
}

/** Returns how many units of each limit must be left for a request to pass. */
function needsOf({ cost = 1, meters }: CheckRequest): Map<string, number> {
  const needs = new Map(Object.entries(meters ?? {}).map(([name, units]) => [name, Math.max(units, 1)]))
  if (cost > 0 || needs.size === 0) needs.set(requests, Math.max(cost, 1))
  return needs
}

/** Reports whether a denied meter still has room for a reservation's minimum. A node would then reserve what is left. */
function fitsMinimum({ limit, decision }: Denial, minimums: Meters = {}): boolean {
  return Object.hasOwn(minimums, limit) && decision.meters[limit]!.remaining >= Math.max(minimums[limit]!, 1)
}

/** Returns the denials with a new one. That of a smaller cost stays, and a short wait doesn't replace that of a calendar window. */
function add(denials: Denial[], denial: Denial): Denial[] {
  const old = denials.find(d => d.tier === denial.tier && d.limit === denial.limit && d.end?.unix === denial.end?.unix)
  return old && old.units < denial.units ? denials : [...denials.filter(d => d !== old), denial]
}

function stateOf(decision: Decision, limit: string): Decision | MeterState | undefined {
  return limit === requests ? decision : decision.meters[limit]
}

/** Returns for how many units a decision shows room in a limit, of which the request needed `units`. */
function roomOf(decision: Decision, limit: string, units: number): number {
  const state = stateOf(decision, limit)
  if (!state?.limit || String(decision.reason).startsWith('REASON_KEY_')) return Infinity
  return Math.max(state.remaining, decision.allowed ? units : 0)
}

/** Returns what a decision says about a limit, of which the request needed `units`. */
function shortagesOf(decision: Decision, limit: string, units: number): Shortage[] {
  const state = stateOf(decision, limit)
  if (state?.reason !== rateLimited) return []
  const quotas = quotasOf(decision, state)
  if ('reserved' in state && state.reserved > 0) return quotas.filter(quota => isOverdrawn(state, quota))
  const waitMs = waitOf(decision, state)
  const isCovered = state.remaining > 0 || waitMs === 0 || quotas.some(quota => quota.waitMs >= waitMs)
  return isCovered ? quotas : [...quotas, { units, waitMs }]
}

/** Returns a shortage for each calendar window or fixed window of a limit that makes the request wait. */
function quotasOf({ deniedCalendar }: Decision, state: Decision | MeterState): Shortage[] {
  const { windows, remaining, retryAfterMs = 0 } = state
  const end = resetEndOf(state)
  if (windows.length === 0) return end ? [{ units: remaining + 1, waitMs: retryAfterMs, end, calendar: deniedCalendar }] : []
  return windows
    .filter(w => endOf(w) && w.retryAfterMs)
    .map(w => ({ units: w.remaining + 1, waitMs: w.retryAfterMs!, end: endOf(w), calendar: w.calendar }))
}

/** Reports whether a meter waits for the end of this period, and the window would be full even if all reserved units came back. */
function isOverdrawn(state: MeterState, { end }: Shortage): boolean {
  if (!end || end.unix !== resetEndOf(state)?.unix) return false
  return state.windows.some(w => endOf(w)?.unix === end.unix && w.used >= w.limit + state.reserved)
}

/** Returns how long one limit makes the request wait. */
function waitOf(decision: Decision, state: Decision | MeterState): number {
  const waitMs = state.fullRetryAfterMs ?? state.retryAfterMs ?? 0
  // With meters, the wait of the decision is the longest of all limits. The waits of windows are never provisional.
  const isOwn = state !== decision || !decision.deniedBy
  return isOwn ? waitMs : Math.max(0, ...state.windows.map(w => w.retryAfterMs ?? 0))
}

/** Returns a denial as it stands now. Of the meters it has only the one that denies, as the others may have changed. */
function repeat({ decision, limit, waitMs, end, calendar, receivedAt }: Denial, request: CheckRequest): Decision {
  const ageMs = Math.floor(performance.now() - receivedAt)
  const retryAfterMs = Math.max(1, waitMs - ageMs)
  const agedState = <T extends Decision | MeterState>(state: T): T => ({ ...aged(state, ageMs), windows: state.windows.map(w => aged(w, ageMs)) })
  const wait = { reason: rateLimited, retryAfterMs, fullRetryAfterMs: undefined }
  const reset = { resetAfterMs: retryAfterMs, ...resetFields(end) }
  const denial = { ...agedState(decision), ...wait, earlyRetryAfterMs: undefined, allowed: false, deniedBy: request.meters ? limit : '', deniedCalendar: calendar }
  if (limit === requests) return { ...denial, ...reset, meters: {} }
  return { ...denial, meters: { [limit]: { ...agedState(decision.meters[limit]!), ...wait, ...reset } } }
}

function aged<T extends Decision | MeterState | WindowState>(state: T, ageMs: number): T {
  const retryAfterMs = (state.retryAfterMs ?? 0) - ageMs
  return { ...state, resetAfterMs: Math.max(0, state.resetAfterMs - ageMs), retryAfterMs: retryAfterMs > 0 ? retryAfterMs : undefined }
}
