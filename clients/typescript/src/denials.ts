// Remembers which keys have nothing left, so that an outage does not free them from their limits.
//
// A denial is about one limit of a key in one tier: the tier's windows, or a meter. It applies to requests that need at least
// as many units of that limit, because a node would deny those at least as long. It ends when its wait is over, when a node
// shows that the limit has room again, or when this client gives units back.
import { createHash, randomBytes } from 'node:crypto'
import { endOf, withFullWaits } from './calendar.js'
import type { CheckRequest, Decision, MeterState, ReleaseRequest, WindowState } from './messages.js'
import { identityOf } from './options.js'

/** Beyond these numbers, the key or limit that was denied longest ago is forgotten. */
export const maxKeys = 10_000
const maxPerKey = 4

/** Stands for the tier's windows among the names of meters. No meter can have this name. */
const requests = 'requests'
const rateLimited = 'REASON_RATE_LIMITED'

/** Times are those of performance.now(). */
interface Denial {
  tier: string
  limit: string
  units: number
  waitMs: number
  /** The node decided between these two. The denial applies for waitMs from the first, and callers are told to wait from the second. */
  sentAt: number
  receivedAt: number
  decision: Decision
}

export class Denials {
  private readonly byHash = new Map<string, Denial[]>()
  private readonly salt = randomBytes(16)

  /** Takes note of a node's decision, whether it allows or denies. */
  note(request: CheckRequest, received: Decision, sentAt: number): void {
    if (this.byHash.size === 0 && received.reason !== rateLimited) return
    const decision = withFullWaits(received)
    const hash = this.hashOf(identityOf(request))
    const receivedAt = performance.now()
    let denials = this.live(hash)
    for (const [limit, units] of needsOf(request)) {
      const old = denials.find(d => d.tier === request.tier && d.limit === limit)
      const others = denials.filter(d => d !== old)
      const waitMs = waitOf(decision, limit)
      if (waitMs === 0) {
        // Responses can overtake each other, so only a call that was sent later proves that there is room again.
        if (old && old.receivedAt <= sentAt) denials = others
      } else if (!old || units <= old.units) {
        denials = [...others, { tier: request.tier, limit, units, waitMs, sentAt, receivedAt, decision }]
      }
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
  recall(request: CheckRequest): Decision | undefined {
    if (this.byHash.size === 0) return undefined
    const needs = needsOf(request)
    const [longest] = this.live(this.hashOf(identityOf(request)))
      .filter(d => d.tier === request.tier && (needs.get(d.limit) ?? 0) >= d.units)
      .sort((a, b) => b.receivedAt + b.waitMs - (a.receivedAt + a.waitMs))
    return longest && repeat(longest, request)
  }

  /** Returns the salted hash under which a key is stored. */
  hashOf(identity: string): string {
    return createHash('sha256').update(this.salt).update(identity).digest('base64')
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

/** Returns how long one limit makes the request wait, or 0 unless it has nothing left. */
function waitOf(decision: Decision, limit: string): number {
  const state = limit === requests ? decision : decision.meters[limit]
  if (state?.reason !== rateLimited || state.remaining > 0) return 0
  // With meters, the wait of the decision is the longest of all limits.
  if (limit === requests && decision.deniedBy) return Math.max(0, ...decision.windows.map(w => w.retryAfterMs ?? 0))
  return state.retryAfterMs ?? 0
}

/** Returns a denial as it stands now. Of the meters it has only the one that denies, as the others may have changed. */
function repeat({ decision, limit, waitMs, receivedAt }: Denial, request: CheckRequest): Decision {
  const ageMs = Math.floor(performance.now() - receivedAt)
  const retryAfterMs = Math.max(1, waitMs - ageMs)
  const agedState = <T extends Decision | MeterState>(state: T): T => ({ ...aged(state, ageMs), windows: state.windows.map(w => aged(w, ageMs)) })
  const denial = { ...agedState(decision), retryAfterMs, deniedBy: request.meters ? limit : '' }
  if (limit === requests) return { ...denial, ...windowsReset(decision, waitMs), resetAfterMs: retryAfterMs, meters: {} }
  return { ...denial, meters: { [limit]: agedState(decision.meters[limit]!) } }
}

/** Returns where the wait of the tier's windows ends. With meters, the decision's own reset may be that of a meter. */
function windowsReset(decision: Decision, waitMs: number): Partial<Decision> {
  if (!decision.deniedBy) return {}
  const renewing = decision.windows.find(w => w.retryAfterMs === waitMs && endOf(w))
  return { calendarReset: renewing !== undefined, resetUnix: renewing?.endsUnix }
}

function aged<T extends Decision | MeterState | WindowState>(state: T, ageMs: number): T {
  const retryAfterMs = (state.retryAfterMs ?? 0) - ageMs
  return { ...state, resetAfterMs: Math.max(0, state.resetAfterMs - ageMs), retryAfterMs: retryAfterMs > 0 ? retryAfterMs : undefined }
}
