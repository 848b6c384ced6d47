// Sends the checks for one node on a stream. Those of one turn of the event loop share messages, which cost this thread and the
// node far more than the checks in them.
//
// A message is as slow as its slowest check, so its checks have the same group: the same leader, or else the same key. The node
// doesn't wait for key lookups. Timeouts and retries are left to the call of each check.
import { status, type ClientDuplexStream, type StatusObject } from '@grpc/grpc-js'
import { decodeResponse, encodeRequest, type CheckResult } from './checkwire.js'
import { isUndecided, type Failure } from './errors.js'
import type { CheckRequest, Methods } from './messages.js'
import { failureOf, failureOfStatus, incomplete } from './wire.js'

/** A message has one timeout, so those of its checks may differ by this much at most. */
const maxSpreadMs = 5
const maxChecks = 1000

/** A proxy leaves a stream with one node, and a stream keeps its first token. So streams are replaced from time to time. */
const maxAgeMs = 10_000

/** By default, nginx ends a stream after 1 MiB. */
const maxBytes = 512 * 1024

export type Done = (failure: Failure | undefined, response?: Methods['Check'][1]) => void

/** One try of a check. */
export class StreamedCheck {
  message: Message | undefined
  /** Cancels the try after it has moved to a call of its own. */
  cancelAlone: (() => void) | undefined

  constructor(
    readonly request: CheckRequest,
    readonly requestId: string,
    /** How long the node has. The wait for the message to be sent is lag of this thread, and doesn't count. */
    readonly timeoutMs: number,
    /** Undefined once it is answered or canceled. */
    public done: Done | undefined,
  ) {}

  cancel(): void {
    this.cancelAlone?.()
    if (!this.done) return
    this.done = undefined
    if (this.message && --this.message.open === 0) this.message.stream.abandon(this.message)
  }
}

interface Message {
  stream: Stream
  sequence: number
  checks: StreamedCheck[]
  /** How many of them are not canceled. */
  open: number
}

type Wire = ClientDuplexStream<Buffer, Buffer>

/** What the streams need from their node. */
export interface Link {
  open(): Wire
  /** Makes a check by a call of its own, and returns a function that cancels it. */
  sendAlone(check: StreamedCheck, done: Done): () => void
}

export class CheckStreams {
  /** False if the node, or a proxy in front of it, doesn't take streams on this connection. */
  isSupported = true
  private stream: Stream | undefined
  private readonly groups = new Map<string | number, StreamedCheck[]>()
  private unsent: StreamedCheck[][] = []

  constructor(private readonly link: Link) {}

  add(check: StreamedCheck, group: string | number): void {
    const checks = this.groups.get(group)
    if (checks && checks.length < maxChecks && Math.abs(check.timeoutMs - checks[0]!.timeoutMs) <= maxSpreadMs) {
      checks.push(check)
      return
    }
    const first = [check]
    this.groups.set(group, first)
    if (this.unsent.push(first) > 1) return
    // While the node is busy with earlier messages, it costs little to wait for the rest of this turn's checks.
    if (this.stream?.isBusy) setImmediate(this.flush)
    else void Promise.resolve().then(this.flush)
  }

  /** Has further checks use a new stream, as the connection has changed. */
  reset(): void {
    this.stream?.retire()
    this.isSupported = true
  }

  private readonly flush = (): void => {
    const { unsent } = this
    this.unsent = []
    this.groups.clear()
    if (this.stream && performance.now() - this.stream.openedAt > maxAgeMs) this.stream.retire()
    for (const all of unsent) {
      const checks = all.filter(check => check.done)
      if (checks.length > 0) this.send(checks)
    }
  }

  private send(checks: StreamedCheck[]): void {
    try {
      if (!this.stream || this.stream.isRetired) this.stream = new Stream(this.link.open(), this.onEnd)
    } catch (error) { // the node was closed in this turn
      return checks.forEach(check => end(check, { grpc: 'UNAVAILABLE', message: String(error), info: '' }))
    }
    this.stream.send(checks)
  }

  private readonly onEnd = (checks: StreamedCheck[], { code, details, metadata }: StatusObject): void => {
    const failure = code === status.OK ? ended : failureOf({ code, details, metadata })
    if (code === status.UNIMPLEMENTED) this.isSupported = false
    for (const check of checks) {
      const { done } = check
      if (!done || isUndecided(failure)) {
        end(check, failure)
        continue
      }
      // The stream may have an outdated token, or another check may be to blame.
      check.done = undefined
      check.cancelAlone = this.link.sendAlone(check, done)
    }
  }
}

const ended: Failure = { grpc: 'UNAVAILABLE', message: 'the node ended the stream', info: '' }

class Stream {
  readonly openedAt = performance.now()
  /** It takes no further messages, and ends when none is left. */
  isRetired = false
  private readonly messages = new Map<number, Message>()
  private sequence = 0
  private bytes = 0
  private hasAbandoned = false

  constructor(
    private readonly wire: Wire,
    onEnd: (checks: StreamedCheck[], status: StatusObject) => void,
  ) {
    wire.on('data', (bytes: Buffer) => this.receive(bytes))
    wire.on('error', () => {}) // a status follows
    wire.on('status', (status: StatusObject) => {
      this.isRetired = true
      setImmediate(() => onEnd(this.takeAll(), status)) // responses that came before it may not have been emitted yet
    })
  }

  get isBusy(): boolean {
    return this.messages.size > 0
  }

  send(checks: StreamedCheck[]): void {
    const message: Message = { stream: this, sequence: ++this.sequence, checks, open: checks.length }
    for (const check of checks) check.message = message
    this.messages.set(message.sequence, message)
    const bytes = encodeRequest(message.sequence, Math.max(1, Math.ceil(checks[0]!.timeoutMs)), checks)
    this.wire.write(bytes)
    if ((this.bytes += bytes.length) > maxBytes) this.retire()
  }

  retire(): void {
    this.isRetired = true
    this.endIfIdle()
  }

  /** Forgets a message that nobody waits for. Behind a proxy, the next stream may get a faster node. */
  abandon(message: Message): void {
    this.hasAbandoned = true
    if (this.messages.delete(message.sequence)) this.retire()
  }

  private endIfIdle(): void {
    if (!this.isRetired || this.messages.size > 0 || this.wire.writableEnded) return
    if (this.hasAbandoned) this.wire.cancel()
    else this.wire.end()
  }

  private takeAll(): StreamedCheck[] {
    const checks = [...this.messages.values()].flatMap(message => message.checks)
    this.messages.clear()
    return checks
  }

  private receive(bytes: Buffer): void {
    const { sequence, results } = decodeResponse(bytes)
    const message = this.messages.get(sequence)
    if (!message) return
    this.messages.delete(sequence)
    deliver(message.checks, results)
    this.endIfIdle()
  }
}

function deliver(checks: StreamedCheck[], results: CheckResult[]): void {
  let rejection: Failure | undefined // an overloaded node sends the details only for the first few checks
  checks.forEach((check, i) => {
    const { decision, error } = results.length === checks.length ? results[i]! : {}
    if (decision) return end(check, undefined, { decision, skippedLookup: true })
    if (!error) return end(check, incomplete('Check'))
    const failure = failureOfStatus({ ...error, message: error.message.replace(/^\/checks\/\d+/, '') })
    if (failure.isRejection) rejection = failure
    end(check, rejection && !error.message && failure.grpc === rejection.grpc ? rejection : failure)
  })
}

function end(check: StreamedCheck, failure: Failure | undefined, response?: Methods['Check'][1]): void {
  const { done } = check
  check.done = undefined
  done?.(failure, response)
}
