import { endOf, resetEndOf, withFullWaits } from './calendar.js'
import { headersOf } from './headers.js'
import { hasKeys } from './messages.js'
import type * as message from './messages.js'

/** Why a request or run was denied. Newer nodes may have other reasons. */
export type Reason =
  | 'rate_limited'
  | 'concurrency_limited'
  | 'cost_exceeds_limit'
  | 'not_in_plan'
  | 'key_unknown'
  | 'key_revoked'
  | 'key_suspended'
  | 'table_full'
  | 'lookup_pending'
  | (string & {})

/** The rate of a token bucket: it gains `units` in `perMs`. */
export interface Refill {
  units: number
  perMs: number
}

/**
 * One window of a tier as it stands for a key: a limit of so many units in each period. For a token bucket, `limit` is the
 * burst, `perMs` is how long it takes to fill, and `used` is what is missing from it.
 */
export interface Window {
  limit: number
  /** 31 days for a calendar month, however long the month is. */
  perMs: number
  /** Units counted in the period that ends now, or in the current day or month. */
  used: number
  remaining: number
  resetMs: number
  retryAfterMs?: number
  /** Absent unless it is a calendar window. */
  calendar?: 'calendar_day' | 'calendar_month' | (string & {})
  /** When the period of a calendar window or a fixed window ends, even if nothing is counted. */
  endsAt?: Date
  /** Belongs to `endsAt`, as {@link Decision.resetOffset} does to `resetAt`. */
  endsOffset?: number
  /** Present only for a token bucket. */
  refill?: Refill
  /** Present and true if its periods are fixed to the clock. */
  fixed?: boolean
  /** How long the window still reaches back to before Sluice started without saved counts. */
  warmUpMs?: number
}

/** One meter of a key, such as its tokens. The numbers are those of its window with the least left. */
export interface Meter {
  /** 0: the meter is unlimited, or `reason` is not_in_plan. */
  limit: number
  remaining: number
  resetMs: number
  /** As in {@link Decision}. */
  resetAt?: Date
  /** As in {@link Decision}. */
  resetOffset?: number
  /** How long this meter alone makes the request wait. */
  retryAfterMs?: number
  /** As in {@link Decision}. */
  fullRetryAfterMs?: number
  /** Why this meter denies the request. Empty if it does not. */
  reason: Reason | ''
  /** If `reason` is rate_limited: the units that leases have reserved and not settled. They may come back early. */
  reserved: number
  /** The amount that the node chose for a reservation of a model's tokens. Without it, the decision is about the full amount. */
  fitted?: number
  windows: Window[]
}

/** The denial that a request would have got if its tier were enforced. Log it, but don't show it to your client. */
export interface WouldDeny {
  reason: Reason
  /** Whose limit it was. */
  subject: 'key' | 'organization' | (string & {})
  /** The meters that would have denied it, as an enforced tier reports them. */
  meters: Record<string, Meter>
}

/** What a call has asked of one key. */
interface Asked {
  meters?: message.Meters
}

/** Says whether a request may pass, and how much its key has left. */
export class Decision {
  /** Whether the request may pass. If so it was counted. */
  readonly allowed: boolean
  /** Whether the limiter decided this. If not, the option `fail` has, and there are no numbers. */
  readonly decided: boolean
  /** Units that may pass in a period. 0: the key's tier doesn't limit requests, or the limit is not known. */
  readonly limit: number
  /** Units that would pass now. It is 0 if `limit` is. */
  readonly remaining: number
  /** How long until `remaining` grows. */
  readonly resetMs: number
  /** If `resetMs` ends with a period of a calendar window or a fixed window: that time. */
  declare readonly resetAt?: Date
  /** How many seconds the tier's time zone is ahead of UTC at `resetAt`. It is absent for a calendar window in UTC. */
  declare readonly resetOffset?: number
  /** How long until a denied request would pass, if no others come. Absent: no wait is known to help. It can be too long for `setTimeout`. */
  readonly retryAfterMs?: number
  /** Why it was denied. Empty if it was allowed. */
  readonly reason: Reason | ''
  /** How sure the answer is. */
  readonly exactness: 'exact' | 'recovering' | 'degraded' | 'undecided' | (string & {})
  /** Each window's own numbers, if `explain` asked for them, or a limit denied a request with meters. */
  readonly windows: Window[]
  /** Each meter that the request named. None if nobody decided. `limit`, `remaining` and `resetMs` above are not about these. */
  readonly meters: Record<string, Meter>
  /** Which limit denied a request with meters: the name of one, or `requests`. Otherwise empty. */
  readonly deniedBy: string
  /** Whose limit or status denied the request. Empty if it was allowed, or if a limit denied a key that has no organization. */
  readonly subject: 'key' | 'organization' | '' | (string & {})
  /** The kind of calendar window whose end the request must wait for, if there is one. */
  declare readonly deniedCalendar?: Window['calendar']
  /**
   * Present if `retryAfterMs` is provisional, because the units in the way belong to a call that another node may still deny.
   * This is the wait if they stay counted.
   */
  declare readonly fullRetryAfterMs?: number
  /**
   * A shorter wait than `retryAfterMs` that is worth trying, and the one that `headers` has. It is present if the long
   * wait is due only to the estimates of open reservations, most of which come back soon.
   */
  declare readonly earlyRetryAfterMs?: number
  /** Present if the request is allowed only because a tier is a dry run (`shadow: true`). */
  declare readonly wouldDeny?: WouldDeny
  /** Present and true if the key's tier is a dry run. */
  declare readonly shadow?: boolean

