import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { test, type TestContext } from 'node:test'
import express from 'express'
import OpenAI from 'openai'
import { LimitReached, limitUsage, type Sluice, type UsageOptions } from '@overten/sluice'
import { cases, chunk, eventsOf, fake, finish, recordAsks, requestOf, responseTo, role, streamOf, usage, used } from './models.ts'
import { Cluster, connect, freePort, listen, runExample, until } from './nodes.ts'

const unreached = () => assert.fail('the model was called')

/** Returns the reserved call's stream, whose end settles `tokens`. */
function begin(limiter: Sluice, options: UsageOptions, tokens = 42, url = '/') {
  return limitUsage(limiter, responseTo(url), options, () => streamOf({ usage: { total_tokens: tokens } }))
}

async function denialOf(call: Promise<unknown>): Promise<LimitReached> {
  const error = await call.then(() => undefined, (error: unknown) => error)
  assert.ok(error instanceof LimitReached, String(error))
  return error
}

test('the shared cases of requests', async () => {
  for (const c of cases.requests) {
    // A full meter leaves nothing for the answers, so the denial is about the prompt.
    const limiter = fake(1)
    await limiter.require('key', { meters: { tokens: 1 } })
    const asks = recordAsks(limiter)
    const options = { key: 'key', body: c.body, maxAnswerReservation: c.max_answer_reservation }
    const error = await begin(limiter, options, 0, `${c.path}?a=/b`).then(() => undefined, (error: LimitReached) => error)
    assert.equal(error?.status === 400, c.deferred ?? false, c.name)
    if (c.deferred) assert.deepEqual(asks, [], c.name)
    else assert.deepEqual([asks, error?.decision.meters.tokens?.fitted], [[Math.min(c.prompt + c.answers, 1e9)], Math.max(c.prompt, 1)], c.name)
  }
})

test('bodies that are unparsed, deeply nested or cyclic', async () => {
  const body = requestOf(100, 5)
  const cyclic: Record<string, unknown> = { text: '1234' }
  cyclic.self = [cyclic, cyclic]
  const bodies: [unknown, number][] = [
    [JSON.stringify(body), 105],
    [Buffer.from(JSON.stringify(body)), 105],
    [Buffer.from([0x1f, 0x8b, 8]), 2000],
    [undefined, 2000],
    [JSON.parse(`{"input": ${'['.repeat(50_000)}"1234"${']'.repeat(50_000)}}`), 1001],
    [{ messages: [cyclic, cyclic] }, 1002],
  ]
  for (const [body, tokens] of bodies) {
    const limiter = fake()
    await begin(limiter, { key: 'key', body })
    assert.equal(await used(limiter), tokens)
  }
})

test('a deferred request is told why it is rejected, and listing batches passes', async () => {
  const error = await denialOf(limitUsage(fake(), responseTo(), { key: 'key', body: { background: true } }, unreached))
  assert.match(error.message, /^usage_deferred: Background and batch requests are not supported/)
  assert.equal(await limitUsage(fake(), responseTo('/v1/batches', 'GET'), { key: 'key', body: undefined }, () => 'list'), 'list')
})

test('maxAnswerReservation is validated', async () => {
  for (const wrong of [0, -1, 1.5, 1e10, NaN, '5', null]) {
    const options = { key: 'key', body: {}, maxAnswerReservation: wrong as number }
    await assert.rejects(limitUsage(fake(), responseTo(), options, unreached), { code: 'validation_error', message: /^maxAnswerReservation: / })
  }
})

test('a client that leaves while keys reserve different amounts costs no tokens', async () => {
  const limiter = fake(10_000)
  await limiter.require('key', { meters: { tokens: 9900 } })
  const response = responseTo()
  const inner = limiter as unknown as { ask: (call: unknown) => Promise<{ answer?: { granted?: boolean } }> }
  const { ask } = inner
  inner.ask = async call => {
    const result = await ask(call)
    if (result.answer?.granted) response.emit('close')
    return result
  }
  await assert.rejects(limitUsage(limiter, response, { key: 'key', also: ['org'], body: requestOf(10, 500) }, unreached), { name: 'AbortError' })
  assert.deepEqual([await used(limiter), await used(limiter, 'org')], [9900, 0])
})

const limit = 50_000
const policy = `
tiers:
  std: {windows: [{limit: 100, per: 1h}], concurrent: 100, meters: {tokens: [{limit: ${limit}, per: 30d}], images: [{limit: 10, per: 1h}]}}
default_tier: std
call_limits: {}
`

