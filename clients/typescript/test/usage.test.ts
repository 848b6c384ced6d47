import assert from 'node:assert/strict'
import { EventEmitter, getEventListeners, once } from 'node:events'
import { test } from 'node:test'
import Anthropic from '@anthropic-ai/sdk'
import OpenAI from 'openai'
import { limitUsage, type Sluice } from '@overten/sluice'
import { cases, chunk, eventsOf, fake, finish, limit, requestOf, responseTo, role, streamOf, text, usage, used } from './models.ts'

const body = requestOf(100, 500)
const options = { key: 'key', body }
const failure = new Error('the model fails')

const chunks = [role, chunk, finish, { id: 'c', choices: [], usage }]
const completion = { id: 'd', object: 'chat.completion', choices: [{ index: 0, message: { content: text }, finish_reason: 'stop' }], usage }

const message = { id: 'm', type: 'message', role: 'assistant', content: [{ type: 'text', text }], stop_reason: 'end_turn', usage: { input_tokens: 30, output_tokens: 12 } }

function messageEvents(block: object = { type: 'text', text: '' }, stop_reason = 'end_turn') {
  return [
    { type: 'message_start', message: { ...message, content: [], stop_reason: null, usage: { input_tokens: 30, output_tokens: 1 } } },
    { type: 'content_block_start', index: 0, content_block: block },
    { type: 'content_block_delta', index: 0, delta: { type: 'text_delta', text } },
    { type: 'content_block_stop', index: 0 },
    { type: 'message_delta', delta: { stop_reason }, usage: { output_tokens: 12 } },
    { type: 'message_stop' },
  ]
}

/** Returns the options of an SDK whose server sends these answers in turn. A list is a stream. */
function sdkWith(...answers: object[]) {
  const fetch = async () => {
    const answer = answers.shift()
    const [content, type] = Array.isArray(answer) ? [eventsOf(answer), 'text/event-stream'] : [JSON.stringify(answer), 'application/json']
    return new Response(content, { headers: { 'Content-Type': type } })
  }
  return { apiKey: 'none', baseURL: 'http://127.0.0.1:1', fetch, maxRetries: 0 }
}

/** Calls a model, reads all of its answer and closes the response. Returns the tokens that count then. */
async function tokensOf(ask: () => unknown, request: unknown = body): Promise<number> {
  const [limiter, response] = [fake(), responseTo()]
  try {
    const answer = await limitUsage(limiter, response, { key: 'key', body: request }, ask)
    if (answer instanceof Response) await answer.text()
    else if (Symbol.asyncIterator in Object(answer)) await Array.fromAsync(answer as AsyncIterable<unknown>)
  } catch (error) {
    assert.match(String(error), /the model fails/)
  }
  response.emit('close')
  return used(limiter)
}

test('the shared cases of responses', async () => {
  for (const c of cases.responses) {
    const bytes = Buffer.from(c.raw ?? (c.events ? eventsOf(c.events) : JSON.stringify(c.json)))
    const end = c.broken ? [failure] : []
    const step = c.raw ? 1 : Math.ceil(bytes.length / 7)
    const forms: Record<string, () => unknown> = {
      async *pieces() {
        for (let at = 0; at < bytes.length; at += step) yield bytes.subarray(at, at + step)
        yield* streamOf(...end)
      },
    }
    if (!c.broken) forms.fetch = () => new Response(bytes)
    if (c.json) forms.object = () => c.json
    if (c.events) forms.objects = () => streamOf(...c.events!.filter(event => event !== '[DONE]'), ...end)
    for (const [form, ask] of Object.entries(forms)) {
      assert.equal(await tokensOf(ask, c.request ?? { prompt: 'x'.repeat(400) }), c.tokens ?? 1100, `${c.name}, as ${form}`)
    }
  }
})

test('answers and streams in one result add up', async () => {
  const noUsage = { ...completion, usage: null }
  const asBytes = (...parts: object[]) => streamOf(...parts.map(part => Buffer.from(Array.isArray(part) ? eventsOf(part) : JSON.stringify(part))))
  const results: [string, () => unknown, number][] = [
    ['whole answers', () => streamOf<object>(completion, completion, message, { usage }), 168],
    ['whole answers as bytes', () => asBytes(completion, completion), 84],
    ['an answer after a stream', () => streamOf<object>(chunk, completion, ...chunks), 110 + 42 + 42],
    ['a bare usage that ends a stream', () => streamOf<object>(chunk, { usage }), 42],
    ['an answer after a stream, as bytes', () => asBytes([chunk], completion, [...chunks, '[DONE]']), 110 + 42 + 42],
    ['an answer without usage', () => streamOf<object>(completion, noUsage), 42 + 110],
    ['a failure after an answer', () => streamOf<object>(completion, role, failure), 42],
    ['a final message that repeats its stream', () => streamOf<object>(...messageEvents(), message), 42],
    ['lines of an unknown form', () => asBytes({ response: 'a' }, { response: 'b' }, { response: 'c' }), 600],
    ['compressed bytes', () => streamOf(Uint8Array.of(0x1f, 0x8b, 8, 0)), 600],
    ['characters that are split', () => streamOf(...Array.from(Buffer.from(eventsOf([chunk])), byte => Uint8Array.of(byte))), 110],
    ['the text of an answer', () => JSON.stringify(completion), 42],
  ]
  for (const [name, ask, tokens] of results) assert.equal(await tokensOf(ask), tokens, name)
})