  readonly #each: Decision[]
  readonly #asked: readonly Asked[]

  /** @internal */
  constructor(received: Partial<message.Decision>, each: Decision[] = [], asked: readonly Asked[] = []) {
    const d = withFullWaits(received)
    this.allowed = d.allowed ?? false
    this.exactness = nameOf(d.exactness ?? 0, 'EXACTNESS_') || 'undecided'
    this.decided = this.exactness !== 'undecided'
    this.limit = d.limit ?? 0
    this.remaining = d.remaining ?? 0
    this.resetMs = d.resetAfterMs ?? 0
    if (resetEndOf(d)) Object.assign(this, resetOf(d))
    if (d.retryAfterMs) this.retryAfterMs = d.retryAfterMs
    this.reason = nameOf(d.reason ?? 0, 'REASON_')
    this.windows = windowsOf(d.windows)
    this.meters = metersOf(d.meters)
    this.deniedBy = d.deniedBy ?? ''
    this.subject = nameOf(d.subject ?? 0, 'SUBJECT_')
    const deniedCalendar = calendarOf(d.deniedCalendar)
    if (deniedCalendar) this.deniedCalendar = deniedCalendar
    if (d.fullRetryAfterMs) this.fullRetryAfterMs = d.fullRetryAfterMs
    if (d.earlyRetryAfterMs) this.earlyRetryAfterMs = d.earlyRetryAfterMs
    if (d.wouldDeny) this.wouldDeny = wouldDenyOf(d.wouldDeny)
    if (d.shadow) this.shadow = true
    this.#each = each
    this.#asked = asked
  }

