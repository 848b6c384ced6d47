// SluiceStore behind express-rate-limit.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { runInNewContext } from 'node:vm'
import express from 'express'
import fastify from 'fastify'
import { rateLimit, type Options } from 'express-rate-limit'
import { FakeSluice, rateLimit as middleware, SluiceStore, type Sluice } from '@overten/sluice'
import { rateLimit as plugin } from '@overten/sluice/fastify'
import { Cluster, connect, listen, until } from './nodes.ts'

const sha256 = (key: string) => createHash('sha256').update(key).digest('hex')
const policy = `
tiers:
  api: {windows: [{limit: 10, per: 1m}]}
  login: {windows: [{limit: 2, per: 1m}]}
default_tier: api
keys:
  - {sha256: ${sha256('suspended')}, tier: api, status: suspended}
  - {sha256: ${sha256('listed')}, tier: login}
`

function logTo(warnings: string[]) {
  return { info() {}, warn: (message: string) => void warnings.push(message) }
}

async function start(t: TestContext, more = ''): Promise<{ limiter: Sluice; target: string; warnings: string[] }> {
  const { target } = await Cluster.start(t, 1, [], policy + more)
  const warnings: string[] = []
  return { limiter: await connect(t, target, { log: logTo(warnings) }), target, warnings }
}

/** Serves an app behind a limiter. A request names its key, and the status that it wants; 0 gets no answer. */
async function serve(t: TestContext, options: Partial<Options>) {
  const limit = rateLimit({ keyGenerator: request => request.query.key as string, ...options })
  const unanswered: express.Response[] = []
  const app = express().set('env', 'test').use(limit, (request, response) => void (request.query.status === '0' ? unanswered.push(response) : response.sendStatus(Number(request.query.status))))
  const url = await listen(t, app)
  const ask = (key = 'a', status = 200) => fetch(`${url}/?key=${key}&status=${status}`)
  /** Asks in turn, and returns of each answer its status and what remains. */
  const answers = async (statuses: number[], key = 'a') => {
    const all = []
    for (const status of statuses) all.push(await ask(key, status))
    return all.map(r => `${r.status}/${r.headers.get('X-RateLimit-Remaining')}`).join(' ')
  }
  return { limit, ask, answers, unanswered }
}

test('each store counts by itself, and alike in all processes', async t => {
  const { limiter, target, warnings } = await start(t)
  const api = await serve(t, { limit: 10, store: new SluiceStore(limiter) })
  const login = await serve(t, { limit: 2, store: new SluiceStore(limiter, { tier: 'login' }) })
  const signup = await serve(t, { limit: 2, store: new SluiceStore(limiter, { tier: 'login', prefix: 'signup:' }) })
  const elsewhere = await serve(t, { limit: 2, store: new SluiceStore(await connect(t, target), { tier: 'login' }) })
  for (const key of ['a', 'k'.repeat(256)]) {
    assert.equal(await api.answers([200, 200, 200], key), '200/9 200/8 200/7')
    assert.equal(await login.answers([200], key), '200/1')
    assert.equal(await elsewhere.answers([200, 200], key), '200/0 429/0')
    assert.equal(await signup.answers([200], key), '200/1')
  }
  assert.deepEqual(warnings, [])
})

test('stores share a count only if they name the same prefix', async t => {
  const { limiter, warnings } = await start(t)
  for (const [options, limit, second] of [[{}, 10, 9], [{ tier: 'login' }, 2, 1], [{ prefix: 'mine:' }, 10, 8]] as const) {
    const answers = []
    for (const store of [new SluiceStore(limiter, options), new SluiceStore(limiter, options)]) answers.push(await (await serve(t, { limit, store })).answers([200]))
    assert.deepEqual(answers, [`200/${limit - 1}`, `200/${second}`])
  }
  assert.deepEqual(warnings, [])
})

test("a store with a prefix has the key's tier, unless it names one", async t => {
  const { limiter } = await start(t)
  for (const skipFailedRequests of [false, true]) {
    const keys = await serve(t, { limit: 2, skipFailedRequests, store: new SluiceStore(limiter, { prefix: `${skipFailedRequests}:` }) })
    assert.equal(await keys.answers([200, 200, 200], 'listed'), '200/1 200/0 429/0')
    const own = await serve(t, { limit: 10, skipFailedRequests, store: new SluiceStore(limiter, { tier: 'api' }) })
    assert.equal(await own.answers([200, 200, 200], 'listed'), '200/9 200/8 200/7')
  }
  assert.equal((await limiter.check('listed', { cost: 0 })).remaining, 2)
})

