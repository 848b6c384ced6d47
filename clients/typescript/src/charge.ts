import type { Estimate } from './estimate.js'
import { fieldsOf } from './json.js'
import { maxCost } from './options.js'
import type { Reservation, ReserveOptions } from './reservation.js'
import type { Sluice } from './sluice.js'
import { bytesOf, CountedStream, countElement, type Ending } from './stream.js'
import { Tally } from './tokens.js'

/**
 * Counts the answer of one call of limitUsage, and settles its reservation once.
 *
 * It is settled as soon as the answer has ended, so that the reservation keeps out neither the
 * handler's next model call nor the client's next request. Settling also frees the slot of a run,
 * so a run whose answer was abandoned waits until the response closes: the model may still be working.
 */
export class Charge {
  /** Is called when the reservation is settled with a known number of tokens. */
  onSettle: ((tokens: number) => void) | undefined
  private readonly tally: Tally
  private stream: CountedStream<unknown> | undefined
  private ending: Ending | undefined
  private settled: Promise<void> | undefined

  constructor(
    private readonly limiter: Sluice,
    private readonly options: ReserveOptions,
    private readonly reservation: Reservation,
    request: Estimate,
  ) {
    this.tally = new Tally(request)
  }

  /** Calls the model, and returns its answer in a form that is counted as it is read. */
  async watch(ask: () => unknown): Promise<unknown> {
    try {
      const result = ask()
      if (isToolRunner(result)) {
        // Awaiting it would run all turns too, but show only the last.
        for await (const turn of result) countElement(turn, this.tally)
        const message = await result
        await this.end('complete')
        return message
      }
      return await this.watchAnswer(await result)
    } catch (error) {
      await this.end('failed')
      throw error
    }
  }

  private async watchAnswer(answer: unknown): Promise<unknown> {
    if (answer instanceof Response) {
      if (answer.ok && answer.body) return new Response(ReadableStream.from(this.count(bytesOf(answer.body))), answer)
      await this.end(answer.ok ? 'complete' : 'failed')
    } else if (Symbol.asyncIterator in Object(answer)) {
      if (Number(fieldsOf(answer).statusCode) >= 400) await this.end('failed') // a response of node:http
      return generatorOf(this.count(answer as AsyncIterable<unknown>))
    } else {
      this.tally.addResult(answer)
      await this.end(this.tally.isFinished ? 'complete' : 'abandoned') // an unknown form may stand for work that goes on
    }
    return answer
  }

  private count<T>(source: AsyncIterable<T>): CountedStream<T> {
    const stream = new CountedStream(source, this.tally, ending => this.end(ending))
    this.stream = stream
    return stream
  }

  private async end(ending: Ending): Promise<void> {
    this.ending ??= ending
    // An answer without output costs the prompt, unless the application goes on to respond with an error.
    if (this.maySettle && (this.ending === 'failed' || this.tally.hasOutcome)) await this.settle()
  }

  private get maySettle(): boolean {
    return this.ending !== undefined && !(this.options.run && this.ending === 'abandoned')
  }

  /** Settles before a later call for the same response reserves, if the answer has ended. */
  async makeRoom(): Promise<void> {
    await this.stream?.readAhead()
    if (this.maySettle) await this.settle()
  }

  /** Settles because the response has closed. `failed` says that the application has ended it with an error. */
  close(failed: boolean): void {
    void this.settle(failed)
  }

  private settle(failed = false): Promise<void> {
    return (this.settled ??= this.release(failed || this.ending === 'failed'))
  }

  private release(failed: boolean): Promise<void> {
    const { lease, amount } = this.reservation
    const { tokens, unknown, unknownTokens, reported } = this.tally.end(failed)
    const keeps = unknown > 0 && !reported
    if (keeps) this.limiter.log.warn(`sluice: run ${lease.runId}: the model's response has no token usage, so the estimate stays counted`)
    // Without a number, each key keeps what it has reserved.
    if (tokens > 0 || unknown !== 1) {
      const used = Math.min(Math.max(tokens + unknownTokens, keeps ? amount : 0), maxCost)
      lease.meters = { [this.options.meter]: used }
      this.onSettle?.(used)
    }
    return lease.release()
  }
}

/** Recognizes Anthropic's tool runner, which is both a promise of its last message and a stream of all turns. */
function isToolRunner(value: unknown): value is AsyncIterable<unknown> & PromiseLike<unknown> {
  return typeof fieldsOf(value).runUntilDone === 'function' && Symbol.asyncIterator in Object(value)
}

/** A generator queues concurrent reads, and ends after an error. */
async function* generatorOf<T>(stream: AsyncIterable<T>): AsyncIterable<T> {
  for await (const element of stream) yield element
}
