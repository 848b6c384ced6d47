import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { test } from 'node:test'
import Anthropic from '@anthropic-ai/sdk'
import express from 'express'
import OpenAI from 'openai'
import { FakeSluice, limitUsage, type Sluice } from '@overten/sluice'
import { Cluster, connect, freePort, listen, runExample, until } from './nodes.js'

declare global {
  /** The SDKs name it, and the types of Node.js 18 lack it. */
  interface File extends Blob {
    readonly name: string
  }
}

const limit = 10_000
const text = 'ä'.repeat(20) // 10 tokens
const body = { model: 'm', max_tokens: 500, messages: [{ role: 'user' as const, content: 'a'.repeat(400) }] } // 100 and 500
const chunk = { choices: [{ index: 0, delta: { role: 'assistant', content: text } }], usage: null }
const usage = { prompt_tokens: 30, completion_tokens: 12, total_tokens: 42 }
const start = { type: 'message_start', message: { usage: { input_tokens: 20, cache_read_input_tokens: 7, cache_creation_input_tokens: 3, output_tokens: 1 } } }
const thought = { type: 'content_block_delta', index: 0, delta: { type: 'thinking_delta', thinking: text } }

/** Answers of a model, of which lists are streams, and the tokens that each costs. */
const answers: [string, object, number][] = [
  ['chat', { usage }, 42],
  ['a message', { usage: { input_tokens: 20, cache_read_input_tokens: 10, output_tokens: 12 } }, 42],
  ['more than was reserved', { usage: { total_tokens: 900 } }, 900],
  ['two choices', { choices: [{ index: 0, text }, { index: 1, text }], usage }, 42],
  ['one choice of llama.cpp', { choices: [{ index: 0, text }], usage, timings: {} }, 42],
  ['two choices of llama.cpp', { choices: [0, 1].map(index => ({ index, message: { content: text } })), usage, timings: {} }, 120],
  ['a stream of two choices of llama.cpp', [{ choices: [{ index: 1, text }] }, { ...chunk, usage, timings: {} }], 120],
  ['JSON without usage', { choices: [] }, 600],
  ['a stream of chat', [chunk, { choices: [], usage }], 42],
  ['a stream of chat without usage', [chunk, { choices: [{ delta: { tool_calls: [{ index: 0, function: { arguments: text } }] } }] }], 120],
  ['a stream of completions without usage', [{ choices: [{ text }] }], 110],
  ['a stream of responses', [{ type: 'response.output_text.delta', delta: text }, { type: 'response.completed', response: { usage: { total_tokens: 42 } } }], 42],
  ['a stream of responses without usage', [{ type: 'response.created', response: { usage: null } }, { type: 'response.output_text.delta', delta: text }], 110],
  ['a stream of a message', [start, thought, { type: 'message_delta', delta: {}, usage: { input_tokens: null, output_tokens: 12 } }], 42],
  ['a stream of a message without its end', [start, thought], 40],
]

function eventsOf(events: { type?: string }[] | object[]): string {
  return events.map(e => `${'type' in e ? `event: ${e.type}\r\n` : ''}data: ${JSON.stringify(e)}\r\n\r\n`).join('')
}

async function used(limiter: Sluice, key: string): Promise<number> {
  return limit - (await limiter.check(key, { cost: 0, meters: { tokens: 0 } })).meters.tokens!.remaining
}

/** Calls a model and reads all of its answer. Returns the tokens that are counted meanwhile, and afterwards. */
async function countsOf(ask: () => unknown, request: unknown = body): Promise<number[]> {
  const limiter = new FakeSluice({ meters: { tokens: limit }, log: { info() {}, warn() {} } })
  const response = Object.assign(new EventEmitter(), { headersSent: true }) as ServerResponse
  try {
    const answer = await limitUsage(limiter, response, { key: 'key', body: request }, ask)
    if (answer instanceof Response) await answer.text()
    else if (Symbol.asyncIterator in Object(answer)) for await (const _ of answer as AsyncIterable<unknown>);
  } catch (error) {
    assert.match(String(error), /the model fails/)
  }
  const reserved = await used(limiter, 'key')
  response.emit('close')
  return [reserved, await used(limiter, 'key')]
}

for (const [name, answer, tokens] of answers) {
  test(`${name} costs ${tokens} tokens`, async () => {
    const stream = Array.isArray(answer)
    const sent = Buffer.from(stream ? eventsOf(answer) : JSON.stringify(answer))
    const headers = { 'Content-Type': stream ? 'text/event-stream' : 'application/json' }
    const byteByByte = async function* () {
      for (const byte of sent) yield Uint8Array.of(byte)
    }
    const fetch = async () => new Response(sent, { headers })
    const sdk = { apiKey: 'none', baseURL: 'http://127.0.0.1:1', fetch }
    const bySDK = () => (name.includes('message') ? new Anthropic(sdk).messages.create({ ...body, stream }) : new OpenAI(sdk).chat.completions.create({ ...body, stream }))
    for (const ask of [fetch, byteByByte, bySDK]) assert.deepEqual(await countsOf(ask), [600, tokens], ask.name)
  })
}