  /**
   * The meters of which the request takes nothing, which a response doesn't say.
   *
   * @internal
   */
  get watched(): string[] {
    return Object.keys(this.meters).filter(name => this.#asked.every(({ meters = {} }) => !Object.hasOwn(meters, name) || meters[name] === 0))
  }

  /** The decision about each key, if several were asked about: this one is the tightest of them. */
  get each(): Decision[] {
    return this.#each.length > 0 ? this.#each : [this]
  }

  /** The headers of the response to your API's client: `X-RateLimit-*`, and `Retry-After` if waiting helps. */
  get headers(): Record<string, string> {
    return headersOf(this)
  }
}

function resetOf(state: Partial<message.Decision | message.MeterState>): Pick<Meter, 'resetAt' | 'resetOffset'> {
  const end = resetEndOf(state)
  return end ? { resetAt: new Date(end.unix * 1000), ...(end.offset !== undefined && { resetOffset: end.offset }) } : {}
}

function windowsOf(windows: message.WindowState[] = []): Window[] {
  return windows.map(state => {
    const { resetAfterMs, calendar, endsUnix: _, periodEnd: __, refill, fixed, ...numbers } = state
    const window: Window = { ...numbers, resetMs: resetAfterMs }
    const kind = calendarOf(calendar)
    const end = endOf(state)
    if (kind) window.calendar = kind
    if (end) window.endsAt = new Date(end.unix * 1000)
    if (end?.offset !== undefined) window.endsOffset = end.offset
    if (refill) window.refill = refill
    if (fixed) window.fixed = true
    return window
  })
}

/** Returns the kind of a calendar window, and '' for any other. */
export function calendarOf(value: string | number = 0): string {
  const kind = nameOf(value, 'CALENDAR_')
  return kind && `calendar_${kind.replace('calendar_', '')}`
}

function wouldDenyOf({ reason, subject, meters }: message.WouldDeny): WouldDeny {
  return { reason: nameOf(reason, 'REASON_'), subject: nameOf(subject, 'SUBJECT_'), meters: metersOf(meters) }
}

function metersOf(states: Record<string, message.MeterState> = {}): Record<string, Meter> {
  if (!hasKeys(states)) return {}
  return Object.fromEntries(Object.entries(states).map(([name, m]) => [name, meterOf(m)]))
}

function meterOf(state: Partial<message.MeterState>): Meter {
  const { limit = 0, remaining = 0, resetAfterMs = 0, retryAfterMs, fullRetryAfterMs, reason = 0, reserved = 0, fitted, windows } = state
  const wait = { ...(retryAfterMs && { retryAfterMs }), ...(fullRetryAfterMs && { fullRetryAfterMs }), ...resetOf(state) }
  return { limit, remaining, resetMs: resetAfterMs, ...wait, reason: nameOf(reason, 'REASON_'), reserved, ...(fitted && { fitted }), windows: windowsOf(windows) }
}

/** Returns the name of an enum's value in lower case, and '' for the value 0. */
export function nameOf(value: string | number, prefix: string): string {
  if (typeof value === 'number') return value === 0 ? '' : `${prefix}${value}`.toLowerCase()
  let name = names.get(value)
  if (name === undefined) names.set(value, (name = value.replace(prefix, '').replace(/^UNSPECIFIED$/, '').toLowerCase()))
  return name
}

/** The results of nameOf for the values that the protos have. Each begins with the prefix of its enum. */
const names = new Map<string, string>()

/** Returns what an answer says about a run: whether it has a slot and its units, and what the windows say. */
export function decisionOfRun(r: message.AcquireResponse): Partial<message.Decision> {
  const { retryAfterMs: _, ...windows } = r.decision ?? {}
  const subject = nameOf(r.subject ?? 0, 'SUBJECT_') ? r.subject : r.decision?.subject
  return { ...windows, allowed: r.granted, reason: r.reason, subject, exactness: r.exactness, retryAfterMs: r.retryAfterMs, wouldDeny: r.wouldDeny }
}

/** Returns the one of several decisions that the client of an API should see. Each meter is chosen by itself, among all keys. */
export function tightest(received: Partial<message.Decision>[], asked: readonly Asked[] = []): Decision {
  if (received.length === 1) return new Decision(received[0]!, [], asked)
  const all = received.map(withFullWaits)
  const chosen = all.reduce((a, b) => (isTighter(b, a) ? b : a))
  const wouldDeny = all.find(d => d.wouldDeny)?.wouldDeny
  return new Decision({ ...chosen, meters: tightestMeters(all), wouldDeny }, all.map((d, i) => new Decision(d, [], asked.slice(i, i + 1))), asked)
}

/** What decisions and meters are compared by. */
type Standing = Partial<Pick<message.Decision, 'allowed' | 'retryAfterMs' | 'limit' | 'remaining' | 'resetAfterMs' | 'shadow'>>

/**
 * Reports whether a limits more than b. A denial is tighter than an allowance. Of two denials, one that no wait helps is
 * tighter, or else the longer wait. Of two allowances, an enforced limit is tighter than a shadow tier's, or else the one
 * with fewer units left, or else the later reset. An allowance without a limit is never tighter.
 */
export function isTighter(a: Standing, b: Standing): boolean {
  if (!a.allowed !== !b.allowed) return !a.allowed
  if (!a.allowed) return (a.retryAfterMs || Infinity) > (b.retryAfterMs || Infinity)
  if (a.limit && b.limit && !a.shadow !== !b.shadow) return !a.shadow
  if (unitsLeft(a) !== unitsLeft(b)) return unitsLeft(a) < unitsLeft(b)
  return (a.resetAfterMs ?? 0) > (b.resetAfterMs ?? 0)
}

function unitsLeft({ limit, remaining = 0 }: Standing): number {
  return limit ? remaining : Infinity
}

function tightestMeters(all: Partial<message.Decision>[]): message.Decision['meters'] {
  const chosen = new Map<string, { meter: message.MeterState; standing: Standing }>()
  for (const { meters = {}, shadow } of all) {
    for (const [name, meter] of Object.entries(meters)) {
      const standing = { ...meter, shadow, allowed: !nameOf(meter.reason ?? 0, 'REASON_') }
      const other = chosen.get(name)
      if (!other || isTighter(standing, other.standing)) chosen.set(name, { meter, standing })
    }
  }
  return Object.fromEntries(chosen.entries().map(([name, { meter }]) => [name, meter]))
}