test('a suspended key is refused with any prefix, and waits for a window', async t => {
  const { limiter } = await start(t)
  for (const options of [{}, { tier: 'api' }]) {
    for (const skipFailedRequests of [false, true]) {
      const response = await (await serve(t, { limit: 10, skipFailedRequests, store: new SluiceStore(limiter, options) })).ask('suspended')
      assert.equal(response.status, 429)
      assert.ok(Number(response.headers.get('Retry-After')) > 30)
    }
  }
})

test('if the policy requires known keys, a store still counts by itself', async t => {
  const { limiter, warnings } = await start(t, 'require_known_keys: true\n')
  const { answers } = await serve(t, { limit: 2, store: new SluiceStore(limiter, { tier: 'login' }) })
  assert.equal(await answers([200], 'unknown'), '429/0')
  assert.equal(await answers([200, 200, 200], 'listed'), '200/1 200/0 429/0')
  assert.deepEqual([(await limiter.check('listed', { cost: 0 })).remaining, warnings], [2, []])
  assert.equal(await answers([200], '192.0.2.1'), '429/0')
  assert.match(warnings.join(), /denies every IP address/)
})

test('limit may be a function', async t => {
  const { limiter } = await start(t)
  const { answers } = await serve(t, { limit: request => (request.query.key === 'listed' ? 2 : 10), store: new SluiceStore(limiter) })
  assert.equal(await answers([200, 200, 200]), '200/9 200/8 200/7')
  assert.equal(await answers([200, 200, 200], 'listed'), '200/1 200/0 429/0')
})

test('behind a function below the tier, Retry-After lasts until all that is counted has left', async t => {
  const { limiter } = await start(t, 'call_limits: {}\n')
  const store = new SluiceStore(limiter, { tier: '=3/1h' })
  const { ask } = await serve(t, { limit: () => 1, store })
  await ask()
  await until('the first hit is older than the others', async () => (await limiter.check('a/=3/1h:', { tier: '=3/1h', cost: 0 })).resetMs < 3_599_990)
  t.mock.method(Date, 'now', () => 0)
  for (const refuses of ['the function', 'the function', 'the tier']) {
    assert.equal((await store.increment('a')).resetTime.getTime(), 3_600_000, refuses)
  }
})

test('a function as limit brings one warning', async t => {
  const warnings: string[] = []
  const { answers } = await serve(t, { limit: () => 100, store: new SluiceStore(new FakeSluice({ limit: 2, log: logTo(warnings) })) })
  assert.equal(await answers([200, 200, 200]), '200/99 200/98 429/0')
  assert.match(warnings.join('\n'), /^.*limit is a function.*wrong numbers.*$/)
})

test('a suspended key of another tier brings no warning', async t => {
  const { limiter, warnings } = await start(t)
  const { answers } = await serve(t, { limit: 2, store: new SluiceStore(limiter, { tier: 'login' }) })
  assert.equal(await answers([200], 'suspended'), '429/0')
  assert.deepEqual(warnings, [])
})

test('the tier decides, and another limit brings one warning', async t => {
  for (const limit of [1, 1000]) {
    const warnings: string[] = []
    const { answers } = await serve(t, { limit, store: new SluiceStore(new FakeSluice({ limit: 3, log: logTo(warnings) })) })
    assert.match(await answers([200, 200, 200, 200]), /^(200\/\d+ ){3}429\/0$/)
    assert.match(warnings.join('\n'), new RegExp(`^.*limit is ${limit}, but a key's tier has 3. What counts is 3,.*set it to that of the tier.*$`))
  }
})

