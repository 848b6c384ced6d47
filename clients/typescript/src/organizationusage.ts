// What Sluice.usage returns.
import { calendarOf, nameOf, type Refill } from './decision.js'
import type { SluiceError } from './errors.js'
import type * as message from './messages.js'

/** The result for one organization. `id` is its ID as text, or empty if it has no valid one. A retry may help if `error` is Undecided. */
export type UsageResult = { id: string; usage: OrganizationUsage; error?: undefined } | { id: string; usage?: undefined; error: SluiceError }

/** The usage of one window. */
export interface WindowUsage {
  /** Absent unless it is a calendar window. */
  calendar?: 'calendar_day' | 'calendar_month' | (string & {})
  /** 31 days for a calendar month, however long the month is. */
  perMs: number
  /** Absent if no tier is known. */
  limit?: number
  /** Includes the units that runs in progress have reserved. It can be above `limit`. */
  used: number
  /** Absent if no tier is known. */
  remaining?: number
  /**
   * When the period of a calendar window or a fixed window ends. For other windows it is when `remaining` next grows, or
   * absent if nothing is used. It is also absent if that time is not known, because the tier isn't.
   */
  resetAt?: Date
  /** How many seconds the tier's time zone is ahead of UTC at `resetAt`, as in a decision. */
  resetOffset?: number
  /** Present only for a token bucket. `limit` is then the burst, and `perMs` is how long it takes to fill. */
  refill?: Refill
  /** Present and true if its periods are fixed to the clock. */
  fixed?: boolean
}

/** What an organization has used, and what its plan allows. */
export class OrganizationUsage {
  /**
   * The name of the tier, or the custom limits. If it is empty, no tier is known. The windows are then the kinds of calendar
   * windows that the policy has, without limits.
   */
  readonly tier: string
  /** Where the tier and the billing day come from. Empty if no tier is known. */
  readonly source: 'policy' | 'lookup' | 'request' | '' | (string & {})
  /** The billing day, from 1 to 31. Absent if it is not known, or there is no monthly window. */
  declare readonly renewsOn?: number
  /** Empty if it is not known. */
  readonly status: 'active' | 'suspended' | 'revoked' | '' | (string & {})
  readonly name: string
  /** The windows that count requests, in the tier's order. */
  readonly windows: WindowUsage[]
  /** The windows of each of the tier's meters, by the meter's name. */
  readonly meters: Record<string, WindowUsage[]>
  readonly runsInUse: number
  /** Absent if no tier is known. */
  declare readonly runsLimit?: number
  /** Counts may be missing unless it is `exact`. */
  readonly exactness: 'exact' | 'recovering' | 'degraded' | (string & {})
  /** The tier is a dry run, whose limits deny nothing. */
  readonly shadow: boolean

  /** @internal */
  constructor(received: message.OrganizationUsage) {
    this.tier = received.tier
    this.source = nameOf(received.source, 'PLAN_SOURCE_')
    if (received.renewsOn) this.renewsOn = received.renewsOn
    this.status = received.status
    this.name = received.name
    this.windows = received.windows.map(windowOf)
    this.meters = Object.fromEntries(Object.entries(received.meters).map(([name, meter]) => [name, meter.windows.map(windowOf)]))
    this.runsInUse = received.runsInUse
    if (received.runsLimit !== undefined) this.runsLimit = received.runsLimit
    this.exactness = nameOf(received.exactness, 'EXACTNESS_')
    this.shadow = received.shadow
  }

  /** Returns the monthly window of requests or of the meter with this name, if there is one. */
  month(name = 'requests'): WindowUsage | undefined {
    const ofMeter = Object.hasOwn(this.meters, name) ? this.meters[name] : undefined
    return (name === 'requests' ? this.windows : ofMeter)?.find(window => window.calendar === 'calendar_month')
  }
}

function windowOf({ calendar, perMs, limit, used, remaining, resetUnix, resetOffset, refill, fixed }: message.WindowUsage): WindowUsage {
  const window: WindowUsage = { perMs, used }
  const kind = calendarOf(calendar)
  if (kind) window.calendar = kind
  if (limit !== undefined) window.limit = limit
  if (remaining !== undefined) window.remaining = remaining
  if (resetUnix !== undefined) window.resetAt = new Date(Number(resetUnix) * 1000)
  if (resetOffset !== undefined) window.resetOffset = resetOffset
  if (refill) window.refill = refill
  if (fixed) window.fixed = true
  return window
}
