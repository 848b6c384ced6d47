import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { test, type TestContext } from 'node:test'
import * as grpc from '@grpc/grpc-js'
import express from 'express'
import fastify from 'fastify'
import { AlreadyRunning, FakeSluice, LimitReached, rateLimit, Sluice, type Meters } from '@overten/sluice'
import * as plugin from '@overten/sluice/fastify'
import { Cluster, connect, listen, until } from './nodes.ts'

const policy = `
tiers:
  std: {windows: [{limit: 10, per: 1h}], concurrent: 1, meters: {tokens: [{limit: 1000, per: 1h}], web-search: [{limit: 2, per: 1h}]}}
  plain: {windows: [{limit: 10, per: 1h}], concurrent: 1, meters: {tokens: unlimited, web-search: unlimited}}
  metered: {concurrent: unlimited, meters: {tokens: [{limit: 50, per: 1h}], web-search: none}}
default_tier: std
call_limits: {}
`
const quiet = { info() {}, warn() {} }

/** Returns what a key has left of its requests and tokens. */
async function left(limiter: Sluice, key: string): Promise<number[]> {
  const d = await limiter.check(key, { cost: 0, meters: { tokens: 0 } })
  return [d.remaining, d.meters.tokens!.remaining]
}

for (const kind of ['a node', 'the fake']) {
  test(`meters of ${kind}`, async t => {
    const limiter = kind === 'a node' ? await connect(t, (await Cluster.start(t, 1, [], policy)).target) : new FakeSluice({ limit: 10, meters: { tokens: 1000, 'web-search': 2 } })

    await t.test('a check takes all or nothing', async () => {
      assert.equal((await limiter.require('a', { meters: { tokens: 600 } })).meters.tokens!.remaining, 400)
      const d = await limiter.check('a', { meters: { tokens: 600, 'web-search': 1 } })
      assert.deepEqual([d.allowed, d.deniedBy, d.meters.tokens!.reason, d.meters['web-search']!.reason], [false, 'tokens', 'rate_limited', ''])
      assert.equal(d.retryAfterMs, d.meters.tokens!.retryAfterMs)
      assert.deepEqual(await left(limiter, 'a'), [9, 400])
      await limiter.require('a', { cost: 9 })
      assert.equal((await limiter.check('a', { meters: { tokens: 1 } })).deniedBy, 'requests')
      assert.ok((await limiter.check('a', { cost: 0, meters: { tokens: 1 } })).allowed)
    })

    await t.test('further keys take the meters of the first, and the least left shows', async () => {
      await limiter.require('company', { cost: 0, meters: { tokens: 500 } })
      const d = await limiter.require('b', { meters: { tokens: 100 }, also: ['company', { key: 'other', meters: {} }] })
      assert.deepEqual([d, ...d.each].map(e => e.meters.tokens?.remaining), [400, 900, 400, undefined])
    })

    await t.test('each meter is settled by itself', async () => {
      await limiter.reserve('c', 0, { meters: { tokens: 800 } }, (_, lease) => (lease.meters = { tokens: 30 }))
      assert.deepEqual(await left(limiter, 'c'), [10, 970])
      await limiter.run('c', { meters: { tokens: 70 } }, (_, lease) => (lease.meters = { 'web-search': 2 }))
      assert.deepEqual(await left(limiter, 'c'), [9, 900])
      assert.equal((await limiter.check('c', { meters: { 'web-search': 1 } })).deniedBy, 'web-search')
    })

    await t.test('a reservation without a cost takes one request', async () => {
      await limiter.reserve('r', { meters: { tokens: 800 } }, (_, lease) => (lease.meters = { tokens: 30 }))
      assert.deepEqual(await left(limiter, 'r'), [9, 970])
    })

    await t.test('a denial names its meter', async () => {
      await limiter.require('n', { meters: { tokens: 600 } })
      await assert.rejects(limiter.require('n', { meters: { tokens: 600 } }), /Too many requests for the tokens limit\. Please wait/)
      if (kind === 'a node') await assert.rejects(limiter.require('n', { meters: { tokens: 1001 } }), /costs more than the tier's tokens limit/)
      await assert.rejects(limiter.require('n', { cost: 10, meters: { tokens: 1 } }), /Too many requests\. Please wait/)
    })

    await t.test('another process settles, but for keys with meters of their own', async () => {
      const lease = await limiter.acquire('d', { meters: { tokens: 500 }, also: [{ key: 'e', cost: 2 }, { key: 'f', meters: { tokens: 7 } }] })
      await limiter.attach(await lease.detach(), (_, attached) => (attached.meters = { tokens: 20 }))
      assert.deepEqual(await Promise.all(['d', 'e', 'f'].map(key => left(limiter, key))), [[9, 980], [8, 980], [9, 993]])
    })

    await t.test('the middlewares set the headers of each meter', async t => {
      const app = express()
      app.use(rateLimit(limiter, { key: () => ({ key: 'g', cost: 5, meters: { tokens: 100, 'web-search': 2 } }) }))
      app.use(rateLimit(limiter, { key: () => ({ key: 'h', meters: { tokens: 300, 'web-search': 1 } }) }))
      app.use((_request, response) => void response.send('ok'))
      const other = fastify().register(plugin.rateLimit, { limiter, key: () => ({ key: 'g', meters: { 'web-search': 1 } }) })
      other.get('/', () => 'ok')
      const { headers } = await fetch(await listen(t, app))
      const names = ['Remaining', 'Limit-Tokens', 'Remaining-Tokens', 'Remaining-Web-Search']
      assert.deepEqual(names.map(name => headers.get(`X-RateLimit-${name}`)), ['5', '1000', '700', '0'])
      const denied = await other.inject('/')
      assert.deepEqual([denied.statusCode, denied.headers['x-ratelimit-remaining-web-search']], [429, '0'])
    })
  })
}

test('what only nodes know of meters', async t => {
  const warnings: string[] = []
  const log = { info() {}, warn: (message: string) => void warnings.push(message) }
  const limiter = await connect(t, (await Cluster.start(t, 1, [], policy)).target, { fail: 'open', log })
  const meters = { tokens: 900 }
  warnings.length = 0

  const tier = `=60/1m;5;${'a'.repeat(32)}=100000/1m,2000000/1d;constructor=50/1m`
  assert.equal((await limiter.require('own', { tier, meters: { constructor: 20 } })).headers['X-RateLimit-Remaining-Constructor'], '30')
  const unlimited = await limiter.require('plain', { tier: 'plain', meters })
  assert.deepEqual([unlimited.meters.tokens!.limit, unlimited.headers['X-RateLimit-Limit-Tokens']], [0, undefined])
  await assert.rejects(limiter.check('a', { meters: { tokns: 1 } }), { grpc: 'INVALID_ARGUMENT' })

  await limiter.run('a', { runId: 'one', meters }, async (_, lease) => {
    assert.equal((await limiter.check('a', { meters })).meters.tokens!.reserved, 900)
    await assert.rejects(limiter.acquire('b', { meters: { tokens: 1 }, also: ['a'] }), LimitReached)
    await assert.rejects(limiter.acquire('a', { meters: { tokens: 1 } }), LimitReached)
    await assert.rejects(limiter.acquire('b', { runId: 'one', meters, also: ['a'] }), AlreadyRunning)
    await until('b has its tokens back', async () => (await left(limiter, 'b'))[1] === 1000)
    lease.meters = { tokns: 1 }
  })
  assert.match(warnings.join(), /^sluice: run one: .*meter/)
  await limiter.run('a', () => {}) // the slot is free
})

test('reported costs are rounded up', async () => {
  const lease = await new FakeSluice().acquire('key')
  lease.cost = 2.5
  lease.meters = { tokens: 0.01 }
  assert.deepEqual([lease.cost, lease.meters], [3, { tokens: 1 }])
  await lease.release()
})

test('wrong meters never fail open', async () => {
  const limiter = Object.assign(new FakeSluice({ fail: 'open', log: quiet }), { down: true })
  const nine = Object.fromEntries([...'abcdefghi'].map(name => [name, 1]))
  const isWrong = (error: Error) => error.name === 'SluiceError' && /meters/.test(error.message) && !error.message.includes('sk_live')
  const lease = await limiter.acquire('key')
  for (const wrong of [{ sk_live_1: 1 }, { requests: 1 }, { ['a'.repeat(33)]: 1 }, { tokens: -1 }, { tokens: -0.5 }, { tokens: NaN }, { tokens: 2 ** 32 }, { tokens: undefined }, nine, new Map([['tokens', 1]]), [], 5, 'tokens', null]) {
    const meters = wrong as Meters
    await assert.rejects(limiter.check('key', { meters }), isWrong)
    await assert.rejects(limiter.acquire('key', { meters }), isWrong)
    assert.throws(() => (lease.meters = meters), isWrong)
  }
})

/** The fields of requests that the tests read. */
type Received = { meters: Meters; leaseId: string; cost?: number }

/** Serves gRPC with these answers, and returns its address. */
async function serveNode(t: TestContext, answers: Record<string, (request: Received) => object>): Promise<string> {
  const require = createRequire(import.meta.url)
  const { methodOf } = require(join(dirname(require.resolve('@overten/sluice')), 'wire.js')) as {
    methodOf: (name: string) => grpc.MethodDefinition<object, object>
  }
  const server = new grpc.Server()
  t.after(() => server.forceShutdown())
  for (const [name, answer] of Object.entries<(request: Received) => object>({ CheckBatch: () => ({}), ...answers })) {
    const handle: grpc.handleUnaryCall<Received, object> = ({ request }, send) => send(null, answer(request))
    server.addService({ [name]: methodOf(name) }, { [name]: handle })
  }
  const port = await new Promise<number>(resolve => server.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (_, port) => resolve(port)))
  return `127.0.0.1:${port}`
}

