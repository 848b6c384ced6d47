import express from 'express'
import { bearer, limitErrors, rateLimit, Sluice } from '@overten/sluice'

const limiter = new Sluice(process.env.SLUICE ?? '127.0.0.1:7070')
const key = bearer('sk_live_')
const app = express()

app.get('/healthz', (_request, response) => void response.send('ok\n'))
app.use(rateLimit(limiter, { key }))
app.get('/hello', (_request, response) => void response.send('hello\n'))

// An export holds one of the key's slots while it is made.
app.post('/exports', async (request, response) => {
  const text = await limiter.run(key(request)!, signal => makeExport(signal))
  response.send(text)
})
app.use(limitErrors)

async function makeExport(signal: AbortSignal): Promise<string> {
  await new Promise(resolve => setTimeout(resolve, 500))
  signal.throwIfAborted() // the slot is lost: stop
  return 'exported\n'
}

app.listen(Number(process.env.PORT ?? 8080), '127.0.0.1')
