// The messages of proto/sluice/v1 that this client sends and reads, as proto-loader has them.

/** Units of meters by their names, as `{ tokens: 2000 }`. */
export type Meters = Readonly<Record<string, number>>

export interface CheckRequest {
  key: string
  tier: string
  cost?: number
  explain?: boolean
  /** Only counts on a stream. */
  requestId?: string
  meters?: Meters
  idempotencyKey?: string
  scope?: string
}

export interface WindowState {
  limit: number
  perMs: number
  used: number
  remaining: number
  resetAfterMs: number
  retryAfterMs?: number
  /** As CALENDAR_MONTH. */
  calendar?: string | number
  endsUnix?: string | number
  warmUpMs?: number
  refill?: Refill | null
  fixed?: boolean
  periodEnd?: { unix: string | number; offset: number } | null
}

export interface Refill {
  units: number
  perMs: number
}

export interface MeterState {
  limit: number
  remaining: number
  resetAfterMs: number
  retryAfterMs?: number
  reason: string | number
  reserved: number
  windows: WindowState[]
  resetUnix?: string | number
  calendarReset?: boolean
  resetOffset?: number
  fullRetryAfterMs?: number
  fitted?: number
}

export interface Decision {
  allowed: boolean
  limit: number
  remaining: number
  resetAfterMs: number
  retryAfterMs?: number
  /** As REASON_RATE_LIMITED; a number if this client does not know the name. */
  reason: string | number
  /** As EXACTNESS_EXACT. */
  exactness: string | number
  windows: WindowState[]
  meters: Record<string, MeterState>
  deniedBy: string
  resetUnix?: string | number
  calendarReset?: boolean
  resetOffset?: number
  /** As SUBJECT_ORGANIZATION. */
  subject?: string | number
  fullRetryAfterMs?: number
  earlyRetryAfterMs?: number
  /** As CALENDAR_MONTH. */
  deniedCalendar?: string | number
  wouldDeny?: WouldDeny | null
  shadow?: boolean
  /** Of the key, if the node has forwarded the check. */
  partition?: number
}

/** Returns a decision that allows a request, and has no details. */
export function allowance(limit: number, remaining: number, resetAfterMs: number, exactness: string | number): Decision {
  return { allowed: true, limit, remaining, resetAfterMs, reason: 0, exactness, windows: [], meters: {}, deniedBy: '', resetUnix: 0, calendarReset: false, resetOffset: undefined, partition: undefined }
}

/** Reports whether a map, such as that of meters, has any entry. */
export function hasKeys(map: object | undefined): boolean {
  for (const _ in map) return true
  return false
}

export interface WouldDeny {
  reason: string | number
  subject: string | number
  meters?: Record<string, MeterState>
}

export interface AcquireRequest {
  key: string
  tier: string
  runId: string
  taskId: string
  ttlMs: number
  requestCost?: number
  attempt?: string
  withoutSlot?: boolean
  seekLostLease?: boolean
  meters?: Meters
  minMeters?: Meters
  estimates?: { names: string[] }
  scope?: string
}

export interface AcquireResponse {
  granted: boolean
  leaseId: string
  expiresInMs: number
  inUse: number
  limit: number
  retryAfterMs?: number
  reason: string | number
  exactness: string | number
  decision?: Decision | null
  joined: boolean
  subject?: string | number
  pairedLeaseId?: string
  partition?: number
  wouldDeny?: WouldDeny | null
}

/** A google.rpc.Status. */
export interface Status {
  code: number
  message: string
  details: { type_url: string; value: Buffer }[]
}

export interface CheckAllResponse {
  allowed: boolean
  decisions: Decision[]
  retryAfterMs?: number
}

export interface AcquireAllResponse {
  granted: boolean
  results: AcquireResponse[]
  retryAfterMs?: number
}

export interface LeaseRenewal {
  leaseId: string
  ttlMs: number
  limits: string
}

export interface RenewResponse {
  results: { expiresInMs?: number; error?: Status | null }[]
}

export interface ReleaseRequest {
  leaseId: string
  cost?: number
  meters?: Meters
}

export interface ReleaseResponse {
  released: boolean
  settled: boolean
  metersSettled: boolean
}

export interface Organization {
  id: string
  tier: string
  limits: string
  renewsOn: number
  quota: Record<string, number>
  status: string
  name: string
}

export interface WindowUsage {
  /** As CALENDAR_MONTH. */
  calendar: string | number
  perMs: number
  limit?: number
  used: number
  remaining?: number
  resetUnix?: string | number
  resetOffset?: number
  refill?: Refill | null
  fixed?: boolean
}

export interface OrganizationUsage {
  tier: string
  /** As PLAN_SOURCE_POLICY. */
  source: string | number
  renewsOn: number
  status: string
  name: string
  windows: WindowUsage[]
  meters: Record<string, { windows: WindowUsage[] }>
  runsInUse: number
  runsLimit?: number
  /** As EXACTNESS_EXACT. */
  exactness: string | number
  shadow: boolean
}

export interface UsageResult {
  usage?: OrganizationUsage | null
  error?: Status | null
}

/** A WatchResponse. */
export interface Topology {
  viewId: string
  nodes: { name: string; address: string; draining: boolean; setAside: boolean }[]
  holders: number[]
  routingKey: Buffer
  answeredBy: string
  requiresTls?: boolean
}

/** The calls of the services: what is sent, and what comes back. */
export interface Methods {
  /** `skippedLookup` is not on the wire. It says that the node was told not to wait for a key lookup. */
  Check: [CheckRequest, { decision?: Decision | null; skippedLookup?: boolean }]
  CheckAll: [{ checks: CheckRequest[] }, CheckAllResponse]
  CheckBatch: [{ checks: CheckRequest[] }, object]
  Acquire: [AcquireRequest, AcquireResponse]
  AcquireAll: [{ runs: AcquireRequest[] }, AcquireAllResponse]
  Renew: [{ leases: LeaseRenewal[] }, RenewResponse]
  Release: [ReleaseRequest, ReleaseResponse]
  Ping: [object, { worthWaiting: boolean }]
  Usage: [{ organizations: Organization[] }, { results: UsageResult[] }]
}
