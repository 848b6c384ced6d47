import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { bodyOf, decide, refusalOfThrown, setHeaders, type LimitOptions } from './http.js'
import { checkLimiter } from './options.js'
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
  app.addHook('onRequest', async (request, reply) => {
    const verdict = await decide(options.limiter, options, request, request.headers)
    // Headers of the reply would be lost if a route writes to the raw response, as streams of events do.
    if (verdict) setHeaders(reply.raw, verdict)
    if (!verdict?.refusal) return
    reply.code(verdict.refusal.status).headers(verdict.headers) // in place of what earlier hooks have set
    if (!options.handler) return reply.send(bodyOf(verdict.refusal))
    reply.removeHeader('Content-Type')
    await options.handler(request, reply, verdict.refusal)
    return reply
  })
}

// Without this mark of Fastify's the hook would hold for routes inside of the plugin only.
Object.assign(rateLimit, { [Symbol.for('skip-override')]: true, [Symbol.for('fastify.display-name')]: 'sluice' })

/**
 * Answers errors of this package that a handler did not catch, as of {@link Sluice.run}, as the API contract has them:
 * `app.setErrorHandler(limitErrors)`. Other errors go on to Fastify.
 */
export function limitErrors(error: unknown, request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const refusal = !reply.raw.headersSent && refusalOfThrown(error, request.headers, reply)
  return refusal ? reply.code(refusal.status).headers(refusal.headers).send(bodyOf(refusal)) : reply.send(error)
}
