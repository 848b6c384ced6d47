// Limits the in-flight calls of each key, so that a flood on one key cannot delay the calls of others. A call
//
//   - is sent at once if its key has room, and is rejected if the key's queue is full. Otherwise it waits, until
//   - it is the oldest, there is room, and it has enough time left for a response: it is sent.
//   - an equal call that was sent after it began is denied: it gets the same denial.
//   - no node has responded for its whole timeout: that is an outage, and the option `fail` applies. But a call that may
//     wait for a slow cluster is extended, and stays in the queue.
//   - it has used up the extended timeout although nodes respond: it is rejected, and never fails open.
import { extendedMs, type Deadline } from './deadline.js'
import { aborted, isUndecided, keyBusy, type Failure } from './errors.js'
import type { LagMonitor, Mark } from './lag.js'
import { afterReading } from './nodes.js'
import type { Wait } from './waiting.js'

/** Each key may have minInFlight calls in flight. Keys with more calls than that are busy, and split sharedInFlight evenly. */
const minInFlight = 4
const sharedInFlight = 128

/** How many calls of one key may wait. */
const maxWaiting = 10_000

/** A waiting call is not sent in its last moments: a node would count it, and the response would come too late. */
const lastMomentsMs = 100

type Result<T> = { answer: T; failure?: undefined } | { answer?: undefined; failure: Failure }

export interface Job<T> {
  deadline: Deadline
  wait?: Wait
  /** Makes the call. The promise is never rejected. */
  send(): Promise<Result<T>>
  /** Returns a text that is equal for calls that a node would deny alike. */
  signature(): string
  isDenial(answer: T): boolean
}

interface Waiter {
  job: Job<unknown>
  signature: string
  resolve(result: Result<unknown> | Promise<Result<unknown>>): void
}

interface Queue {
  key: string
  inFlight: number
  /** The oldest comes first. */
  waiting: Set<Waiter>
  timer?: NodeJS.Timeout
  /** When the timer fires: at the earliest deadline of a waiting call. */
  expiresAt: number
}

/** Stands in until a call has to wait, which is rare. */
const nobody = new Set<Waiter>()

export class KeyQueues {
  /** Only keys with calls that are in flight or waiting have a queue. */
  private readonly queues = new Map<string, Queue>()
  private readonly busy = new Set<Queue>()
  /** When a node last decided a call of any key. */
  private lastResponse: Mark = { at: -Infinity, lagMs: 0 }

  constructor(private readonly lag: LagMonitor) {}

  /** Sends a call when it is its turn, and returns its result. The promise is never rejected. */
  run<T>(key: string, job: Job<T>): Promise<Result<T>> {
    const queue = this.queues.get(key) ?? { key, inFlight: 0, waiting: nobody, expiresAt: Infinity }
    this.queues.set(key, queue)
    if (queue.inFlight >= minInFlight) this.busy.add(queue)
    // In an outage this overtakes calls that have too little time left, and so finds out when the nodes are back.
    if (this.hasRoom(queue)) return this.send(queue, job)
    if (queue.waiting.size >= maxWaiting) return Promise.resolve({ failure: keyBusy })
    return new Promise<Result<unknown>>(resolve => {
      const waiter: Waiter = { job, signature: job.signature(), resolve }
      if (queue.waiting === nobody) queue.waiting = new Set()
      queue.waiting.add(waiter)
      job.deadline.onAbort = () => {
        if (queue.waiting.delete(waiter)) resolve({ failure: aborted })
        this.advance(queue)
      }
      if (performance.now() + job.deadline.leftMs() < queue.expiresAt) this.advance(queue)
    }) as Promise<Result<T>> // an equal signature means an equal type
  }

  private hasRoom(queue: Queue): boolean {
    return queue.inFlight < Math.max(minInFlight, sharedInFlight / Math.max(1, this.busy.size))
  }

