// Sends checks that leave a key's queue together as one call. A call costs this thread far more than a check in a batch does,
// so without batches a busy key that is within its limit could run out of time in its own queue.
import { call, type CallOptions, type Outcome } from './call.js'
import { minRetryMs, type Deadline } from './deadline.js'
import { isUndecided, keyBusy, type Failure } from './errors.js'
import type { CheckRequest, Methods } from './messages.js'
import type { Nodes } from './nodes.js'
import { identityOf } from './options.js'
import { isCrowdedOut } from './queues.js'
import type { RetryBudget } from './retrybudget.js'
import { failureOfStatus, incomplete } from './wire.js'

/** A batch has the deadline of its first check, so the time that the others have left may differ by this much at most. */
const maxSpreadMs = 5

interface Batch {
  checks: CheckRequest[]
  deadline: Deadline
  outcome: Promise<Outcome<Methods['CheckBatch'][1]>>
}

export class Batches {
  /** The batches that are not sent yet. Each has only one key, as a batch is as slow as its slowest key's node. */
  private readonly open = new Map<string, Batch>()

  constructor(
    private readonly nodes: Nodes,
    private readonly budget: RetryBudget,
  ) {}

  /** Makes a check together with the others of its key in this turn of the event loop. It never throws. */
  async check(request: CheckRequest, options: CallOptions): Promise<Outcome<Methods['Check'][1]>> {
    const batch = this.batchFor(identityOf(request), options)
    const index = batch.checks.push({ ...request, requestId: options.requestId }) - 1
    const { answer, node, failure: ofBatch } = await batch.outcome
    const { decision, error } = answer?.results[index] ?? {}
    if (decision) return { answer: { decision }, node, maybeDone: false }
    const failure = ofBatch ?? (error ? failureOfStatus(error) : incomplete('CheckBatch'))
    // If the first check has waited so long that the batch had too little time, none of the checks may fail open.
    if (isUndecided(failure) && isCrowdedOut(batch.deadline)) return { failure: keyBusy, maybeDone: true }
    const mayRetry = error && failure.grpc === 'UNAVAILABLE' && !failure.isRejection
    return mayRetry ? this.retry(request, options, failure) : { failure, maybeDone: true }
  }

  /** Sends a check alone after a node could not decide it in a batch. */
  private async retry(request: CheckRequest, options: CallOptions, failure: Failure): Promise<Outcome<Methods['Check'][1]>> {
    if (options.wait?.extend()) return call(this.nodes, 'Check', request, options)
    if (options.deadline.leftMs() < minRetryMs) return { failure, maybeDone: true }
    return call(this.nodes, 'Check', request, { ...options, retryOf: failure })
  }

  private batchFor(key: string, { deadline, failsClosed, wait }: CallOptions): Batch {
    const known = this.open.get(key)
    if (known && Math.abs(deadline.leftMs() - known.deadline.leftMs()) <= maxSpreadMs) return known
    const outcome = new Promise(resolve => setImmediate(resolve)).then(() => {
      if (this.open.get(key) === batch) this.open.delete(key)
      return call(this.nodes, 'CheckBatch', { checks: batch.checks }, { deadline, failsClosed, wait, budget: this.budget, retryCost: batch.checks.length })
    })
    const batch: Batch = { checks: [], deadline, outcome }
    this.open.set(key, batch)
    return batch
  }
}
