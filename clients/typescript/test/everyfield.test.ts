// No field of a decision gets lost. A Go test of package peer writes the file, and makes sure that it has them all.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { typeOf } from './played.ts'
import { load, make } from './virtual.ts'

type Fields = Record<string, unknown>

const decisions = JSON.parse(readFileSync('every-field.json', 'utf8')) as Record<string, Fields>
const { decodeResponse } = load<{ decodeResponse: (bytes: Buffer) => { results: { decision: object }[] } }>('checkwire')
const { packResult, unpackResults } = load<{
  packResult: (list: unknown[], number: number, result: object) => boolean
  unpackResults: (list: unknown[], each: (number: number, result: { answer: { decisions: object[] } }) => void) => void
}>('packing')
const responseType = typeOf<{ results: { decision: object }[] }>('sluice.v1.CheckStreamResponse')

/** The client routes calls by the first. Nodes send the others only to sluice gateway. */
const notForCallers = ['partition', 'maxBody', 'tierMeters', 'notACustomer']

/** Yields the path of each field, while that field is removed from value. */
function* withoutEachField(value: Fields, path = ''): Generator<string> {
  for (const [name, part] of Object.entries(value)) {
    if (notForCallers.includes(name)) continue
    if (typeof part === 'object') {
      yield* withoutEachField(part as Fields, `${path}/${name}`)
    } else {
      value[name] = undefined
      yield `${path}/${name}`
      value[name] = part
    }
  }
}

/** Returns what the caller gets from a stream by way of the worker thread, which must be what a unary call gives. */
function read(decision: Fields): object {
  const bytes = responseType.serialize({ results: [{ decision }] })
  let received = decodeResponse(bytes).results[0]!.decision
  const list: unknown[] = []
  packResult(list, 0, { answer: { decisions: [received] } })
  unpackResults(list, (_, { answer }) => (received = answer.decisions[0]!))
  const streamed = make<object>('decision', 'Decision', received)
  assert.deepEqual(streamed, make('decision', 'Decision', responseType.deserialize(bytes).results[0]!.decision))
  return streamed
}

for (const [name, fields] of Object.entries(decisions)) {
  test(`every field of ${name} reaches the caller`, () => {
    const whole = read(fields)
    const lost: string[] = []
    for (const path of withoutEachField(fields)) {
      if (isDeepStrictEqual(read(fields), whole)) lost.push(path)
    }
    assert.deepEqual(lost, [])
  })
}