  private async send<T>(queue: Queue, job: Job<T>): Promise<Result<T>> {
    const sentAt = performance.now()
    queue.inFlight++
    const result = await job.send()
    queue.inFlight--
    if (!result.failure || !isUndecided(result.failure)) this.lastResponse = this.lag.mark()
    if (queue.waiting.size > 0 && result.answer && job.isDenial(result.answer)) share(queue, job.signature(), sentAt, result)
    if (queue.waiting !== nobody) this.advance(queue)
    else this.tidy(queue)
    return result
  }

  private async sendAfterWait(queue: Queue, job: Job<unknown>): Promise<Result<unknown>> {
    const result = await this.send(queue, job)
    return result.failure && isUndecided(result.failure) && isCrowdedOut(job.deadline) ? { failure: keyBusy } : result
  }

  /**
   * Sends or ends the oldest calls as far as possible, and sets the timer for the next.
   *
   * @param readAt responses that had arrived by then have been read, so a timeout that had ended by then is an outage
   */
  private advance(queue: Queue, readAt = -Infinity): void {
    clearTimeout(queue.timer)
    let nextMs = Infinity
    for (const waiter of queue.waiting) {
      const result = this.sendOrEnd(queue, waiter.job, readAt)
      if (result) {
        waiter.resolve(result)
        queue.waiting.delete(waiter)
        continue
      }
      nextMs = Math.min(nextMs, waiter.job.deadline.leftMs())
      if (!waiter.job.deadline.isExtended) break // the calls behind it have at least as much time
    }
    queue.expiresAt = performance.now() + nextMs
    if (nextMs < Infinity) queue.timer = setTimeout(() => void this.expire(queue), Math.max(0, Math.ceil(nextMs)))
    this.tidy(queue)
  }

  /** Returns the result of a waiting call, or undefined if it stays in the queue. */
  private sendOrEnd(queue: Queue, job: Job<unknown>, readAt: number): Result<unknown> | Promise<Result<unknown>> | undefined {
    const { deadline, wait } = job
    deadline.restart(this.lastResponse)
    if (deadline.leftMs() <= 0) wait?.extendInQueue()
    const leftMs = deadline.leftMs()
    if (isCrowdedOut(deadline) && (this.hasRoom(queue) || leftMs <= 0)) return { failure: keyBusy }
    if (performance.now() + leftMs <= readAt) return { failure: timeoutOf(deadline) }
    if (!this.hasRoom(queue) || leftMs < Math.min(deadline.timeoutMs / 2, lastMomentsMs)) return undefined
    deadline.onAbort = () => {}
    return this.sendAfterWait(queue, job)
  }

  private async expire(queue: Queue): Promise<void> {
    const readAt = performance.now()
    await afterReading()
    if (queue.waiting.size > 0) this.advance(queue, readAt)
  }

  private tidy(queue: Queue): void {
    const calls = queue.inFlight + queue.waiting.size
    if (calls <= minInFlight) this.busy.delete(queue)
    if (calls === 0 && this.queues.get(queue.key) === queue) this.queues.delete(queue.key)
  }
}

/** Gives a denial to the equal calls that were already waiting when the denied one was sent. */
function share(queue: Queue, signature: string, sentAt: number, denial: Result<unknown>): void {
  for (const waiter of queue.waiting) {
    if (waiter.job.deadline.begun > sentAt) return
    if (waiter.signature !== signature) continue
    queue.waiting.delete(waiter)
    waiter.resolve(denial)
  }
}

/** Reports whether a call has lost its time in the queue, and not to nodes that were silent for long enough to call it an outage. */
function isCrowdedOut(deadline: Deadline): boolean {
  return deadline.mostLeftMs() < lastMomentsMs && deadline.usedMs() < Math.min(deadline.timeoutMs, extendedMs / 2)
}

function timeoutOf(deadline: Deadline): Failure {
  return { grpc: 'DEADLINE_EXCEEDED', message: `no answer within ${deadline.describe()}`, info: '' }
}
