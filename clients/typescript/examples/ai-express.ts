// Limits each customer's requests and tokens in front of a model.
// The key's tier has `concurrent: 10` and `meters: {tokens: [{limit: 100000, per: 1m}]}`.
import express from 'express'
import OpenAI, { APIError } from 'openai'
import { bearer, limitErrors, limitUsage, Sluice } from '@overten/sluice'

const limiter = new Sluice(process.env.SLUICE ?? '127.0.0.1:7070')
const openai = new OpenAI({ maxRetries: 0 }) // reads OPENAI_BASE_URL and OPENAI_API_KEY
const keyOf = bearer('sk_live_')
const app = express()

app.post('/v1/chat/completions', express.json({ limit: '10mb' }), async (request, response) => {
  const body = { ...request.body } as OpenAI.ChatCompletionCreateParams
  const wantsUsage = body.stream_options?.include_usage
  if (body.stream) body.stream_options = { ...body.stream_options, include_usage: true }
  const send = (data: unknown) => response.write(`data: ${JSON.stringify(data)}\n\n`)
  try {
    const answer = await limitUsage(limiter, response, { key: keyOf(request), body, run: true }, signal => openai.chat.completions.create(body, { signal }))
    if (!(Symbol.asyncIterator in answer)) return void response.json(answer)
    response.type('text/event-stream').flushHeaders()
    for await (const chunk of wantsUsage ? answer : withoutUsage(answer)) send(chunk)
    response.end('data: [DONE]\n\n')
  } catch (error) {
    if (!(error instanceof APIError)) throw error
    const { status, error: details } = error as APIError
    if (!response.headersSent) return void response.status(status ?? 502).json({ error: details })
    send({ error: details })
    response.end()
  }
})
app.use(limitErrors)

app.listen(Number(process.env.PORT ?? 8080), '127.0.0.1')

type Chunk = OpenAI.ChatCompletionChunk & { timings?: unknown }

/** Undoes include_usage. That option also moves llama.cpp's timings from the finishing chunk to the usage chunk. */
async function* withoutUsage(chunks: AsyncIterable<Chunk>): AsyncIterable<Chunk> {
  let finish: Chunk | undefined
  try {
    for await (const chunk of chunks) {
      if (chunk.usage && chunk.choices.length === 0) {
        if (finish) finish.timings ??= chunk.timings
        continue
      }
      if (chunk.usage === null) delete chunk.usage
      if (finish) yield finish
      finish = chunk.choices.some(choice => choice.finish_reason) ? chunk : undefined
      if (!finish) yield chunk
    }
  } finally {
    if (finish) yield finish
  }
}
