import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { withCount } from './counted.js'
import { bodyOf, decide, refusalOfThrown, setHeaders, type LimitOptions, type Verdict } from './http.js'
import { checkLimiter } from './options.js'
import { noteRefusal } from './responseheaders.js'
import type { Sluice } from './sluice.js'

export interface FastifyLimitOptions extends LimitOptions<FastifyRequest, FastifyReply> {
  limiter: Sluice
}

/**
 * A plugin for Fastify. It lets only those requests pass that the limiter allows, and sets the headers of the API contract. It
 * holds for the routes of the scope that registers it.
 *
 *     app.register(rateLimit, { limiter, key: bearer('sk_live_') })
 */
export async function rateLimit(app: FastifyInstance, options: FastifyLimitOptions): Promise<void> {
  checkLimiter(options.limiter)
  // An async hook couldn't pass its context on to the route.
  app.addHook('onRequest', (request, reply, done) => {
    limit(options, request, reply).then(verdict => {
      if (!verdict?.refusal) withCount(verdict?.count, done)
    }, (error: unknown) => done((error ?? new Error('the rate limit hook failed')) as Error))
  })
}

/** Decides about a request, and answers it if it may not pass. */
async function limit(options: FastifyLimitOptions, request: FastifyRequest, reply: FastifyReply): Promise<Verdict | undefined> {
  const verdict = await decide(options.limiter, options, request, request.headers)
  // Headers of the reply would be lost if a route writes to the raw response, as streams of events do.
  if (verdict) setHeaders(reply.raw, verdict)
  if (!verdict?.refusal) return verdict
  reply.code(verdict.refusal.status).headers(verdict.headers) // in place of what earlier hooks have set
  if (options.handler) await options.handler(request, reply.removeHeader('Content-Type'), verdict.refusal)
  else reply.send(bodyOf(verdict.refusal))
  return verdict
}

// Without this mark of Fastify's the hook would hold for routes inside of the plugin only.
Object.assign(rateLimit, { [Symbol.for('skip-override')]: true, [Symbol.for('fastify.display-name')]: 'sluice' })

/**
 * Answers errors of this package that a handler did not catch, as of {@link Sluice.run}, as the API contract has them:
 * `app.setErrorHandler(limitErrors)`. Other errors go on to Fastify.
 */
export function limitErrors(error: unknown, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const refusal = !reply.raw.headersSent && refusalOfThrown(error, request.headers, reply)
  if (!refusal) return reply.send(error)
  noteRefusal(reply.raw)
  return reply.code(refusal.status).headers(refusal.headers).send(bodyOf(refusal))
}
