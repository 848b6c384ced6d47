// What the middleware of all frameworks does: it asks about a request, and says how to answer one that may not pass.
import type { IncomingHttpHeaders, ServerResponse } from 'node:http'
import { needsPrivacy } from './caching.js'
import { ietfHeadersOf, refusalOfDenial, refusalOfError, refusalOfKey, type Refusal } from './contract.js'
import type { Count } from './counted.js'
import { SluiceError, Undecided } from './errors.js'
import { shadowSuffixes } from './headers.js'
import { isRequestId, type Key } from './options.js'
import { randomHex } from './random.js'
import { noteRefusal, responseHeaders, type Shown } from './responseheaders.js'
import type { Sluice } from './sluice.js'

export interface LimitOptions<Request, Response> {
  /**
   * Returns whom a request counts for: a key, or several of which all must allow it. Without one the request is answered
   * with 401. A number, such as a user ID, is the same key as its digits. {@link bearer} suits most APIs.
   */
  key(request: Request): Answer<RequestKey | RequestKey[] | null | undefined>
  /** Returns true for requests that pass without being counted, as those for a health check. */
  skip?(request: Request): Answer<boolean>
  /** Writes an answer of your own to a request that may not pass. Its status and headers are set before. */
  handler?(request: Request, response: Response, refusal: Refusal): unknown
  /** Adds the headers `RateLimit` and `RateLimit-Policy` of the IETF's draft 12. */
  ietf?: boolean
}

type Answer<T> = T | Promise<T>

/** A key as an application has it: text, or a numeric ID. */
export type KeyValue = string | number | bigint

type RequestKey = KeyValue | (Omit<Key, 'key'> & { key: KeyValue })

/** The headers for a response, and what to answer if the request may not pass. */
export interface Verdict extends Shown {
  refusal?: Refusal
  /** Absent unless the request passes and was counted. */
  count?: Count
}

/** Decides about a request. Returns undefined if it is to be skipped. */
export async function decide<Request, Response>(
  limiter: Sluice,
  options: LimitOptions<Request, Response>,
  request: Request,
  received: IncomingHttpHeaders,
): Promise<Verdict | undefined> {
  if (await options.skip?.(request)) return undefined
  const found = await options.key(request)
  const keys = (Array.isArray(found) ? found : [found]).map(requestKeyOf)
  const headers: Record<string, string> = { 'X-Request-Id': requestIdOf(received, keys) }
  const [first, ...also] = keys
  if (!first || keys.some(k => !isKey(k.key))) return refusedBy(refusalOfKey(), headers)
  try {
    const { key, ...rest } = first
    const decision = await limiter.check(key, { ...rest, also, explain: options.ietf, requestId: headers['X-Request-Id'] })
    if (options.ietf) Object.assign(headers, ietfHeadersOf(decision))
    if (!decision.allowed) return refusedBy(refusalOfDenial(decision), headers)
    const count = decision.decided ? { limiter, keys: keys.filter(k => (k.cost ?? first.cost) !== 0) } : undefined
    const isPrivate = needsPrivacy(keys.map(k => k.key), received)
    return { headers: { ...headers, ...decision.headers }, shadow: shadowSuffixes(decision), isPrivate, count }
  } catch (error) {
    if (!(error instanceof Undecided)) limiter.log.warn(`sluice: the limiter rejected a call: ${String(error)} [request ${headers['X-Request-Id']}]`)
    return refusedBy(refusalOfError(error), headers)
  }
}

/** Sets the headers of a verdict. Those of a refusal replace any others. */
export function setHeaders(response: ServerResponse, verdict: Verdict): void {
  if (!verdict.refusal) return responseHeaders(response).add(verdict)
  noteRefusal(response)
  for (const [name, value] of Object.entries(verdict.headers)) response.setHeader(name, value)
}

/** Returns the body of a refusal as it is sent. */
export function bodyOf(refusal: Refusal): Buffer {
  return Buffer.from(JSON.stringify(refusal.body) + '\n')
}