test("the SDKs' streams and helpers", async () => {
  const created = { id: 'r', object: 'response', output: [] }
  const responseEvents = [{ type: 'response.created', response: created }, { type: 'response.completed', response: { ...created, usage: { total_tokens: 42 } } }]
  const toolUse = { type: 'tool_use', id: 't', name: 'f', input: {} }
  const tools = [{ name: 'f', input_schema: { type: 'object' as const }, run: () => 'done', parse: (input: unknown) => input }]
  const toolCall = { id: 'b', choices: [{ index: 0, delta: { role: 'assistant', tool_calls: [{ index: 0, id: 't', type: 'function', function: { name: 'f', arguments: '{}' } }] }, finish_reason: 'tool_calls' }], usage }
  const functions = [{ type: 'function' as const, function: { name: 'f', description: '', parameters: {}, function: () => 'done' } }]
  const calls: [() => unknown, number][] = [
    [() => new OpenAI(sdkWith(completion)).chat.completions.create(body), 42],
    [() => new OpenAI(sdkWith(chunks)).chat.completions.create({ ...body, stream: true }), 42],
    [() => new OpenAI(sdkWith(chunks)).chat.completions.stream(body), 42],
    [() => new OpenAI(sdkWith(responseEvents)).responses.stream({ model: 'm', input: '' }), 42],
    [() => new OpenAI(sdkWith([toolCall], chunks)).chat.completions.runTools({ ...body, stream: true, tools: functions }), 84],
    [() => new OpenAI(sdkWith([role, { error: { message: failure.message } }])).chat.completions.create({ ...body, stream: true }), 0],
    [() => new Anthropic(sdkWith(message)).messages.create(body), 42],
    [() => new Anthropic(sdkWith(messageEvents())).messages.stream(body), 42],
    [() => new Anthropic(sdkWith({ ...message, content: [toolUse], stop_reason: 'tool_use' }, message)).beta.messages.toolRunner({ ...body, tools }), 84],
    [() => new Anthropic(sdkWith(messageEvents(toolUse, 'tool_use'), messageEvents())).beta.messages.toolRunner({ ...body, tools, stream: true }), 84],
    [() => new Anthropic(sdkWith([messageEvents()[0], { type: 'error', error: { message: failure.message } }])).messages.stream(body), 0],
  ]
  for (const [ask, tokens] of calls) assert.equal(await tokensOf(ask), tokens, String(ask))
})

test('an error before any output costs nothing', async () => {
  assert.equal(await tokensOf(() => Promise.reject(failure)), 0)
  assert.equal(await tokensOf(() => new Response('Bad Gateway', { status: 502 })), 0)
  assert.equal(await tokensOf(() => Object.assign(streamOf(Buffer.from('Bad Gateway')), { statusCode: 502 })), 0)
  assert.equal(await tokensOf(() => streamOf(Buffer.from('{"id": "c", '), failure)), 0)
  assert.equal(await tokensOf(() => streamOf(Buffer.from('{"choices": [{"text": "Hel'), failure)), 600)

  for (const [statusCode, first, tokens] of [[500, role, 0], [500, chunk, 110], [200, role, 100]] as const) {
    const [limiter, response] = [fake(), responseTo()]
    for await (const _ of await limitUsage(limiter, response, options, () => streamOf<object>(first, finish))) break
    Object.assign(response, { statusCode }).emit('close')
    assert.equal(await used(limiter), tokens, `the handler stops reading, and responds with ${statusCode}`)
  }
})

test('a client that leaves before the model is called costs no tokens', async () => {
  const [limiter, response] = [fake(), responseTo()]
  const answer = limitUsage(limiter, response, options, () => assert.fail('the model was called'))
  response.emit('close')
  await assert.rejects(answer, { name: 'AbortError' })
  assert.equal(await used(limiter), 0)
})