for (const kind of ['a node', 'the fake']) {
  test(`reservations with ${kind}`, async t => {
    const warnings: string[] = []
    const log = { info() {}, warn: (message: string) => void warnings.push(message) }
    const node = kind === 'a node' ? await Cluster.start(t, 1, [], policy) : undefined
    const limiter = node ? await connect(t, node.target, { log }) : fake(limit, { limit: 100, meters: { tokens: limit, images: 10 }, log })
    const asks = recordAsks(limiter)
    const spend = (key: string, tokens: number) => limiter.require(key, { cost: 0, meters: { tokens } })
    const requestsLeft = async (key: string) => (await limiter.check(key, { cost: 0 })).remaining

    await t.test('the shared cases', async () => {
      for (const c of cases.reservations) {
        assert.equal(c.limit, limit)
        const key = c.name
        await spend(key, c.used - c.reserved)
        if (c.reserved > 0) await limiter.acquire(key, { cost: 0, meters: { tokens: c.reserved } })
        asks.length = 0
        const call = begin(limiter, { key, body: requestOf(c.prompt, c.answers) }, 0, c.answers > 0 ? '/' : '/embeddings')
        const denial = await call.then(() => undefined, (error: unknown) => (error instanceof LimitReached ? error : assert.fail(String(error))))
        const granted = !denial
        assert.deepEqual([asks, granted], [[Math.max(c.prompt + c.answers, 1)], c.granted], c.name)
        const { meters } = denial?.decision ?? (await limiter.check(key, { cost: 0, meters: { tokens: 0 } }))
        if (granted) assert.equal(meters.tokens?.remaining, limit - c.used - c.fitted, c.name)
        else assert.equal(meters.tokens?.fitted, c.fitted, c.name)
        assert.equal(await requestsLeft(key), granted ? 99 : 100, c.name)
      }
    })

    await t.test('a prompt above the limit gets a 422 with both numbers', async () => {
      const error = await denialOf(begin(limiter, { key: 'long', body: requestOf(limit + 1, 10) }))
      assert.equal(error.status, 422)
      assert.match(error.message, /estimated at 50001 tokens, .* limit of 50000/)
    })

    await t.test('requests in a row can use all of an allowance', async () => {
      const call = () => limitUsage(limiter, responseTo(), { key: 'agent', run: true, runId: 'same', body: requestOf(900, 32_000) }, () => ({ usage: { total_tokens: 5000 } }))
      for (let i = 0; i < 10; i++) await call()
      assert.equal((await denialOf(call())).status, 429)
      assert.deepEqual([await used(limiter, 'agent'), await requestsLeft('agent')], [limit, 90])
    })

    await t.test('each key has its own amount, and all get the real usage', async () => {
      await spend('member', 49_000)
      const also = ['org', { key: 'flat', cost: 5, meters: { tokens: 7, images: 2 } }]
      const stream = await begin(limiter, { key: 'member', also, body: requestOf(900, 32_000) })
      const all = () => Promise.all(['member', 'org', 'flat'].map(key => used(limiter, key)))
      assert.deepEqual(await all(), [limit, 25_900, 7])
      await Array.fromAsync(stream)
      assert.deepEqual(await all(), [49_042, 42, 7])
    })

    await t.test('other meters and costs are counted once', async () => {
      const also = [{ key: 'own', cost: 5, meters: { tokens: 7, images: 2 } }]
      await Array.fromAsync(await begin(limiter, { key: 'back', cost: 0, meters: { images: 1 }, also, body: requestOf(900, 32_000) }))
      const images = async (key: string) => (await limiter.check(key, { cost: 0, meters: { images: 0 } })).meters.images!.remaining
      assert.deepEqual([await images('back'), await images('own'), await requestsLeft('own'), await used(limiter, 'own')], [9, 8, 95, 7])
    })

    await t.test('the wait is short if only reservations are in the way', async () => {
      const waitOf = async (options: UsageOptions) => Number((await denialOf(begin(limiter, options))).headers['Retry-After'])
      await spend('busy', 45_000)
      await begin(limiter, { key: 'busy', body: requestOf(900, 32_000) })
      const short = await waitOf({ key: 'busy', body: requestOf(5000, 10) })
      assert.ok(short >= 10 && short <= 20, String(short))
      assert.ok((await waitOf({ key: 'busy', body: requestOf(5001, 10) })) > 20, 'the prompt would not fit')
      await spend('spent', limit)
      assert.ok((await waitOf({ key: 'busy', also: ['spent'], body: requestOf(10, 10) })) > 20, 'another key has nothing left')
    })

    if (node) await t.test('the example for AI APIs', t => testExample(t, limiter, node.target))
    assert.deepEqual(warnings, [])
  })
}

