// The rate limit headers of the API contract (docs/contract.md).

/** The numbers of a tier's windows, or of a meter. */
interface Numbers {
  limit: number
  remaining: number
  resetMs: number
  resetAt?: Date
}

/** The parts of a decision that the headers report. */
interface Reported extends Numbers {
  allowed: boolean
  reason: string
  retryAfterMs?: number
  earlyRetryAfterMs?: number
  meters: Record<string, Numbers>
  deniedBy: string
  /** The meters that the request named with 0 units. */
  watched: readonly string[]
  shadow?: boolean
  each: readonly Pick<Reported, 'shadow' | 'meters'>[]
}

/** The longest wait, in seconds, after which SDKs should retry automatically. */
const longestRetry = 120

/** A request that is denied for one of these reasons was never compared with a count. */
const withoutNumbers = new Set(['key_unknown', 'key_revoked', 'key_suspended', 'lookup_pending', 'table_full'])

/** Returns the wait for `Retry-After`, which is short if only reservations are in the way. */
export function suggestedWaitMs(d: Pick<Reported, 'retryAfterMs' | 'earlyRetryAfterMs'>): number | undefined {
  return d.earlyRetryAfterMs ?? d.retryAfterMs
}

/** Sets `Retry-After`. A long wait also gets `X-Should-Retry`, or some AI SDKs would sleep through all of it. */
export function setWait(headers: Record<string, string>, seconds: number): void {
  headers['Retry-After'] = String(seconds)
  if (seconds > longestRetry) headers['X-Should-Retry'] = 'false'
  else delete headers['X-Should-Retry']
}

/**
 * Returns the meter for the headers without a meter's name, or '' for the request windows. That is the meter that denied the request,
 * or else the request windows, or else the tightest meter that it used. Enforced limits come before those of shadow tiers.
 */
function plainLimit(d: Reported): string {
  if (d.limit > 0 && !d.deniedBy && !d.shadow) return ''
  const meters = new Map(Object.entries(d.meters).filter(([, meter]) => meter.limit > 0))
  if (meters.has(d.deniedBy)) return d.deniedBy
  const byRoom = (a: Numbers, b: Numbers) => a.remaining - b.remaining || b.resetMs - a.resetMs
  const used = [...meters.keys()].filter(name => !d.watched.includes(name)).sort().sort((a, b) => byRoom(meters.get(a)!, meters.get(b)!))
  const candidates = d.limit > 0 ? ['', ...used] : used
  return candidates.find(name => !isShadow(d, name)) ?? candidates[0] ?? ''
}

/** Reports whether only shadow tiers limit a meter, or the requests if `meter` is empty. */
function isShadow(d: Reported, meter: string): boolean {
  return meter ? d.each.every(({ shadow, meters }) => shadow || !meters[meter]?.limit) : Boolean(d.shadow)
}

/** Returns what a meter adds to the names of its headers, such as `-Tokens`. */
function suffixOf(meter: string): string {
  return `-${meter}`.replace(/-[a-z]/g, start => start.toUpperCase())
}

/** Returns the suffixes of the `X-RateLimit-*` headers that report a shadow tier's limit. */
export function shadowSuffixes(d: Reported): string[] {
  if (!d.each.some(key => key.shadow)) return []
  const meters = Object.keys(d.meters).filter(name => isShadow(d, name)).map(suffixOf)
  return isShadow(d, plainLimit(d)) ? ['', ...meters] : meters
}

/** Returns `X-RateLimit-*`, also of each meter, and `Retry-After` if the request was denied and waiting helps. Both waits round up. */
export function headersOf(d: Reported, nowMs = Date.now()): Record<string, string> {
  const headers: Record<string, string> = {}
  const add = (suffix: string, { limit, remaining, resetMs, resetAt }: Numbers) => {
    if (limit === 0 || withoutNumbers.has(d.reason)) return
    headers[`X-RateLimit-Limit${suffix}`] = String(limit)
    headers[`X-RateLimit-Remaining${suffix}`] = String(remaining)
    headers[`X-RateLimit-Reset${suffix}`] = String(Math.ceil((resetAt?.getTime() ?? nowMs + resetMs) / 1000))
  }
  const plain = plainLimit(d)
  add('', plain ? d.meters[plain]! : d)
  for (const [name, meter] of Object.entries(d.meters)) add(suffixOf(name), meter)
  const waitMs = suggestedWaitMs(d)
  if (!d.allowed && waitMs) setWait(headers, Math.ceil(waitMs / 1000))
  return headers
}