test('another windowMs, or none, brings one warning', async t => {
  const { limiter, warnings } = await start(t, 'call_limits: {}\n')
  const cases = [{}, { windowMs: 3_600_000 }, { windowMs: 3_600_000, skipFailedRequests: true }]
  for (const [i, options] of cases.entries()) {
    const { answers } = await serve(t, { limit: 4, ...options, store: new SluiceStore(limiter, { tier: '=4/15m', prefix: i < 2 ? `${i}:` : '' }) })
    assert.equal(await answers([200, 200]), '200/3 200/2')
    assert.match(warnings.splice(0).join('\n'), new RegExp(`^.*windowMs is ${options.windowMs ?? 60_000}, but a key's tier has 900000.*$`))
  }
})

test('the example of the README works with its policy', async t => {
  const section = readFileSync('node_modules/@overten/sluice/README.md', 'utf8').split('## express-rate-limit')[1]!
  const [policy, code] = [...section.matchAll(/```\w+\n(.*?)```/gs)].map(block => block[1]!)
  const warnings: string[] = []
  const limiter = await connect(t, (await Cluster.start(t, 1, [], policy)).target, { log: logTo(warnings) })
  const app = express()
  runInNewContext(code!.replace(/^(import|const limiter) .*/gm, ''), { app, limiter, rateLimit, SluiceStore })
  const url = await listen(t, app.use((_, response) => void response.end()))
  const statuses = []
  for (const path of ['api', ...Array<string>(5).fill('login')]) statuses.push((await fetch(`${url}/${path}`)).status)
  assert.deepEqual([statuses, warnings], [[200, 200, 200, 200, 200, 429], []])
})

test('an error about the tier names it', async t => {
  const { limiter } = await start(t)
  for (const tier of ['logn', '=4/15m']) {
    const { code } = (await limiter.check('a', { tier }).catch((error: unknown) => error)) as { code: unknown }
    for (const prefix of [undefined, '']) {
      const store = new SluiceStore(limiter, { tier, prefix })
      rateLimit({ store, skipFailedRequests: true })
      await assert.rejects(store.increment('a'), { code, stack: new RegExp(`with the tier '${tier}': .*Give it a tier of the nodes' policy`) })
    }
  }
})

test('an address in place of a client fails at the start', async () => {
  const [limiter, remedy] = ['127.0.0.1:1' as never, /limiter: is no client.*new Sluice/]
  assert.throws(() => new SluiceStore(limiter), remedy)
  assert.throws(() => new SluiceStore(new FakeSluice(), { prefix: 'p'.repeat(192) }), /prefix: is too long/)
  assert.throws(() => middleware(limiter, { key: () => 'a' }), remedy)
  await assert.rejects(async () => fastify().register(plugin, { limiter, key: () => 'a' }).ready(), remedy)
})

test('skipped requests do not count', async t => {
  const { limiter, warnings } = await start(t)
  const failures = await serve(t, { limit: 2, skipSuccessfulRequests: true, store: new SluiceStore(limiter, { tier: 'login' }) })
  assert.equal(await failures.answers([200, 200, 401, 200, 200, 401, 200]), '200/1 200/1 401/1 200/0 200/0 401/0 429/0')
  const successes = await serve(t, { limit: 2, skipFailedRequests: true, store: new SluiceStore(new FakeSluice({ limit: 2 })) })
  assert.equal(await successes.answers([500, 500, 200, 500, 200, 200]), '500/1 500/1 200/1 500/0 200/0 429/0')
  assert.deepEqual(warnings, [])
})

test('a refused request that is skipped frees no unit of another', async t => {
  const { limiter, warnings } = await start(t)
  const { ask, answers, unanswered } = await serve(t, { limit: 2, skipFailedRequests: true, store: new SluiceStore(limiter, { tier: 'login' }) })
  const slow = [ask('a', 0), ask('a', 0)]
  await until('both are under way', () => unanswered.length === 2)
  assert.equal(await answers([200, 200, 200]), '429/0 429/0 429/0')
  unanswered[0]!.sendStatus(500)
  unanswered[1]!.sendStatus(200)
  await Promise.all(slow)
  assert.equal(await answers([200, 200, 200]), '200/0 429/0 429/0')
  assert.deepEqual(warnings, [])
})

test('a request can be skipped until its own unit leaves the window', async t => {
  t.mock.method(Date, 'now', () => 0)
  const store = new SluiceStore(new FakeSluice({ limit: 5 }))
  rateLimit({ limit: 5, windowMs: 90_000, skipFailedRequests: true, store })
  assert.equal((await store.increment('a')).resetTime.getTime(), 90_000)
})

