// An API that limits itself with the Express middleware, and counts the requests that it serves.
import express from 'express'
import { bearer, rateLimit, Sluice } from '@overten/sluice'

const limiter = new Sluice(process.env.NODES, { fail: 'open' })
const reached = {}
const app = express()

app.get('/reached', (_request, response) => response.json(reached))
app.use(rateLimit(limiter, { key: bearer('sk_live_') }))
app.get('/api/:name', (request, response) => {
  reached[request.path] = (reached[request.path] ?? 0) + 1
  response.end()
})

app.listen(8080, '127.0.0.1', 4096) // the backlog has room for a whole flood
