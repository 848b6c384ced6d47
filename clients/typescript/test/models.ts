// What the tests of limitUsage share.
import { EventEmitter } from 'node:events'
import { readFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { FakeSluice, type Sluice } from '@overten/sluice'

interface Cases {
  requests: { name: string; path: string; body: unknown; max_answer_reservation?: number; deferred?: boolean; prompt: number; answers: number }[]
  responses: { name: string; request?: object; json?: object; events?: unknown[]; raw?: string; broken?: boolean; tokens: number | null }[]
  reservations: { name: string; prompt: number; answers: number; limit: number; used: number; reserved: number; fitted: number; granted: boolean }[]
}

export const cases = JSON.parse(readFileSync('usage-cases.json', 'utf8').replace(/<(\d+)>/g, (_, n: string) => 'x'.repeat(Number(n)))) as Cases

export const limit = 100_000

export const text = 'ä'.repeat(20) // 10 tokens
export const usage = { prompt_tokens: 30, completion_tokens: 12, total_tokens: 42 }

export const role = { id: 'c', choices: [{ index: 0, delta: { role: 'assistant' } }] }
export const chunk = { id: 'c', choices: [{ index: 0, delta: { content: text } }] }
export const finish = { id: 'c', choices: [{ index: 0, delta: {}, finish_reason: 'stop' }] }

export function fake(tokens = limit, options: ConstructorParameters<typeof FakeSluice>[0] = {}): FakeSluice {
  return new FakeSluice({ meters: { tokens }, log: { info() {}, warn() {} }, ...options })
}

/** Returns a response that a test closes by emitting `close`. */
export function responseTo(url = '/', method = 'POST'): ServerResponse {
  return Object.assign(new EventEmitter(), { headersSent: true, statusCode: 200, req: { url, method } }) as ServerResponse
}

/** Returns a request with a prompt of so many tokens. */
export function requestOf(prompt: number, maxTokens: number) {
  return { model: 'm', max_tokens: maxTokens, messages: [{ role: 'user' as const, content: 'x'.repeat(4 * prompt) }] }
}

/** Returns the tokens that count for a key, including those that are reserved. */
export async function used(limiter: Sluice, key = 'key', tier?: string): Promise<number> {
  const decision = await limiter.check(key, { tier, cost: 0, meters: { tokens: 1_000_000_000 } })
  return decision.meters.tokens!.windows[0]!.used
}

/** Returns a list to which the limiter adds the tokens that it is asked to reserve, for each key of each call. */
export function recordAsks(limiter: Sluice): number[] {
  const asks: number[] = []
  const inner = limiter as unknown as { ask: (call: { runs?: { meters?: { tokens?: number } }[] }, signal?: AbortSignal) => unknown }
  const { ask } = inner
  inner.ask = (call, signal) => {
    asks.push(...(call.runs ?? []).flatMap(run => run.meters?.tokens ?? []))
    return ask(call, signal)
  }
  return asks
}

/** Returns the text of server-sent events. */
export function eventsOf(events: unknown[]): string {
  const nameOf = (event: unknown) => (event as { type?: string }).type?.replace(/.+/, 'event: $&\n') ?? ''
  return events.map(event => `${nameOf(event)}data: ${typeof event === 'string' ? event : JSON.stringify(event)}\n\n`).join('')
}

/** Yields the elements, and throws those that are errors. */
export async function* streamOf<T>(...elements: (T | Error)[]): AsyncGenerator<T> {
  for (const element of elements) {
    if (element instanceof Error) throw element
    yield element
  }
}