/** Runs the example for AI APIs. It shares the node of the tests above, because a node takes seconds to start. */
async function testExample(t: TestContext, limiter: Sluice, target: string): Promise<void> {
  const body = requestOf(100, 500)
  const models = new EventEmitter()
  const timings = { predicted_per_second: 9 }
  // The SDK adds a finish_reason of null where it is missing, so the model sends it, as OpenAI's API does.
  const unfinished = { ...chunk, choices: [{ ...chunk.choices[0], finish_reason: null }] }
  const withUsage = [{ ...unfinished, usage: null }, finish, { choices: [], usage, timings }]
  const model = express().post('/chat/completions', express.json(), (request, response) => {
    const body = request.body as OpenAI.ChatCompletionCreateParams
    models.emit('request', body.stream_options, request.headers['openai-organization'])
    response.set('OpenAI-Organization', 'operator')
    if (body.model === 'none') return void response.status(404).json({ error: { code: 'model_not_found' } })
    if (!body.stream) return void response.json({ choices: [], usage: { total_tokens: body.model === 'large' ? 49_950 : 42 } })
    response.type('text/event-stream')
    if (body.model === 'dead') return void response.end(eventsOf([role, { error: { code: 'engine_dead' } }]))
    if (body.model !== 'slow') return void response.end(eventsOf([...withUsage, '[DONE]']))
    response.on('close', () => models.emit('canceled')).write(eventsOf([body.user === 'silent' ? role : chunk]))
  })
  const port = await freePort()
  const env = { SLUICE: target, PORT: String(port), OPENAI_BASE_URL: await listen(t, model), OPENAI_API_KEY: 'none' }
  runExample(t, 'ai-express', env)
  const baseURL = `http://127.0.0.1:${port}/v1`
  await until('it listens', () => fetch(baseURL).then(() => true, () => false))
  const chat = (name: string) => new OpenAI({ baseURL, apiKey: `sk_live_${name}`, organization: 'customer', maxRetries: 0 }).chat.completions
  const usedBy = (name: string) => used(limiter, `sk_live_${name}`)

  await assert.rejects(chat('').create(body), { status: 401 })
  await assert.rejects(chat('deferred').create({ ...body, deferred: true } as typeof body), { status: 400, error: 'invalid_request' })
  const { response } = await chat('json').create({ ...body, max_tokens: 1e12 }).withResponse()
  assert.equal(response.headers.get('X-RateLimit-Remaining-Tokens'), '49958')
  assert.equal(response.headers.get('OpenAI-Organization'), null)
  assert.equal(await usedBy('json'), 42)
  const streamed = await chat('reserved').create({ ...body, stream: true, max_tokens: 1e12 }).withResponse()
  assert.equal(streamed.response.headers.get('X-RateLimit-Remaining-Tokens'), '24900', 'the prompt and half of the window are reserved')
  await Array.fromAsync(streamed.data)

  const received = once(models, 'request')
  const stream = await chat('stream').create({ ...body, stream: true, stream_options: { include_obfuscation: false } })
  assert.deepEqual(await Array.fromAsync(stream), [unfinished, { ...finish, timings }])
  assert.deepEqual(await received, [{ include_obfuscation: false, include_usage: true }, undefined])
  assert.deepEqual(await Array.fromAsync(await chat('stream').create({ ...body, stream: true, stream_options: { include_usage: true } })), withUsage)
  assert.equal(await usedBy('stream'), 84)

  for (const [user, tokens] of [['leaves', 110], ['silent', 100]] as const) {
    const canceled = once(models, 'canceled')
    for await (const _ of await chat(user).create({ ...body, user, model: 'slow', stream: true })) break
    await canceled
    await until(`${user} has used ${tokens}`, async () => (await usedBy(user)) === tokens)
  }

  await assert.rejects(chat('refused').create({ ...body, model: 'none' }), { status: 404, code: 'model_not_found' })
  await assert.rejects(Array.fromAsync(await chat('refused').create({ ...body, model: 'dead', stream: true })), { code: 'engine_dead' })
  assert.equal(await usedBy('refused'), 0)

  await chat('large').create({ ...body, model: 'large' })
  assert.equal(await usedBy('large'), 49_950)
  await assert.rejects(chat('large').create(body), { status: 429 })
}
