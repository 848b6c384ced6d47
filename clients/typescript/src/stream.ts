// Passes a model's stream on unchanged, and counts it on the way.
import { isGeneratorObject } from 'node:util/types'
import { fieldsOf } from './json.js'
import { isBytes, type Tally } from './tokens.js'

/** How long a possible last element is held back, to see whether the stream ends after it. */
const readAheadMs = 100

/**
 * How an answer has ended:
 * - `complete`: the model has finished.
 * - `failed`: an error has interrupted it.
 * - `abandoned`: nothing more will be read, but the model may still be working.
 */
export type Ending = 'complete' | 'failed' | 'abandoned'

/**
 * A client may send its next request as soon as it has the last event, so the usage should be
 * settled before that event is passed on. But more usage or another model call may follow it.
 * Therefore such an element waits briefly for the next one, or for the end of the stream.
 */
export class CountedStream<T> implements AsyncIterableIterator<T> {
  private iterator: AsyncIterator<T> | undefined
  /** The read that is in flight, or whose result has not been passed on. */
  private reading: Promise<IteratorResult<T>> | undefined
  private ending: Promise<void> | undefined
  private atEnd = false

  /** @param onEnd is called once, and the end of the stream waits for it */
  constructor(
    private readonly source: AsyncIterable<T>,
    private readonly tally: Tally,
    private readonly onEnd: (ending: Ending) => Promise<void>,
  ) {}

  [Symbol.asyncIterator](): this {
    return this
  }

  async next(): Promise<IteratorResult<T>> {
    const result = await (this.reading ?? this.read())
    this.reading = undefined
    // The application's own generator may depend on what its consumer does with each event.
    if (!result.done && (isBytes(result.value) || !isGeneratorObject(this.source))) await this.readAhead()
    return result
  }

  async return(): Promise<IteratorResult<T>> {
    const closing = this.iterator?.return?.()
    // A generator returns only after its pending read, which may never end.
    if (this.reading) closing?.catch(() => undefined)
    await Promise.all([this.reading ? undefined : closing, this.end(this.tally.isFinished ? 'complete' : 'abandoned')])
    return { done: true, value: undefined }
  }

  /** If the latest element may be the last, waits briefly for the end of the stream, and then for `onEnd`. */
  async readAhead(): Promise<void> {
    if (!this.atEnd || this.ending) return
    const { promise: timeout, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, readAheadMs)
    await Promise.race([(this.reading ?? this.read()).catch(() => undefined), timeout]) // next() throws the error
    clearTimeout(timer)
    return this.ending
  }

  private read(): Promise<IteratorResult<T>> {
    return (this.reading = this.readAndCount())
  }

  private async readAndCount(): Promise<IteratorResult<T>> {
    let result: IteratorResult<T>
    try {
      this.iterator ??= this.source[Symbol.asyncIterator]()
      result = await this.iterator.next()
    } catch (error) {
      await this.end('failed')
      throw error
    }
    if (result.done) await this.end('complete')
    else this.atEnd = countElement(result.value, this.tally)
    return result
  }

  private end(ending: Ending): Promise<void> {
    return (this.ending ??= this.onEnd(ending))
  }
}

/** Counts an element of a stream, and reports whether it may be the last. */
export function countElement(element: unknown, tally: Tally): boolean {
  if (isMessageStream(element)) {
    element.on('streamEvent', event => tally.add(event))
    return false
  }
  tally.add(element)
  return tally.atEnd
}

/** What Anthropic's tool runner yields for each turn if it streams. */
interface MessageStream {
  on(name: 'streamEvent', listener: (event: unknown) => void): unknown
}

function isMessageStream(value: unknown): value is MessageStream {
  const { on, finalMessage } = fieldsOf(value)
  return typeof on === 'function' && typeof finalMessage === 'function'
}

/** Returns the bytes of a body. Unlike the body's own iterator, this one can be closed during a read. */
export function bytesOf(body: ReadableStream<Uint8Array>): AsyncIterable<Uint8Array> {
  const reader = body.getReader()
  const iterator: AsyncIterator<Uint8Array> = {
    next: () => reader.read() as Promise<IteratorResult<Uint8Array>>,
    return: () => reader.cancel().then(() => ({ done: true, value: undefined })),
  }
  return { [Symbol.asyncIterator]: () => iterator }
}
