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
 * Returns the limit for the headers without a meter's name. That is the meter that denied the request, or else the request
 * windows, or else the tightest meter that it used.
 */
function plainNumbers(d: Reported): Numbers {
  if (d.limit > 0 && !d.deniedBy) return d
  const meters = new Map(Object.entries(d.meters).filter(([, meter]) => meter.limit > 0))
  const used = d.limit > 0 ? [] : [...meters.keys()].filter(name => !d.watched.includes(name))
  const byRoom = used.sort().map(name => meters.get(name)!).sort((a, b) => a.remaining - b.remaining || b.resetMs - a.resetMs)
  return meters.get(d.deniedBy) ?? byRoom[0] ?? d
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
  add('', plainNumbers(d))
  for (const [name, meter] of Object.entries(d.meters)) add(`-${name}`.replace(/-[a-z]/g, start => start.toUpperCase()), meter)
  const waitMs = suggestedWaitMs(d)
  if (!d.allowed && waitMs) setWait(headers, Math.ceil(waitMs / 1000))
  return headers
}
