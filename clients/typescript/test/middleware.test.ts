import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import express from 'express'
import { AlreadyRunning, FakeSluice, limitErrors, LimitReached, limitUsage, rateLimit, Undecided, type Sluice } from '@overten/sluice'
import { Cluster, freePort, listen, runExample, until } from './nodes.ts'

const keyed = { headers: { Authorization: 'Bearer sk_live_1' } }

for (const example of ['express', 'fastify']) {
  test(`the example for ${example}`, async t => {
    const cluster = await Cluster.start(t, 1)
    const port = await freePort()
    runExample(t, example, { SLUICE: cluster.target, PORT: String(port) })
    const get = (path: string, options: RequestInit = keyed) => fetch(`http://127.0.0.1:${port}${path}`, options)
    await until('it listens', () => get('/healthz', {}).then(r => r.ok, () => false))

    assert.equal((await get('/healthz?probe=1', {})).status, 200)
    assert.equal((await get('/hello', {})).status, 401)
    const exports_ = await Promise.all([1, 2, 3].map(() => get('/exports', { ...keyed, method: 'POST' })))
    assert.deepEqual(exports_.map(r => r.status).sort(), [200, 200, 429])
    assert.match(await exports_.find(r => r.status === 429)!.text(), /concurrent runs/)
    for (let remaining = 6; remaining >= 0; remaining--) {
      const hello = await get('/hello')
      assert.equal(await hello.text(), 'hello\n')
      assert.equal(hello.headers.get('X-RateLimit-Remaining'), String(remaining))
    }
    const denied = await get('/hello')
    assert.equal(denied.status, 429)
    assert.ok(Number(denied.headers.get('Retry-After')) > 0)
  })
}

test('options of the middleware', async t => {
  const app = express()
  app.use(
    rateLimit(new FakeSluice({ limit: 2 }), {
      key: request => [request.get('x-api-key')!, { key: 'all', cost: 1 }],
      skip: async request => request.path === '/healthz',
      handler: (_request, response, refusal) => response.json({ mine: refusal.body.error }),
    }),
  )
  app.use((_request, response) => void response.send('ok'))
  const url = await listen(t, app)
  const ask = async (key: string, path = '/') => {
    const response = await fetch(url + path, { headers: { 'X-Api-Key': key, 'X-Request-Id': 'mine' } })
    assert.equal(response.headers.get('X-Request-Id'), path === '/' ? 'mine' : null)
    return `${response.status} ${await response.text()}`
  }
  assert.equal(await ask('a'), '200 ok')
  assert.equal(await ask('b'), '200 ok')
  assert.equal(await ask('c'), '429 {"mine":"rate_limit_exceeded"}', 'the key all has two units')
  assert.equal(await ask('c', '/healthz'), '200 ok')
})

test('CommonJS modules can require the package', () => {
  const require = createRequire(import.meta.url)
  assert.equal((require('@overten/sluice') as Record<string, unknown>).FakeSluice, FakeSluice)
  assert.equal(typeof (require('@overten/sluice/fastify') as Record<string, unknown>).rateLimit, 'function')
})

test('a fake limiter', async () => {
  const fake = new FakeSluice({ limit: 10, log: { info() {}, warn() {} } })
  const limiter: Sluice = fake
  assert.equal((await limiter.check('a', { cost: 4 })).remaining, 6)
  await limiter.reserve('a', 5, (_signal, lease) => (lease.cost = 2))
  assert.equal((await limiter.check('a', { cost: 0 })).remaining, 4)
  await limiter.run('a', { runId: 'x' }, async signal => {
    assert.equal(signal.aborted, false)
    await assert.rejects(limiter.run('a', { runId: 'x' }, () => {}), AlreadyRunning)
  })
  fake.deny('b', 17_000)
  assert.equal((await limiter.check('b')).headers['Retry-After'], '17')
  await assert.rejects(limiter.run('b', () => {}), LimitReached)
  fake.down = true
  await assert.rejects(limiter.check('a'), Undecided)
})

test('require returns only if the request may pass', async () => {
  const log = { info() {}, warn() {} }
  const limiter = new FakeSluice({ limit: 3, log })
  assert.equal((await limiter.require('a', { cost: 2 })).remaining, 1)
  await assert.rejects(limiter.require('a', { cost: 2 }), (error: Error) => error instanceof LimitReached && error.decision.remaining === 1)
  limiter.down = true
  await assert.rejects(limiter.require('a'), Undecided)
  const open = Object.assign(new FakeSluice({ fail: 'open', log }), { down: true })
  assert.equal((await open.require('a')).decided, false)
})

test('a number is the same key as its digits', async t => {
  const limiter = new FakeSluice({ limit: 5 })
  const keys = [4711, 0, 12n, { key: 13 }, ['a', 14], NaN, undefined, null]
  const app = express()
  app.get('/usage', async (_request, response) => {
    await limitUsage(limiter, response, { key: 15, body: {} }, () => Promise.resolve({}))
    response.end()
  })
  app.use(rateLimit(limiter, { key: request => keys[Number(request.query.i)] }), (_request, response) => void response.end())
  const url = await listen(t, app.use(limitErrors))
  const statuses = await Promise.all([...keys.map((_, i) => `/?i=${i}`), '/usage'].map(async path => (await fetch(url + path)).status))
  assert.deepEqual(statuses, [200, 200, 200, 200, 200, 401, 401, 401, 200])
  for (const key of ['4711', '0', '12', '13', '14', '15']) assert.equal((await limiter.check(key, { cost: 0 })).remaining, 4, key)
})
