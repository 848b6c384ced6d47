// An application with a limiter. Usage: app.mjs SERVERS check|lease|serve sluice|redis
//
// For each line of JSON on its input it makes calls for a while, and prints their number. With serve it prints its address instead.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createInterface } from 'node:readline'

const [servers, work, limiter] = process.argv.slice(2)

async function withSluice() {
  const { bearer, rateLimit, Sluice } = await import('@overten/sluice')
  const sluice = new Sluice(servers, { timeoutMs: 1000 })
  await sluice.ready()
  return {
    check: key => sluice.require(key),
    lease: key => sluice.run(key, { cost: 0 }, () => {}),
    middleware: rateLimit(sluice, { key: bearer('sk_live_') }),
  }
}

// A semaphore whose slots expire, in a sorted set.
const acquire = `
  redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, ARGV[1])
  if redis.call('ZCARD', KEYS[1]) >= 100 then return 0 end
  return redis.call('ZADD', KEYS[1], ARGV[1] + 30000, ARGV[2])`

async function withRedis() {
  const { default: Redis } = await import('ioredis')
  const { default: flexible } = await import('rate-limiter-flexible')
  const redis = new Redis(`redis://${servers}`)
  redis.defineCommand('acquire', { numberOfKeys: 1, lua: acquire })
  const windows = new flexible.RateLimiterRedis({ storeClient: redis, points: 600, duration: 60 })
  return {
    check: key => windows.consume(key),
    async lease(key) {
      const run = randomUUID()
      if (!(await redis.acquire(`runs:${key}`, Date.now(), run))) throw new Error('no slot is free')
      await redis.zrem(`runs:${key}`, run)
    },
    async middleware(request, response, next) {
      const { remainingPoints, msBeforeNext } = await windows.consume(request.headers.authorization.slice('Bearer '.length))
      response.setHeader('X-RateLimit-Limit', 600)
      response.setHeader('X-RateLimit-Remaining', remainingPoints)
      response.setHeader('X-RateLimit-Reset', Math.ceil((Date.now() + msBeforeNext) / 1000))
      next()
    },
  }
}

async function serve(middleware) {
  const { default: express } = await import('express')
  const server = express()
    .use(middleware)
    .get('/api', (_request, response) => response.json({ ok: true }))
    .listen(0, '127.0.0.1')
  await once(server, 'listening')
  return `127.0.0.1:${server.address().port}`
}

async function repeat(call, { callers, seconds, keys }) {
  const end = performance.now() + 1000 * seconds
  let calls = 0
  const caller = async () => {
    for (; performance.now() < end; calls++) await call(`sk_live_${Math.floor(Math.random() * keys)}`)
  }
  await Promise.all(Array.from({ length: callers }, caller))
  return calls
}

const ways = await (limiter === 'sluice' ? withSluice() : withRedis())
for await (const line of createInterface(process.stdin)) {
  console.log(JSON.stringify(await (work === 'serve' ? serve(ways.middleware) : repeat(ways[work], JSON.parse(line)))))
}