test('a model that refuses costs no tokens, and one that dies what was seen', async () => {
  const diesAfter = async function* (...events: object[]) {
    yield* events
    throw new Error('the model fails')
  }
  assert.deepEqual(await countsOf(() => Promise.reject(new Error('the model fails'))), [600, 0])
  assert.deepEqual(await countsOf(() => new Response('{"error": {}}', { status: 400 })), [600, 0])
  assert.deepEqual(await countsOf(() => diesAfter()), [600, 0])
  assert.deepEqual(await countsOf(() => diesAfter(chunk)), [600, 110])
})

test('a client that leaves before the model is asked costs no tokens', async () => {
  const limiter = new FakeSluice({ meters: { tokens: limit } })
  const response = new EventEmitter() as ServerResponse
  const answer = limitUsage(limiter, response, { key: 'key', body }, () => assert.fail('the model was asked'))
  response.emit('close')
  await assert.rejects(answer, { name: 'AbortError' })
  assert.equal(await used(limiter, 'key'), 0)
})

test('estimates', async () => {
  const image = { type: 'image_url', image_url: { url: 'a'.repeat(100_000) } }
  const requests: [unknown, number][] = [
    [{ messages: [{ content: [image, { type: 'text', text }] }], max_tokens: 5, max_completion_tokens: 50, n: 3 }, 1160],
    [{ instructions: text, input: text, max_output_tokens: 7 }, 27],
    [{ prompt: text, max_tokens: -5, n: 'many' }, 1010],
    [JSON.parse(`{"input": ${'['.repeat(100_000)}${']'.repeat(100_000)}}`), 1000],
    [null, 1000],
  ]
  for (const [request, tokens] of requests) assert.deepEqual(await countsOf(() => ({}), request), [tokens, tokens])
})

test('the example for AI APIs', async t => {
  const { target } = await Cluster.start(t, 1, [], `tiers: {std: {windows: [{limit: 60, per: 1h}], meters: {tokens: [{limit: ${limit}, per: 1h}]}}}`)
  const limiter = await connect(t, target)
  const models = new EventEmitter()
  const model = express().post('/chat/completions', express.json(), (request, response) => {
    const body = request.body as OpenAI.ChatCompletionCreateParams
    if (body.model === 'none') return void response.status(404).json({ error: { code: 'model_not_found' } })
    if (!body.stream) return void response.json({ choices: [], usage: { total_tokens: body.model === 'large' ? 9900 : 42 } })
    response.type('text/event-stream').write(eventsOf([chunk]))
    if (body.model === 'slow') response.on('close', () => models.emit('canceled'))
    else response.end(eventsOf(body.stream_options?.include_usage ? [{ choices: [], usage }] : []))
  })
  const port = await freePort()
  const env = { SLUICE: target, PORT: String(port), OPENAI_BASE_URL: await listen(t, model), OPENAI_API_KEY: 'none' }
  runExample(t, 'ai-express', env)
  const baseURL = `http://127.0.0.1:${port}/v1`
  await until('it listens', () => fetch(baseURL).then(() => true, () => false))
  const chat = (apiKey: string) => new OpenAI({ baseURL, apiKey, maxRetries: 0 }).chat.completions
  const settled = (key: string, tokens: number) => until(`${key} has used ${tokens}`, async () => (await used(limiter, key)) === tokens)

  await assert.rejects(chat('other').create(body), { status: 401 })
  const { response } = await chat('sk_live_json').create({ ...body, max_tokens: 1e12 }).withResponse()
  assert.equal(response.headers.get('X-RateLimit-Remaining-Tokens'), '5000', 'half of the window is reserved')
  await settled('sk_live_json', 42)

  const chunks: object[] = []
  for await (const c of await chat('sk_live_stream').create({ ...body, stream: true })) chunks.push(c)
  assert.deepEqual(chunks, [chunk])
  await settled('sk_live_stream', 42)

  const canceled = once(models, 'canceled')
  for await (const _ of await chat('sk_live_leaves').create({ ...body, model: 'slow', stream: true })) break
  await canceled
  await settled('sk_live_leaves', 110)

  await assert.rejects(chat('sk_live_refused').create({ ...body, model: 'none' }), { status: 404, code: 'model_not_found' })
  await settled('sk_live_refused', 0)

  await chat('sk_live_large').create({ ...body, model: 'large' })
  await settled('sk_live_large', 9900)
  await assert.rejects(chat('sk_live_large').create(body), { status: 429 })
})
