// The statuses and bodies of the API contract for requests that may not pass (docs/contract.md).
import { randomInt } from 'node:crypto'
import type { Decision } from './decision.js'
import { headersOf, setWait, suggestedWaitMs } from './headers.js'

/** The response to a request that may not pass. */
export interface Refusal {
  status: number
  headers: Record<string, string>
  body: { success: false; error: string; message: string }
}

/** A denial of a reservation, which may say how large the prompt is and which limit that exceeds. */
export type Denial = Decision & { oversizedPrompt?: { tokens: number; limit: number } }

const deferredMessage =
  'Background and batch requests are not supported, because their token usage is reported ' +
  "only after the response and can't be counted. Please send the request directly, or as a stream."

const messages = {
  invalid_request: [400, 'The request cannot be understood.'],
  invalid_api_key: [401, 'The API key is missing, malformed or no longer valid.'],
  forbidden: [403, 'The organization of this API key is suspended.'],
  conflict: [409, 'A run with this id is going on already. Please wait until it has finished, or use another id.'],
  validation_error: [422, "/cost: this request costs more than the tier's limit, so it can never pass."],
  rate_limit_exceeded: [429, 'Too many requests. Please wait a moment and try again.'],
  internal_error: [500, 'Something went wrong on our side. Support can look it up by the request id.'],
  service_unavailable: [503, 'The service is at capacity or under maintenance. Please try again in a minute.'],
} as const

const subjects: Partial<Record<string, string>> = { key: 'This API key', organization: 'The organization of this API key' }
const periods: Partial<Record<string, string>> = { calendar_day: 'daily', calendar_month: 'monthly' }

/** Returns the response with an error code of the contract. */
export function refuse(code: keyof typeof messages, headers: Record<string, string> = {}, message: string = messages[code][1]): Refusal {
  const all: Record<string, string> = { ...headers, 'Content-Type': 'application/json', 'Cache-Control': 'no-store' }
  if (code === 'invalid_api_key') all['WWW-Authenticate'] = 'Bearer realm="api"'
  if (code === 'service_unavailable') setWait(all, randomInt(30, 61)) // so that not all return at once
  return { status: messages[code][0], headers: all, body: { success: false, error: code, message } }
}

/** Returns the answer to a request that was denied. */
export function refusalOfDenial(d: Denial, nowMs?: number): Refusal {
  const headers = headersOf(d, nowMs)
  const meter = d.deniedBy === 'requests' ? '' : d.deniedBy
  const who = subjects[d.subject]
  switch (d.reason) {
    case 'rate_limited':
      return refuse('rate_limit_exceeded', headers, renewalMessage(d, meter) ?? limitMessage(who, meter))
    case 'concurrency_limited':
      if (!d.retryAfterMs) return refuse('forbidden', headers, who ? `${who} has a tier that allows no concurrent runs.` : 'The tier of this API key has no concurrent runs.')
      return refuse('rate_limit_exceeded', headers, `${who ?? subjects.key} has as many concurrent runs as its tier allows. Please wait until one of them has finished.`)
    case 'usage_deferred':
      return refuse('invalid_request', headers, deferredMessage)
    case 'cost_exceeds_limit':
      if (d.oversizedPrompt) {
        const { tokens, limit } = d.oversizedPrompt
        const message = `The prompt is estimated at ${tokens} tokens, which is more than the ${meter} limit of ${limit}, so it can never pass. Please shorten it.`
        return refuse('validation_error', headers, message)
      }
      if (meter) return refuse('validation_error', headers, `/cost: this request costs more than the tier's ${meter} limit, so it can never pass.`)
      return refuse('validation_error', headers)
    case 'not_in_plan': {
      const owner = d.subject === 'organization' ? "this API key's organization" : 'this API key'
      return refuse('forbidden', headers, `The plan of ${owner} doesn't include ${meter || 'this kind of request'}.`)
    }
    case 'key_unknown':
    case 'key_revoked':
      return refuse('invalid_api_key', headers)
    case 'key_suspended':
      return refuse('forbidden', headers, who && `${who} is suspended.`)
    case 'lookup_pending': {
      const refusal = refuse('service_unavailable', headers, 'This API key could not be verified yet. Please try again in a second.')
      return { ...refusal, headers: { ...refusal.headers, 'Retry-After': '1' } }
    }
  }
  return refuse('service_unavailable', headers) // a full table, or a reason that only newer nodes have
}

/** Returns the message for a denial that lasts until a calendar window renews. A meter of '' stands for the tier's windows. */
function renewalMessage(d: Denial, meter: string): string | undefined {
  const { resetAt, resetOffset, resetMs, remaining } = d.meters[meter] ?? d
  // The wait is shorter than the reset if only reservations are in the way.
  if (!resetAt || (suggestedWaitMs(d) ?? 0) < resetMs) return undefined
  if (resetOffset !== undefined && !d.deniedCalendar) return undefined // a fixed window is no quota
  const unit = meter || 'requests'
  const renews = `It renews on ${localTime(resetAt, resetOffset)}.`
  const period = periods[d.deniedCalendar ?? '']
  if (!period) return `Not enough of the ${unit} allowance is left. ${renews}`
  const who = subjects[d.subject] ?? subjects.key
  const quota = `its ${period} quota of ${unit}`
  return remaining > 0 ? `${who} has too little left of ${quota} for this request. ${renews}` : `${who} has used up ${quota}. ${renews}`
}

/** Returns a time as "2027-01-05 at 00:00 -08:00", or in UTC if there is no offset. */
function localTime(at: Date, offset: number | undefined): string {
  const local = new Date(at.getTime() + (offset ?? 0) * 1000).toISOString().slice(0, 16).replace('T', ' at ')
  if (offset === undefined) return `${local} UTC`
  return `${local} ${offset < 0 ? '-' : '+'}${new Date(Math.abs(offset) * 1000).toISOString().slice(11, 16)}`
}

/** Returns the message for any other wait. `who` is undefined if the node names no subject. */
function limitMessage(who: string | undefined, meter: string): string {
  if (who) return `${who} has reached its ${meter || 'rate'} limit. Please wait a moment and try again.`
  return meter ? `Too many requests for the ${meter} limit. Please wait a moment and try again.` : messages.rate_limit_exceeded[1]
}

/** Returns the answer to a request without a valid key. */
export function refusalOfKey(): Refusal {
  return refuse('invalid_api_key')
}