test('the usage is settled before the last bytes are passed on, and they are unchanged', async () => {
  for (const sent of [JSON.stringify(completion), eventsOf([...chunks, '[DONE]']), eventsOf(messageEvents())]) {
    const limiter = fake()
    const answer = await limitUsage(limiter, responseTo(), options, () => new Response(sent, { status: 201, headers: { a: 'b' } }))
    const { value } = await (answer.body as ReadableStream<Uint8Array>).getReader().read()
    assert.deepEqual([answer.status, answer.headers.get('a'), Buffer.from(value!).toString(), await used(limiter)], [201, 'b', sent, 42])
  }
})

test('a last event is passed on while the stream stays open, and later usage counts', async () => {
  const limiter = fake()
  const model = new EventEmitter()
  const stream = await limitUsage(limiter, responseTo(), options, async function* () {
    const resumed = once(model, 'resume')
    yield Buffer.from(eventsOf([...chunks, '[DONE]']))
    await resumed
    yield Buffer.from(eventsOf(messageEvents()))
  })
  for await (const _ of stream) model.emit('resume')
  assert.equal(await used(limiter), 84)
})

test("an application's generator is not advanced before its consumer has seen the event", async () => {
  let seen = ''
  const stream = await limitUsage(fake(), responseTo(), options, async function* () {
    yield* messageEvents()
    assert.equal(seen, 'message_stop')
  })
  for await (const event of stream) seen = event.type
})

test('canceling a body cancels that of the model, even during a read', async () => {
  let isCanceled = false
  const answer = await limitUsage(fake(), responseTo(), options, () => new Response(new ReadableStream({ cancel: () => void (isCanceled = true) })))
  const reader = answer.body!.getReader()
  const reading = reader.read()
  await reader.cancel()
  assert.deepEqual([(await reading).done, isCanceled], [true, true])
})

test('the calls of a tool loop add up, make room for each other and share one listener', async () => {
  const [limiter, response] = [fake(), responseTo()]
  const large = { key: 'key', body: requestOf(100, limit) }
  const signals: AbortSignal[] = []
  const call = <T>(answer: T) => limitUsage(limiter, response, large, signal => (signals.push(signal), answer))
  for (let turn = 0; turn < 4; turn++) {
    await call(completion)
    await Array.fromAsync(await call(streamOf(...chunks)))
    await assert.rejects(Array.fromAsync(await call(streamOf(failure))), failure)
    for await (const event of await call(streamOf(...messageEvents()))) if (event.type === 'message_stop') await call(message)
  }
  assert.equal(await used(limiter), 16 * 42)
  assert.equal(response.listenerCount('close'), 1)
  assert.ok(signals.every(signal => !signal.aborted && getEventListeners(signal, 'abort').length < 5))
  response.emit('close')
  assert.ok(signals.every(signal => signal.aborted))
  assert.equal(await used(limiter), 16 * 42)
})

test('a run keeps its slot until its answer is complete, its call fails or the response closes', async () => {
  const run = { ...options, run: true, cost: 0 }
  const hasSlot = (limiter: Sluice) => limiter.run('key', { cost: 0 }, () => true).catch(() => false)
  const leave = async (stream: AsyncIterable<unknown>) => {
    for await (const _ of stream) break
  }
  const handlers: [string, (call: <T>(ask: () => T) => ReturnType<typeof limitUsage<T>>) => Promise<unknown>, boolean][] = [
    ['a whole answer', call => call(() => completion), true],
    ['a stream that has ended', call => call(() => streamOf(...chunks)).then(stream => Array.fromAsync(stream)), true],
    ['a retry after a failure', call => call(() => Promise.reject(failure)).catch(() => call(() => completion)), true],
    ['an unread stream', call => call(() => streamOf(...chunks)), false],
    ['an unread body', call => call(() => new Response(JSON.stringify(completion))), false],
    ['a stream that was left', call => call(() => streamOf<object>(chunk, finish)).then(leave), false],
    ['a broken stream', call => assert.rejects(call(() => streamOf(chunk, failure)).then(stream => Array.fromAsync(stream)), failure), true],
    ['a failure', call => assert.rejects(call(() => Promise.reject(failure)), failure), true],
    ['a result of an unknown form', call => call(() => ({ job: 1 })), false],
    ['no result', call => call(() => undefined), false],
  ]
  for (const [name, handler, isFree] of handlers) {
    const [limiter, response] = [fake(limit, { limit: 1 }), responseTo()]
    await handler(ask => limitUsage(limiter, response, run, ask))
    assert.equal(await hasSlot(limiter), isFree, name)
    response.emit('close')
    assert.ok(await hasSlot(limiter), name)
  }
})

test('the signal of a run is aborted when its slot is lost', async () => {
  const limiter = fake()
  let signal: AbortSignal | undefined
  await limitUsage(limiter, responseTo(), { ...options, run: true }, given => ((signal = given), streamOf(...chunks)))
  await limiter.close()
  assert.match(String(signal?.reason), /the lease is lost/)
})