function refusedBy(refusal: Refusal, headers: Record<string, string>): Verdict {
  return { headers: { ...headers, ...refusal.headers }, refusal }
}

function requestKeyOf(found: RequestKey | null | undefined): Key {
  return typeof found === 'object' && found !== null ? { ...found, key: keyTextOf(found.key) } : { key: keyTextOf(found) }
}

/** Returns a string as it is, and a number as its digits. Anything else, including NaN, gives '', which is not a valid key. */
export function keyTextOf(value: unknown): string {
  if (typeof value === 'string') return value
  return typeof value === 'bigint' || Number.isFinite(value) ? String(value) : ''
}

/** Clients choose their keys, so one that no key can be is their fault, and not that of the call. */
export function isKey(key: unknown): key is string {
  return typeof key === 'string' && key !== '' && Buffer.byteLength(key) <= 256 && key.isWellFormed()
}

/** Returns the client's own request id if it is a valid one without a key in it, as ids are logged. Otherwise a new one. */
function requestIdOf(received: IncomingHttpHeaders, keys: Key[]): string {
  const id = String(received['x-request-id'] ?? '')
  if (!isRequestId(id)) return randomHex(32)
  const tells = (key: string) => key !== '' && (id === key || (key.length >= 16 && id.includes(key)))
  const shown = [...String(received.authorization ?? '').split(/\s+/), String(received['x-api-key'] ?? ''), ...keys.map(k => k.key)]
  return shown.some(tells) ? randomHex(32) : id
}

/** What a handler may have said about its own body before it threw. With a refusal's body, clients could not read the answer. */
const bodyHeaders = ['Content-Length', 'Content-Encoding', 'Content-Disposition', 'Content-Range', 'ETag', 'Last-Modified']

/**
 * Returns the answer to an error of this package that a handler has not caught, and removes from the response the headers of
 * the handler's own body. Returns undefined for any other error.
 */
export function refusalOfThrown(
  error: unknown,
  received: IncomingHttpHeaders,
  response: { hasHeader(name: string): boolean; removeHeader(name: string): unknown },
): Refusal | undefined {
  if (!(error instanceof SluiceError)) return undefined
  for (const name of bodyHeaders) response.removeHeader(name)
  const refusal = refusalOfError(error)
  if (!response.hasHeader('X-Request-Id')) refusal.headers['X-Request-Id'] = requestIdOf(received, [])
  return refusal
}

const wellFormedKey = /^(?!ip:)[!-+\--~]{1,256}$/ // a comma may join two headers
const longToken = /^[A-Za-z0-9._~+/=-]{257,}$/

/**
 * Returns a function for the option `key` that reads the API key from `Authorization: Bearer` or `X-Api-Key`.
 *
 * With prefixes, such as `sk_live_`, only what begins with one of them is a key. Without them a client can make up new keys
 * and never reach a limit: then set `require_known_keys` in the limiter's policy.
 *
 * A key has up to 256 visible ASCII characters other than commas, and doesn't begin with `ip:`. Without prefixes, a token that
 * is too long for that, such as a user's JWT, is ignored.
 */
export function bearer(...prefixes: string[]): (request: { headers: IncomingHttpHeaders }) => string | undefined {
  return ({ headers }) => {
    const token = /^\s*bearer\s+(.*)$/i.exec(headers.authorization ?? '')?.[1]
    const shown = [token, headers['x-api-key']].map(s => String(s ?? '').trim())
    const keys = new Set(shown.filter(s => s !== '' && (prefixes.length === 0 ? !longToken.test(s) : prefixes.some(p => s.startsWith(p)))))
    const [key] = keys
    const isValid = keys.size === 1 && !prefixes.includes(key!) && wellFormedKey.test(key!)
    return isValid ? key : undefined // two different keys are none: another server might read the other one
  }
}
