// Limits each customer's requests and tokens before a model. The key's tier has `meters: {tokens: [{limit: 100000, per: 1m}]}`.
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
  try {
    const answer = await limitUsage(limiter, response, { key: keyOf(request), body }, signal => openai.chat.completions.create(body, { signal }))
    if ('choices' in answer) return void response.json(answer)
    response.type('text/event-stream')
    for await (const chunk of answer) {
      if (chunk.choices.length > 0 || wantsUsage) response.write(`data: ${JSON.stringify(chunk)}\n\n`)
    }
    response.end('data: [DONE]\n\n')
  } catch (error) {
    if (!(error instanceof APIError) || response.headersSent) throw error
    const { status, error: details } = error as APIError
    response.status(status ?? 502).json({ error: details })
  }
})
app.use(limitErrors)

app.listen(Number(process.env.PORT ?? 8080), '127.0.0.1')
