import type { IncomingMessage, ServerResponse } from 'node:http'
// eslint-disable-next-line @typescript-eslint/ban-ts-comment -- only users without Express have an error here
/** @ts-ignore Without the types of Express these are any. */
import type { Request, Response } from 'express'
import { withCount } from './counted.js'
import { bodyOf, decide, refusalOfThrown, setHeaders, type LimitOptions, type Verdict } from './http.js'
import { checkLimiter } from './options.js'
import { noteRefusal } from './responseheaders.js'
import type { Sluice } from './sluice.js'

type Next = (error?: unknown) => void

/**
 * Returns a middleware for Express, Connect and others with the same form. It lets only those requests pass that the limiter
 * allows, and sets the headers of the API contract.
 *
 *     app.use(rateLimit(limiter, { key: bearer('sk_live_') }))
 */
export function rateLimit(
  limiter: Sluice,
  options: LimitOptions<Request, Response>,
): (request: IncomingMessage, response: ServerResponse, next: Next) => void {
  checkLimiter(limiter)
  return (request, response, next) => {
    limit(limiter, options, request as Request, response as Response).then(verdict => {
      if (!verdict?.refusal) withCount(verdict?.count, next)
    }, next)
  }
}

/** Decides about a request, and answers it if it may not pass. */
async function limit(limiter: Sluice, options: LimitOptions<Request, Response>, request: Request, response: Response): Promise<Verdict | undefined> {
  const verdict = await decide(limiter, options, request, request.headers)
  if (verdict) setHeaders(response, verdict)
  if (!verdict?.refusal) return verdict
  response.statusCode = verdict.refusal.status
  if (options.handler) {
    response.removeHeader('Content-Type')
    await options.handler(request, response, verdict.refusal)
  } else {
    response.end(bodyOf(verdict.refusal))
  }
  return verdict
}

/**
 * Answers errors of this package that a handler did not catch, as of {@link Sluice.run}, as the API contract has them. Add it
 * behind the routes: `app.use(limitErrors)`.
 */
export function limitErrors(error: unknown, request: IncomingMessage, response: ServerResponse, next: Next): void {
  const refusal = !response.headersSent && refusalOfThrown(error, request.headers, response)
  if (!refusal) return next(error)
  noteRefusal(response)
  response.statusCode = refusal.status
  for (const [name, value] of Object.entries(refusal.headers)) response.setHeader(name, value)
  response.end(bodyOf(refusal))
}
