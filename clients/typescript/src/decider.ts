// The way of a check or an acquisition through the client's thread: its key's queue, a node, and if that brings no decision,
// a remembered denial.
import { randomBytes } from 'node:crypto'
import { Batches } from './batches.js'
import { call, type CallOptions, type Outcome } from './call.js'
import type { Denials } from './denials.js'
import { DeniedKeys } from './deniedkeys.js'
import { isUndecided, type Failure } from './errors.js'
import type { Leases } from './leases.js'
import { awaitLookup, isLookupPending } from './lookups.js'
import type { AcquireAllResponse, AcquireRequest, AcquireResponse, CheckAllResponse, CheckRequest, Decision } from './messages.js'
import type { Nodes } from './nodes.js'
import { identityOf, type Key } from './options.js'
import type { Result, Terms } from './protocol.js'
import type { KeyQueues } from './queues.js'
import { RetryBudget } from './retrybudget.js'
import { Liveness, type Wait } from './waiting.js'
import { incomplete, lacksMeters, olderNode } from './wire.js'

/** What is known about a key without a remembered denial, next to one that has one. */
const unknown: Decision = { allowed: true, limit: 0, remaining: 0, resetAfterMs: 0, reason: 0, exactness: 0, windows: [], meters: {}, deniedBy: '' }

type Options = CallOptions & Pick<Terms, 'mayWait'>

export class Decider {
  /** Whether any node has responded to a call so far. */
  hasResponded = false
  private readonly budget = new RetryBudget()
  private readonly batches: Batches
  private readonly liveness: Liveness
  private readonly deniedKeys = new DeniedKeys(key => this.denials.hashOf(identityOf(key)))

  constructor(
    private readonly nodes: Nodes,
    private readonly leases: Leases,
    private readonly queues: KeyQueues,
    private readonly denials: Denials,
  ) {
    this.batches = new Batches(nodes, this.budget)
    this.liveness = new Liveness(nodes)
  }

  async check(checks: CheckRequest[], options: Options): Promise<Result<'check'>> {
    const { budget } = this
    const { answer, failure } = await this.withWait(options, wait => this.queues.run<CheckAllResponse>(queueOf(checks), {
      deadline: options.deadline,
      wait,
      send: hasWaited => budget.during(() => this.sendChecks(withIdempotencyKey(checks), { ...options, budget, wait }, hasWaited)),
      signature: () => JSON.stringify(checks),
      isDenial: response => !response.allowed,
    }))
    if (!failure) return { answer }
    const failsClosed = this.failsClosed(checks, failure)
    const decisions = this.recall(checks, failure)
    return decisions ? { answer: { allowed: false, decisions }, inPlaceOf: failure } : { failure: { ...failure, failsClosed } }
  }

  async acquire(runs: AcquireRequest[], options: Options, letExpire?: boolean, failsOpen = false): Promise<Result<'acquire'>> {
    const { budget } = this
    let passes = failsOpen
    const mayRun = () => passes && !options.deadline.isAborted
    const { answer, failure } = await this.withWait(options, wait => this.queues.run<AcquireAllResponse>(queueOf(runs), {
      deadline: options.deadline,
      wait,
      send: () => budget.during(() => this.sendRuns(runs, { ...options, budget, wait }, mayRun, letExpire)),
      signature: () => JSON.stringify(runs.map(run => [checkOf(run), run.withoutSlot])),
      isDenial: response => !response.granted && !response.results.some(r => r.joined),
    }))
    if (!failure) return { answer }
    const failsClosed = this.failsClosed(runs, failure)
    const decisions = this.recall(runs.map(checkOf), failure)
    passes &&= isUndecided(failure) && !failure.isKeyBusy && !failsClosed && !decisions
    return decisions ? { answer: { granted: false, results: decisions.map(resultOfRun) }, inPlaceOf: failure } : { failure: { ...failure, failsClosed } }
  }

  /** Returns what stands in for a decision about a check that is not sent, because the call before it got none. */
  recallCheck(check: CheckRequest): Result<'recall'> {
    const rejection = this.deniedKeys.rejectionFor([check])
    const denial = this.denials.recall(check)
    return rejection && !denial ? { failure: { ...rejection, failsClosed: true } } : { answer: { denial } }
  }

  /** Returns the result of a call as it is sent to the application. */
  resultOf<T>({ answer, failure }: Outcome<T>): { answer: T; failure?: undefined } | { answer?: undefined; failure: Failure } {
    if (answer || !isUndecided(failure!)) this.hasResponded = true
    if (failure?.isRejection) this.liveness.rejectedAt = performance.now()
    return answer ? { answer } : { failure: failure! }
  }

