// Reserves the tokens of a model call for the client of an HTTP response, and settles what the model used.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { unescape } from 'node:querystring'
import { needsPrivacy } from './caching.js'
import { Charge } from './charge.js'
import { Decision } from './decision.js'
import { LimitReached, SluiceError } from './errors.js'
import { estimateOf } from './estimate.js'
import { shadowSuffixes } from './headers.js'
import { isKey, keyTextOf, type KeyValue } from './http.js'
import { checkLimiter, maxCost, type RunOptions } from './options.js'
import { needOf, reserve, type Reservation } from './reservation.js'
import { responseHeaders } from './responseheaders.js'
import type { Sluice } from './sluice.js'

export interface UsageOptions extends Omit<RunOptions, 'signal'> {
  /** Whom the call counts for. Without a key the answer is 401. A number is the same key as its digits. */
  key: KeyValue | undefined
  /** What is sent to the model, in the form of OpenAI's or Anthropic's API. The estimate is made from it. */
  body: unknown
  /** The meter that counts the tokens. Default: `tokens`. */
  meter?: string
  /** The call also holds one of the key's slots, until the model's answer is complete, the call has failed or the response has closed. */
  run?: boolean
  /**
   * The most tokens to reserve for each answer, from 1 to 1,000,000,000. With a lower value more calls run at once, but together
   * they can exceed the limit by what their answers use beyond it. Default: the maximum length that the request allows.
   */
  maxAnswerReservation?: number
}

/** An answer of a model as {@link limitUsage} returns it. Of an SDK's stream only the events remain. */
export type Counted<T> = T extends AsyncIterable<infer Event> ? AsyncIterable<Event> : T

/**
 * Reserves an estimate of the tokens, sets the headers of `response`, and calls the model with `ask`. It returns what `ask` does: an
 * object or a stream of OpenAI's or Anthropic's SDK, or a Response of fetch. The usage is settled when the answer has ended, or
 * at the latest when `response` closes, which also aborts the signal. Several calls for one response add up.
 *
 * Throws {@link LimitReached}, which {@link limitErrors} answers. Its reason is `usage_deferred` for a background or batch request.
 */
export async function limitUsage<T>(
  limiter: Sluice,
  response: ServerResponse,
  options: UsageOptions,
  ask: (signal: AbortSignal) => T | PromiseLike<T>,
): Promise<Counted<T>> {
  checkLimiter(limiter)
  const { meter = 'tokens', run = false } = options
  const key = keyTextOf(options.key)
  const maxAnswer = checkMaxAnswer(options.maxAnswerReservation)
  if (!isKey(key)) throw new LimitReached(new Decision({ reason: 'REASON_KEY_UNKNOWN' }))
  const request = estimateOf(options.body, pathOf(response.req))
  if (request.deferred) throw new LimitReached(new Decision({ reason: 'REASON_USAGE_DEFERRED' }))

  // Each call has its own signal, because SDKs leave their listeners on it.
  const call: Call = { controller: new AbortController() }
  const { signal } = call.controller
  const earlier = register(response, call)
  await Promise.all(earlier.map(async ({ charge }) => charge?.makeRoom()))
  const reserveOptions = { ...options, key, meter, signal }
  const reservation = await reserve(limiter, reserveOptions, needOf(request, maxAnswer))
  const { lease } = reservation
  const charge = (call.charge = new Charge(limiter, reserveOptions, reservation, request))
  if (run) lease.signal.addEventListener('abort', () => call.controller.abort(lease.signal.reason))
  if (signal.aborted) charge.close(true)
  return charge.watch(() => {
    signal.throwIfAborted()
    if (!response.headersSent) showLimits(response, key, reservation, charge)
    return ask(signal)
  }) as Promise<Counted<T>>
}

/** Sets a reservation's headers, and corrects them if it is settled before the response begins. */
function showLimits(response: ServerResponse, key: string, reservation: Reservation, charge: Charge): void {
  const decision = reservation.lease.decision!
  const shown = { headers: decision.headers, shadow: shadowSuffixes(decision), isPrivate: needsPrivacy([key], response.req.headers) }
  responseHeaders(response).add(shown)
  charge.onSettle = tokens => {
    if (!response.headersSent) responseHeaders(response).correct(shown, reservation.headersAfter(tokens))
  }
}

function checkMaxAnswer(tokens: number | undefined): number | undefined {
  if (tokens === undefined || (Number.isInteger(tokens) && tokens >= 1 && tokens <= maxCost)) return tokens
  const given = typeof tokens === 'number' ? String(tokens) : `of type ${typeof tokens}`
  const message = `maxAnswerReservation: is ${given}, must be a whole number from 1 to ${maxCost}`
  throw new SluiceError({ grpc: 'INVALID_ARGUMENT', info: 'VALIDATION_ERROR', message })
}

/** Returns the path as routers match it. Express keeps the part that it has removed from `url` in `originalUrl`. */
function pathOf(request: (IncomingMessage & { originalUrl?: string }) | undefined): string {
  if (request?.method === 'GET') return '' // it may list batches, but creates none
  const [path = ''] = (request?.originalUrl ?? request?.url ?? '').split('?')
  return unescape(path).toLowerCase()
}

/** One call of limitUsage. It has a charge once its tokens are reserved. */
interface Call {
  controller: AbortController
  charge?: Charge
}

/** The calls for each response, which share one listener. */
const callsOf = new WeakMap<ServerResponse, Call[]>()

/** Has a call aborted and settled when the response closes. Returns the earlier calls for the response. */
function register(response: ServerResponse, call: Call): Call[] {
  if (response.destroyed) call.controller.abort()
  const earlier = callsOf.get(response) ?? []
  callsOf.set(response, [...earlier, call])
  if (earlier.length === 0) response.once('close', () => closeCalls(response))
  return earlier
}

function closeCalls(response: ServerResponse): void {
  const failed = response.statusCode >= 400 || Boolean(response.errored)
  for (const { controller, charge } of callsOf.get(response) ?? []) {
    charge?.close(failed)
    controller.abort()
  }
}