test('getKey counts nothing, and what a store cannot do brings a warning without the key', async t => {
  const { limiter, warnings } = await start(t)
  const store = new SluiceStore(limiter, { tier: 'login' })
  const { limit, ask } = await serve(t, { limit: 2, store })
  for (const hits of [0, 1, 2, 2]) {
    assert.equal((await limit.getKey('secret'))?.totalHits, hits)
    await ask('secret')
  }
  await limit.resetKey('secret')
  await store.decrement('secret')
  assert.match(warnings.join('\n'), /^.*sluice reset --key 'KEY\/login:'.*\n.*use skipFailedRequests.*$/)
  assert.doesNotMatch(warnings.join(), /secret/)
})

test('in an outage the option fail counts', async t => {
  for (const [fail, status] of [['open', 200], ['closed', 503]] as const) {
    const limiter = Object.assign(new FakeSluice({ fail, log: logTo([]) }), { down: true })
    const { ask } = await serve(t, { skipFailedRequests: true, store: new SluiceStore(limiter) })
    assert.equal((await ask()).status, status)
  }
})

test('a store takes every key that the built-in store takes, and counts each separately', async t => {
  const { limiter, warnings } = await start(t)
  class Opaque {
    readonly #id: string
    constructor(id: string) {
      this.#id = id
    }
    toString(): string {
      return this.#id
    }
  }
  const circular = (): object => {
    const self: Record<string, unknown> = {}
    return Object.assign(self, { self })
  }
  const long = 'k'.repeat(100_000)
  const hashOfEmpty = `sluice-sha256:${createHash('sha256').update('string:', 'utf16le').digest('hex')}`
  const keys: unknown[] = [
    ...[4711, 0, -1.5, NaN, 2n ** 64n, 10n ** 300n, true, false, undefined, null, Symbol('s')],
    ...['', hashOfEmpty, 'undefined', 'null', ' ', 'a\0\r\n', 'ü😀', 'ü'.repeat(129), long, `${long}2`, '\ud800', '\ud801', '\ufffd'],
    ...[{ id: 1 }, { id: 2n }, [1, 2], new Date(1), new Date(2), Buffer.of(254), Buffer.of(255), new Opaque('a'), new Opaque('b')],
    ...[{}, Object.create(null) as object, new Map(), circular(), circular(), () => 1],
  ]
  for (const store of [new SluiceStore(limiter), new SluiceStore(new FakeSluice({ limit: 10, log: logTo(warnings) }), { prefix: 'mine:' })]) {
    store.init({ limit: 10, windowMs: 60_000, skipFailedRequests: true })
    for (const [i, key] of keys.entries()) {
      const hits = [(await store.increment(key)).totalHits, (await store.increment(key)).totalHits]
      await store.decrement(key)
      assert.deepEqual([...hits, (await store.get(key))?.totalHits], [1, 2, 1], `key ${i} with the prefix '${store.prefix}'`)
    }
  }
  assert.deepEqual(warnings, [])
})

test('the names that a store counts under', async () => {
  const limiter = new FakeSluice({ limit: 10, log: logTo([]) })
  const store = new SluiceStore(limiter, { prefix: 'p:' })
  const long = 'k'.repeat(256)
  for (const [key, name] of [['ü', 'ü/p:'], [4711, '4711/p:'], [12n, '12/p:'], [long, `${sha256(long)}/p:`]] as const) {
    await store.increment(key)
    assert.equal((await limiter.check(name, { cost: 0 })).remaining, 9, name)
  }
  const user = { id: 1 }
  await store.increment(user)
  assert.equal((await store.increment({ id: 1 })).totalHits, 2, 'equal objects share a count')
  assert.equal((await store.increment(Object.assign(user, { seen: true }))).totalHits, 3, 'an object that changes keeps its count')
})

test('keyGenerator may return a number', async t => {
  const store = new SluiceStore(new FakeSluice({ limit: 2, log: logTo([]) }))
  const { answers } = await serve(t, { limit: 2, store, keyGenerator: () => 4711 as unknown as string })
  assert.equal(await answers([200, 200, 200]), '200/1 200/0 429/0')
})
