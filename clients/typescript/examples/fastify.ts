import fastify from 'fastify'
import { bearer, Sluice } from '@overten/sluice'
import { limitErrors, rateLimit } from '@overten/sluice/fastify'

const limiter = new Sluice(process.env.SLUICE ?? '127.0.0.1:7070')
const key = bearer('sk_live_')
const app = fastify()

app.setErrorHandler(limitErrors)
await app.register(rateLimit, { limiter, key, skip: request => request.routeOptions.url === '/healthz' })

app.get('/healthz', () => 'ok\n')
app.get('/hello', () => 'hello\n')

// An export holds one of the key's slots while it is made.
app.post('/exports', request => limiter.run(key(request)!, signal => makeExport(signal)))

async function makeExport(signal: AbortSignal): Promise<string> {
  await new Promise(resolve => setTimeout(resolve, 500))
  signal.throwIfAborted() // the slot is lost: stop
  return 'exported\n'
}

await app.listen({ port: Number(process.env.PORT ?? 8080), host: '127.0.0.1' })
