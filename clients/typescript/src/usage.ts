// Reserves the tokens of a call of a model, and settles what its answer says.
import type { ServerResponse } from 'node:http'
import { Decision } from './decision.js'
import { LimitReached } from './errors.js'
import { isKey, setHeaders } from './http.js'
import type { Lease } from './lease.js'
import { checkLimiter, checkMeters, maxCost, type RunOptions } from './options.js'
import type { Sluice } from './sluice.js'
import { estimateOf, Tally } from './tokens.js'

export interface UsageOptions extends Omit<RunOptions, 'signal'> {
  /** Whom the call counts for. Without a key the answer is 401. */
  key: string | undefined
  /** What is sent to the model, in the form of OpenAI's or Anthropic's API. The estimate is made from it. */
  body: unknown
  /** The meter that counts the tokens. Default: `tokens`. */
  meter?: string
  /** The call also holds one of the key's slots. */
  run?: boolean
}

/** An answer of a model as {@link limitUsage} returns it. Of an SDK's stream only the events remain. */
export type Counted<T> = T extends AsyncIterable<infer Event> ? AsyncIterable<Event> : T

/**
 * Reserves an estimate of the tokens, sets the headers of `response`, and calls the model by `ask`. It returns what `ask` does: an
 * object or a stream of OpenAI's or Anthropic's SDK, or a Response of fetch. When `response` has ended, or its client has left,
 * the signal is aborted and the usage is settled. Throws {@link LimitReached}, which {@link limitErrors} answers.
 */
export async function limitUsage<T>(
  limiter: Sluice,
  response: ServerResponse,
  options: UsageOptions,
  ask: (signal: AbortSignal) => T | PromiseLike<T>,
): Promise<Counted<T>> {
  checkLimiter(limiter)
  const { meter = 'tokens' } = options
  const { prompt, answers } = estimateOf(options.body)
  const closed = new AbortController()
  response.once('close', () => closed.abort())
  if (response.destroyed) closed.abort()
  const lease = await reserve(limiter, { ...options, signal: closed.signal }, meter, Math.min(prompt + answers, maxCost))

  const tally = new Tally()
  let hasFailed = false
  const fail = () => void (hasFailed = !tally.hasBegun) // the model's server has refused, or was not reached
  closed.signal.addEventListener('abort', () => {
    const used = hasFailed ? 0 : tally.end(prompt)
    if (used === undefined) limiter.log.warn(`sluice: run ${lease.runId}: the model's answer has no usage, so the estimate stays counted`)
    else lease.meters = { [meter]: Math.min(used, maxCost) }
    void lease.release()
  })
  try {
    if (!response.headersSent) setHeaders(response, { headers: lease.decision!.headers })
    return watch(await ask(options.run ? lease.signal : closed.signal), tally, fail) as Counted<T>
  } catch (error) {
    fail()
    throw error
  }
}

/** Reserves the estimate. If the meter denies that, half of its smallest window must do: a busy key would never have room for more. */
async function reserve(limiter: Sluice, options: UsageOptions & RunOptions, meter: string, estimate: number): Promise<Lease> {
  const { key } = options
  if (!isKey(key)) throw new LimitReached(new Decision({ reason: 'REASON_KEY_UNKNOWN' }))
  const take = (units: number) => limiter.take(key, { ...options, meters: { ...checkMeters('meters', options.meters), [meter]: units } }, !options.run)
  try {
    return await take(estimate)
  } catch (error) {
    if (!(error instanceof LimitReached) || error.decision.deniedBy !== meter) throw error
    const half = Math.ceil(Math.min(...error.decision.meters[meter]!.windows.map(w => w.limit)) / 2)
    if (estimate <= half) throw error
    return take(half)
  }
}

/** Returns an answer that is counted as it is read. */
function watch(answer: unknown, tally: Tally, fail: () => void): unknown {
  if (answer instanceof Response) {
    if (!answer.ok) fail()
    const counter = new TransformStream<Uint8Array, Uint8Array>({
      transform(bytes, next) {
        tally.addBytes(bytes)
        next.enqueue(bytes)
      },
    })
    return new Response(answer.body?.pipeThrough(counter), answer)
  }
  if (Symbol.asyncIterator in Object(answer)) return watchStream(answer as AsyncIterable<unknown>, tally, fail)
  tally.isDocument = true
  tally.addObject(answer)
  return answer
}

async function* watchStream(stream: AsyncIterable<unknown>, tally: Tally, fail: () => void): AsyncIterable<unknown> {
  try {
    for await (const event of stream) {
      if (event instanceof Uint8Array) tally.addBytes(event)
      else tally.addObject(event)
      yield event
    }
  } catch (error) {
    fail()
    throw error
  }
}
