// Adds up the tokens of the model calls in what a handler receives: whole answers and streams, as
// objects or as bytes.
import { BodyParser } from './body.js'
import { tokensOf, type Estimate } from './estimate.js'
import { eventOf, formOf, type ModelEvent } from './event.js'
import { fieldsOf, parse } from './json.js'
import { ModelCall } from './modelcall.js'

export interface Used {
  tokens: number
  /** How many answers had no usage, and an estimate of their tokens, which `tokens` leaves out. */
  unknown: number
  unknownTokens: number
  /** Whether the server has reported usage for any call. */
  reported: boolean
}

/** Finds output in the beginning of a JSON answer. */
const outputPattern = /"(content|text|reasoning|reasoning_content|thinking|arguments)"\s*:\s*"[^"]/

export class Tally {
  /** Whether the latest input may be the last: a JSON document, or the event that ends a model call. */
  atEnd = false
  /** Whether the latest model call is known to have finished. */
  isFinished = false

  private readonly used: Used = { tokens: 0, unknown: 0, unknownTokens: 0, reported: false }
  /** How many model calls are in `used`. */
  private calls = 0
  /** The streamed call that is not in `used` yet. */
  private current: ModelCall | undefined
  private readonly parser = new BodyParser({
    document: text => this.addDocument(parse(text)),
    event: (data, isError) => {
      const event = eventOf(parse(data))
      this.addEvent({ ...event, isError: event.isError || isError, isLast: event.isLast || data === '[DONE]' })
    },
  })

  constructor(private readonly request: Estimate) {}

  /** Whether there has been an answer, some output or an error. */
  get hasOutcome(): boolean {
    return this.calls > 0 || (this.current !== undefined && (this.current.hasOutput || this.current.failed))
  }

  /** Takes all that a handler has received, if that is not a stream. */
  addResult(value: unknown): void {
    if (isBytes(value)) this.add(value)
    else this.addAnswers(value)
  }

  /** Takes the next element of a stream: bytes, an event or a whole answer. */
  add(value: unknown): void {
    if (isBytes(value)) {
      this.parser.write(value)
    } else if (formOf(value, this.request.stream) === 'answer' && !(this.current?.awaitsUsage && isBareUsage(value))) {
      this.addAnswer(value)
      this.atEnd = false // a tool runner must not be advanced before its caller has seen the answer
    } else {
      this.addEvent(eventOf(value))
    }
  }

  /** Documents of an unknown form are lines of one stream, except that the first stands for the answer. */
  private addDocument(value: unknown): void {
    const form = formOf(value, this.request.stream)
    const isFirst = this.calls === 0 && !this.current
    if (form === 'answer' || Array.isArray(value) || (form === undefined && isFirst)) this.addAnswers(value)
    else this.addEvent(eventOf(value))
  }

  /** Takes an answer, or an array of answers as llama.cpp sends for several choices. */
  private addAnswers(value: unknown): void {
    const answers = Array.isArray(value) ? value.filter(element => formOf(element, false) === 'answer') : []
    for (const answer of answers.length > 0 ? answers : [value]) this.addAnswer(answer)
    this.atEnd = true
  }

  private addAnswer(value: unknown): void {
    const call = new ModelCall(this.request, false)
    const event = eventOf(value)
    call.add(event)
    const tokens = call.tokens()
    this.used.reported ||= call.hasReport
    if (call.id !== '' && call.id === this.current?.id) {
      // The SDKs' helpers repeat a stream as its final message.
      this.count(Math.max(tokens ?? 0, this.current.tokens() ?? 0))
      this.current = undefined
    } else {
      this.endStream()
      this.count(tokens, event.textBytes)
    }
    this.isFinished = tokens !== undefined || formOf(value, false) === 'answer' || Array.isArray(fieldsOf(value).choices)
  }

  private addEvent(event: ModelEvent): void {
    if (this.current?.precedes(event)) this.endStream()
    const call = (this.current ??= new ModelCall(this.request, true))
    call.add(event)
    this.used.reported ||= call.hasReport
    this.isFinished = call.isFinished
    this.atEnd = call.isFinished && (event.isLast || !event.report.isEmpty)
  }

  private endStream(): void {
    const call = this.current
    this.current = undefined
    // Events without usage or output after another call are not a call of their own.
    if (call && (this.calls === 0 || call.hasReport || call.hasOutput)) this.count(call.tokens())
  }

  private count(tokens: number | undefined, textBytes = 0): void {
    this.calls++
    this.used.tokens += tokens ?? 0
    if (tokens !== undefined) return
    this.used.unknown++
    this.used.unknownTokens += this.request.prompt + tokensOf(textBytes)
  }

  /** Returns what was used. Call it once. If the latest model call has `failed` before any output, it costs nothing. */
  end(failed: boolean): Used {
    const unfinished = this.parser.end()
    if (this.current) this.current.failed ||= failed
    this.endStream()
    if (unfinished !== '') {
      if (!failed || outputPattern.test(unfinished)) this.count(undefined)
    } else if (this.calls === 0 && !failed) {
      // Bytes that could not be read, such as compressed ones, say nothing about the tokens.
      this.count(this.parser.isUnreadable ? undefined : this.request.prompt)
    }
    return this.used
  }
}

/** Reports whether a value has a usage, and nothing that says whether it is an answer or an event. */
function isBareUsage(value: unknown): boolean {
  const { object, type, choices } = fieldsOf(value)
  return object === undefined && type === undefined && choices === undefined
}

export function isBytes(value: unknown): value is Uint8Array | string {
  return value instanceof Uint8Array || typeof value === 'string'
}