  private withWait<T>({ deadline, mayWait }: Options, work: (wait?: Wait) => Promise<T>): Promise<T> {
    return mayWait ? this.liveness.during(deadline, work) : work()
  }

  private async sendChecks(checks: CheckRequest[], options: CallOptions, hasWaited: boolean): Promise<Result<'check'>> {
    const sentAt = performance.now()
    const send = (options: CallOptions, inBatch = false) =>
      checks.length === 1 ? this.sendOne(checks[0]!, options, inBatch) : call(this.nodes, 'CheckAll', { checks }, options)
    let outcome = await send(options, hasWaited)
    if (outcome.answer && isLookupPending(outcome.answer.decisions)) outcome = await awaitLookup(outcome, options, send)
    const decisions = outcome.answer?.decisions.filter(d => d.exactness !== 'EXACTNESS_UNSPECIFIED')
    if (decisions && decisions.length !== checks.length) return { failure: incomplete('Check') }
    const result = this.resultOf(outcome)
    if (decisions?.some((d, i) => lacksMeters(checks[i]!, d))) return { failure: olderNode }
    decisions?.forEach((d, i) => {
      this.denials.note(checks[i]!, d, sentAt)
      if (!d.allowed) this.deniedKeys.noteDenial(checks[i]!, d.reason)
    })
    return result
  }

  /** Makes a usual check, which costs a node less than one of several keys, and returns the same for it. */
  private async sendOne(request: CheckRequest, options: CallOptions, hasWaited: boolean): Promise<Outcome<CheckAllResponse>> {
    const { answer, ...rest } = await (hasWaited ? this.batches.check(request, options) : call(this.nodes, 'Check', request, options))
    if (!answer) return rest
    const decisions = answer.decision ? [answer.decision] : []
    return { ...rest, answer: { allowed: decisions.every(d => d.allowed), decisions } }
  }

  private async sendRuns(runs: AcquireRequest[], options: CallOptions, mayRun: () => boolean, letExpire?: boolean): Promise<Result<'acquire'>> {
    const sentAt = performance.now()
    const outcome = await this.leases.acquire(runs, options, letExpire, mayRun)
    outcome.answer?.results.forEach(({ decision, joined, granted, reason }, i) => {
      if (!granted) this.deniedKeys.noteDenial(runs[i]!, reason)
      if (decision && !joined) this.denials.note(checkOf(runs[i]!), decision, sentAt)
    })
    return this.resultOf(outcome)
  }

  private failsClosed(keys: Key[], failure: Failure): boolean {
    if (failure.isRejection) this.deniedKeys.noteRejection(failure)
    return isUndecided(failure) && this.deniedKeys.rejectionFor(keys) !== undefined
  }

  /** Returns a decision for each key if nobody decided and at least one of the keys has a remembered denial. */
  private recall(checks: CheckRequest[], failure: Failure): Decision[] | undefined {
    if (!isUndecided(failure)) return undefined
    const denials = checks.map(check => this.denials.recall(check))
    return denials.some(d => d) ? denials.map(d => d ?? unknown) : undefined
  }
}

/** Makes the checks of one request safe to retry, unless they count nothing. It returns copies, so equal calls keep equal signatures. */
function withIdempotencyKey(checks: CheckRequest[]): CheckRequest[] {
  if (!checks.some(({ cost, meters }) => cost !== 0 || Object.values(meters ?? {}).some(units => units > 0))) return checks
  const idempotencyKey = randomBytes(12).toString('base64url')
  return checks.map(check => ({ ...check, idempotencyKey }))
}

/** Calls share a queue if they have all keys in common. So a key that many customers share does not put them in one queue. */
function queueOf(keys: Key[]): string {
  return keys.length === 1 ? identityOf(keys[0]!) : JSON.stringify(keys.map(identityOf))
}

/** Returns what a run asks of its key's windows and meters. */
function checkOf({ key, tier, requestCost, meters }: AcquireRequest): CheckRequest {
  return { key, tier, cost: requestCost, meters }
}

function resultOfRun(decision: Decision): AcquireResponse {
  const { allowed, reason, exactness, retryAfterMs } = decision
  return { granted: allowed, leaseId: '', expiresInMs: 0, inUse: 0, limit: 0, retryAfterMs, reason, exactness, decision, joined: false }
}
