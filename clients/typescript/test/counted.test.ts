// A run doesn't count a request again that the middleware has counted.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import express from 'express'
import fastify from 'fastify'
import { FakeSluice, limitUsage, rateLimit, type Key, type RunOptions, type Sluice } from '@overten/sluice'
import { rateLimit as plugin } from '@overten/sluice/fastify'
import { Cluster, connect, listen } from './nodes.ts'

type Handler = (response: Parameters<typeof limitUsage>[1]) => Promise<unknown>

/** Each serves the handler behind the middleware and a parser of JSON, and returns its URL. */
const frameworks = {
  express(t: TestContext, limiter: Sluice, key: Key, handler: Handler): Promise<string> {
    const app = express().use(rateLimit(limiter, { key: () => key }), express.json())
    return listen(t, app.use(async (_, response) => void response.json(await handler(response))))
  },
  async fastify(t: TestContext, limiter: Sluice, key: Key, handler: Handler): Promise<string> {
    const app = fastify()
    await app.register(plugin, { limiter, key: () => key })
    t.after(() => app.close())
    return app.post('/', async (_, reply) => (await handler(reply.raw)) ?? '').listen({ port: 0, host: '127.0.0.1' })
  },
}

/** The body is so large that it arrives after the decision. */
async function post(url: string): Promise<number> {
  const response = await fetch(url, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(['x'.repeat(90_000)]) })
  await response.text()
  return response.status
}

async function used(limiter: Sluice, key: string): Promise<number> {
  const { limit, remaining } = await limiter.check(key, { cost: 0 })
  return limit - remaining
}

for (const [name, serve] of Object.entries(frameworks)) {
  test(`${name}: a key's last request can start its run`, async t => {
    const limiter = await connect(t, (await Cluster.start(t, 1)).target)
    const key = { key: 'a', tier: '=2/1h;1' }
    const url = await serve(t, limiter, key, () => limiter.run(key.key, { tier: key.tier }, () => 'done'))
    assert.deepEqual([await post(url), await post(url), await post(url)], [200, 200, 429])
  })

  test(`${name}: a model call counts once`, async t => {
    const limiter = new FakeSluice({ limit: 10 })
    const answer = { type: 'message', usage: { input_tokens: 7, output_tokens: 3 } }
    const url = await serve(t, limiter, { key: 'a' }, response => limitUsage(limiter, response, { key: 'a', body: {} }, async () => answer))
    assert.deepEqual([await post(url), await used(limiter, 'a')], [200, 1])
  })
}

const cases: Record<string, [runs: (RunOptions & { key?: string })[], ofKey: number, ofOther: number]> = {
  'it pays for one run': [[{}, {}, {}], 3, 0],
  'a cost is extra': [[{ cost: 5 }], 6, 0],
  'other limits are checked': [[{ tier: 'jobs' }], 2, 0],
  'another key': [[{ key: 'other' }, {}], 1, 1],
  'a further key': [[{ also: ['other'] }], 1, 1],
  'the caller says so': [[{ alreadyCounted: true }], 1, 0],
}
for (const [name, [runs, ofKey, ofOther]] of Object.entries(cases)) {
  test(`the middleware's count: ${name}`, async t => {
    const limiter = new FakeSluice({ limit: 10 })
    const url = await frameworks.express(t, limiter, { key: 'a' }, () => Promise.all(runs.map(({ key = 'a', ...options }) => limiter.run(key, options, () => {}))))
    assert.deepEqual([await post(url), await used(limiter, 'a'), await used(limiter, 'other')], [200, ofKey, ofOther])
  })
}

test('a denied run leaves the count to its retry', async t => {
  const limiter = new FakeSluice({ limit: 10 })
  limiter.excludeMeter('a', 'exports')
  const url = await frameworks.express(t, limiter, { key: 'a' }, () => limiter.run('a', { meters: { exports: 1 } }, () => 1).catch(() => limiter.run('a', () => 2)))
  assert.deepEqual([await post(url), await used(limiter, 'a')], [200, 1])
})

test('the count pays for nothing that it left out', async t => {
  const [limiter, other] = [new FakeSluice({ limit: 10 }), new FakeSluice({ limit: 10 })]
  await post(await frameworks.express(t, limiter, { key: 'a', cost: 0 }, () => limiter.run('a', () => 1)))
  await post(await frameworks.express(t, other, { key: 'a' }, () => limiter.run('a', () => 1)))
  assert.equal(await used(limiter, 'a'), 2)
})