test('the meters of a run whose answer was lost are given back', async t => {
  const released: Meters[] = []
  const lease = { granted: true, leaseId: 'lease', expiresInMs: 1000, exactness: 'EXACTNESS_EXACT' }
  const target = await serveNode(t, {
    Acquire: ({ meters }) => (meters.tokens ? {} : lease),
    Release: ({ meters }) => (released.push(meters), { released: true, metersSettled: true }),
  })
  const limiter = await connect(t, target, {}, [])
  await assert.rejects(limiter.acquire('a', { meters: { tokens: 900 } }), { name: 'Undecided' })
  await limiter.close()
  assert.deepEqual(released, [{ tokens: 0 }])
})

for (const kind of ['a node', 'the fake']) {
  test(`a plan without windows that lacks a meter, with ${kind}`, async t => {
    const fake = new FakeSluice({ meters: { tokens: 50 } })
    fake.excludeMeter('key', 'web-search')
    const limiter = kind === 'the fake' ? fake : await connect(t, (await Cluster.start(t, 1, [], policy)).target)
    const tier = 'metered'
    const plain = await limiter.check('key', { tier })
    assert.deepEqual([plain.allowed, plain.limit, plain.headers], [true, 0, {}])

    const denial = await limiter.check('key', { tier, meters: { 'web-search': 1 } })
    assert.deepEqual([denial.reason, denial.deniedBy, denial.retryAfterMs, denial.headers], ['not_in_plan', 'web-search', undefined, {}])

    await using lease = await limiter.acquire('key', { tier, meters: { tokens: 20 } })
    const { headers } = lease.decision!
    assert.deepEqual([headers['X-RateLimit-Limit'], headers['X-RateLimit-Remaining']], ['50', '30'])
  })
}
