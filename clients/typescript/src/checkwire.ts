// The messages of CheckStream. The common checks and decisions are written and read by hand, which takes a fifth of the time that
// proto-loader needs. Everything else is left to that.
import { allowance, type CheckRequest, type Decision, type Status } from './messages.js'
import { typeOf } from './wire.js'

export interface CheckResult {
  decision?: Decision | null
  error?: Status | null
}

const requestType = typeOf<CheckRequest>('sluice.v1.CheckRequest')
const resultType = typeOf<CheckResult>('sluice.v1.CheckResult')

const varint = 0
const delimited = 2
const tagOf = (field: number, type: number) => (field << 3) | type

/** More than the longest check that passes validation. */
const maxCheckBytes = 2048

let out = Buffer.allocUnsafeSlow(64 * maxCheckBytes)
let length = 0

/** Returns a CheckStreamRequest with `skip_lookup_wait`. */
export function encodeRequest(sequence: number, timeoutMs: number, checks: { request: CheckRequest; requestId: string }[]): Buffer {
  length = 0
  writeNumber(1, sequence)
  writeNumber(2, timeoutMs)
  for (const { request, requestId } of checks) {
    if (out.length - length < 2 * maxCheckBytes) out = Buffer.concat([out], 2 * out.length)
    const start = beginField(3)
    writeCheck(request, requestId)
    endField(start)
  }
  writeNumber(4, 1)
  return Buffer.from(out.subarray(0, length))
}

function writeCheck(request: CheckRequest, requestId: string): void {
  if (request.meters) {
    length += requestType.serialize({ ...request, requestId }).copy(out, length)
    return
  }
  writeText(1, request.key)
  writeText(2, request.tier)
  if (request.cost !== undefined) writeNumber(3, request.cost)
  if (request.explain) writeNumber(4, 1)
  writeText(5, requestId)
  writeText(9, request.idempotencyKey)
  writeText(11, request.scope)
}

/** Writes a number below 2^31. */
function writeNumber(field: number, value: number): void {
  out[length++] = tagOf(field, varint)
  for (; value > 0x7f; value >>>= 7) out[length++] = value | 0x80
  out[length++] = value
}

function writeText(field: number, text = ''): void {
  if (text === '') return
  const start = beginField(field)
  let i = 0
  for (let code; i < text.length && (code = text.charCodeAt(i)) < 0x80; i++) out[start + i] = code
  length += i === text.length ? i : out.write(text, start) // the loop is faster for ASCII
  endField(start)
}

/** Leaves one byte for the length of a field, and returns where its content starts. */
function beginField(field: number): number {
  out[length] = tagOf(field, delimited)
  return (length += 2)
}

/** Fills in the length of a field, which is below 16 KiB. */
function endField(start: number): void {
  const size = length - start
  out[start - 1] = size > 0x7f ? size | 0x80 : size
  if (size <= 0x7f) return
  out.copyWithin(start + 1, start, length++)
  out[start] = size >>> 7
}

/** Reads a CheckStreamResponse. One that is malformed has no results, or throws. */
export function decodeResponse(bytes: Buffer): { sequence: number; results: CheckResult[] } {
  const reader = new Reader(bytes)
  const results: CheckResult[] = []
  let sequence = 0
  while (reader.at < bytes.length) {
    const tag = reader.number()
    if (tag === tagOf(1, varint)) sequence = reader.number()
    else if (tag === tagOf(2, delimited)) results.push(readResult(reader))
    else reader.skip(tag)
  }
  return { sequence, results }
}

function readResult(reader: Reader): CheckResult {
  const size = reader.number()
  const start = reader.at
  const decision = readAllowance(reader, start + size)
  reader.at = start + size
  return decision ? { decision } : resultType.deserialize(reader.bytes.subarray(start, start + size))
}

const exactnesses = ['EXACTNESS_UNSPECIFIED', 'EXACTNESS_EXACT', 'EXACTNESS_RECOVERING', 'EXACTNESS_DEGRADED']

/** Reads a CheckResult that allows a request and has nothing but numbers. Returns undefined for any other. */
function readAllowance(reader: Reader, end: number): Decision | undefined {
  if (reader.number() !== tagOf(1, delimited) || reader.number() !== end - reader.at) return undefined
  const d = allowance(0, 0, 0, exactnesses[0]!)
  d.allowed = false
  while (reader.at < end) {
    const tag = reader.number()
    const value = (tag & 7) === varint ? reader.number() : 0
    if (tag === tagOf(1, varint)) d.allowed = value !== 0
    else if (tag === tagOf(2, varint)) d.limit = value
    else if (tag === tagOf(3, varint)) d.remaining = value
    else if (tag === tagOf(4, varint)) d.resetUnix = value
    else if (tag === tagOf(5, varint)) d.resetAfterMs = value
    else if (tag === tagOf(8, varint)) d.exactness = exactnesses[value] ?? value
    else if (tag === tagOf(12, varint)) d.calendarReset = value !== 0
    else if (tag === tagOf(18, varint)) d.partition = value
    else if (tag === tagOf(22, varint)) d.resetOffset = (value >>> 1) ^ -(value & 1)
    else return undefined
  }
  return d.allowed ? d : undefined
}

class Reader {
  at = 0

  constructor(readonly bytes: Buffer) {}

  /** Reads a varint, which is exact up to 2^53. */
  number(): number {
    let value = 0
    for (let factor = 1; ; factor *= 0x80) {
      const byte = this.bytes[this.at++] ?? 0
      value += (byte & 0x7f) * factor
      if (byte < 0x80) return value
    }
  }

  /** Skips the value of a field that a later version has added. */
  skip(tag: number): void {
    const type = tag & 7
    const size = type === delimited ? this.number() : type === 1 ? 8 : type === 5 ? 4 : 0
    if (type === varint) this.number()
    this.at += size
  }
}
