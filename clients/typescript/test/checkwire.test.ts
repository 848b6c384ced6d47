// The handwritten encodings against those of proto-loader, and the rules of a stream's messages.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { typeOf } from './played.ts'
import { load, make } from './virtual.ts'

const { encodeRequest, decodeResponse } = load<{
  encodeRequest: (sequence: number, timeoutMs: number, checks: object[]) => Buffer
  decodeResponse: (bytes: Buffer) => { sequence: number; results: { decision?: object }[] }
}>('checkwire')
const { packResult, unpackResults } = load<{
  packResult: (list: unknown[], number: number, result: object) => boolean
  unpackResults: (list: unknown[], each: (number: number, result: { answer: { decisions: object[] } }) => void) => void
}>('packing')
const requestType = typeOf<{ timeoutMs: number; checks: { key: string }[] }>('sluice.v1.CheckStreamRequest')
const responseType = typeOf<{ results: { decision?: object }[] }>('sluice.v1.CheckStreamResponse')

let seed = 1
function pick<T>(...values: T[]): T {
  seed = (seed * 48_271) % 2_147_483_647
  return values[seed % values.length]!
}

const text = (most: number) => pick('a', 'é', '€', '😀', 'a€').repeat(pick(1, 2, 31, 32, 63, 64) % (most / 4 + 1))
const number = () => pick(0, 1, 127, 128, 16_383, 16_384, 1_000_000_000)

test('requests mean the same as those of proto-loader', () => {
  for (const size of [0, 1, 2, 50, 1000]) {
    const requests = Array.from({ length: size }, () => ({
      key: pick(text(256), 'k'.repeat(pick(125, 126, 127, 128, 256))),
      tier: text(256),
      cost: pick(number(), undefined),
      explain: pick(true, false),
      meters: pick(undefined, undefined, { tokens: number() }),
      idempotencyKey: pick(undefined, 'f'.repeat(24)),
      requestId: pick('', 'i'.repeat(128)),
    }))
    const [sequence, timeoutMs] = [number(), number()]
    const bytes = encodeRequest(sequence, timeoutMs, requests.map(request => ({ request, requestId: request.requestId })))
    assert.deepEqual(requestType.deserialize(bytes), requestType.deserialize(requestType.serialize({ sequence, timeoutMs, checks: requests, skipLookupWait: true })))
  }
})

test('decisions reach the caller as if proto-loader had read them', () => {
  const details = [{ windows: [{ limit: 5 }] }, { meters: { tokens: { limit: 7 } } }, { wouldDeny: { reason: 1 } }, { shadow: true }, { allowed: false, reason: 1, retryAfterMs: 9 }]
  const results = Array.from({ length: 2000 }, () => {
    const numbers = { limit: number(), remaining: number(), resetAfterMs: pick(number(), 2 ** 32 - 2), resetUnix: pick(1_800_000_000, 2 ** 33), partition: pick(undefined, 0, 1020) }
    return pick<object>({ error: { code: 14 } }, {}, ...[{}, {}, {}, ...details].map(more => ({ decision: { allowed: true, ...numbers, exactness: pick(0, 1, 2, 3, 9), calendarReset: pick(true, false), ...more } })))
  })
  const unknownField = Buffer.from([(15 << 3) | 2, 2, 8, 9])
  const bytes = Buffer.concat([responseType.serialize({ sequence: 300, results }), unknownField])
  const { sequence, results: read } = decodeResponse(bytes)
  assert.deepEqual([sequence, read.length], [300, results.length])
  let packed = 0
  responseType.deserialize(bytes).results.forEach((wanted, i) => {
    const { decision } = read[i]!
    if (!wanted.decision) return assert.deepEqual(read[i], wanted)
    assert.equal((decision as { partition?: number }).partition, (wanted.decision as { partition?: number }).partition)
    const list: unknown[] = []
    let received = decision
    if (packResult(list, i, { answer: { decisions: [decision] } })) packed++
    unpackResults(list, (_, { answer }) => (received = answer.decisions[0]))
    assert.deepEqual(make('decision', 'Decision', received), make('decision', 'Decision', wanted.decision))
  })
  assert.ok(packed > 500 && packed < 1000)
})

test('checks share a message only if their group and their timeout are alike, and they are still wanted', async () => {
  const written: Buffer[] = []
  const wire = Object.assign(new EventEmitter(), { write: (bytes: Buffer) => written.push(bytes) })
  const streams = make<{ add(check: object, group: number): void }>('checkstream', 'CheckStreams', { open: () => wire })
  for (const [key, group, ms] of [['a', 1, 60_000], ['b', 2, 60_000], ['c', 1, 60_005], ['canceled', 1, 60_000], ['d', 1, 120_000]] as const) {
    const check = make<{ cancel(): void }>('checkstream', 'StreamedCheck', { key, tier: '' }, '', ms, () => {})
    streams.add(check, group)
    if (key === 'canceled') check.cancel()
  }
  await nextTurn()
  const messages = written.map(bytes => requestType.deserialize(bytes))
  assert.deepEqual(messages.map(({ checks }) => checks.map(check => check.key)), [['a', 'c'], ['b'], ['d']])
  assert.deepEqual(messages.map(({ timeoutMs }) => timeoutMs), [60_000, 60_000, 120_000])
})
