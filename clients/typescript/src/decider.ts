// The way of a check or an acquisition through the client's thread: its key's queue, a node, and if that brings no decision,
// a remembered denial.
import { call, type CallOptions, type Outcome } from './call.js'
import type { Denials } from './denials.js'
import { DeniedKeys } from './deniedkeys.js'
import { isUndecided, type Failure } from './errors.js'
import type { Leases } from './leases.js'
import { awaitLookup, isLookupPending } from './lookups.js'
import type { AcquireAllResponse, AcquireRequest, AcquireResponse, CheckAllResponse, CheckRequest, Decision, Methods } from './messages.js'
import type { Nodes } from './nodes.js'
import { identityOf, type Key } from './options.js'
import type { Result, Terms } from './protocol.js'
import type { KeyQueues } from './queues.js'
import { randomHex } from './random.js'
import { RetryBudget } from './retrybudget.js'
import { Liveness } from './waiting.js'
import { incomplete } from './wire.js'

/** What is known about a key without a remembered denial, next to one that has one. */
const unknown: Decision = { allowed: true, limit: 0, remaining: 0, resetAfterMs: 0, reason: 0, exactness: 0, windows: [], meters: {}, deniedBy: '' }

type Options = CallOptions & Pick<Terms, 'mayWait'>

export class Decider {
  /** Whether any node has responded to a call so far. */
  hasResponded = false
  private readonly budget = new RetryBudget()
  private readonly liveness: Liveness
  private readonly deniedKeys = new DeniedKeys(key => this.denials.hashOf(identityOf(key)))

  constructor(
    private readonly nodes: Nodes,
    private readonly leases: Leases,
    private readonly queues: KeyQueues,
    private readonly denials: Denials,
  ) {
    this.liveness = new Liveness(nodes)
  }

  async check(checks: CheckRequest[], options: Options): Promise<Result<'check'>> {
    const { deadline, requestId, failsClosed: waitsForNode } = options
    const wait = options.mayWait ? this.liveness.begin(deadline) : undefined
    const { answer, failure } = await this.queues.run<CheckAllResponse>(queueOf(checks), {
      deadline,
      wait,
      send: () => this.sendChecks(withIdempotencyKey(checks), { deadline, requestId, failsClosed: waitsForNode, budget: this.budget, wait }),
      signature: () => JSON.stringify(checks),
      isDenial: response => !response.allowed,
    })
    if (wait) this.liveness.end(wait)
    if (!failure) return { answer }
    const failsClosed = this.failsClosed(checks, failure)
    const decisions = this.recall(checks, failure)
    return decisions ? { answer: { allowed: false, decisions }, inPlaceOf: failure } : { failure: { ...failure, failsClosed } }
  }

  async acquire(runs: AcquireRequest[], options: Options, letExpire?: boolean, failsOpen = false): Promise<Result<'acquire'>> {
    const { budget } = this
    let passes = failsOpen
    const mayRun = () => passes && !options.deadline.isAborted
    const wait = options.mayWait ? this.liveness.begin(options.deadline) : undefined
    const { answer, failure } = await this.queues.run<AcquireAllResponse>(queueOf(runs), {
      deadline: options.deadline,
      wait,
      send: () => this.sendRuns(runs, { ...options, budget, wait }, mayRun, letExpire),
      signature: () => JSON.stringify(runs.map(run => [checkOf(run), run.requestCost, run.withoutSlot])),
      isDenial: response => !response.granted && !response.results.some(r => r.joined),
    })
    if (wait) this.liveness.end(wait)
    if (!failure) return { answer }
    const failsClosed = this.failsClosed(runs, failure)
    const isSlotOnly = runs.every(run => run.requestCost === undefined && !run.meters) // no remembered denial is about that
    const decisions = isSlotOnly ? undefined : this.recall(runs.map(checkOf), failure)
    passes &&= isUndecided(failure) && !failure.isKeyBusy && !failsClosed && !decisions
    return decisions ? { answer: { granted: false, results: decisions.map(resultOfRun) }, inPlaceOf: failure } : { failure: { ...failure, failsClosed } }
  }

  /** Returns the result of a call as it is sent to the application. */
  resultOf<T>({ answer, failure }: Outcome<T>): { answer: T; failure?: undefined } | { answer?: undefined; failure: Failure } {
    if (answer || !isUndecided(failure!)) this.hasResponded = true
    if (failure?.isRejection) this.liveness.rejectedAt = performance.now()
    return answer ? { answer } : { failure: failure! }
  }

  private async sendChecks(checks: CheckRequest[], options: CallOptions): Promise<Result<'check'>> {
    const { cluster } = this.nodes
    const { routes } = cluster
    const first = checks[0]!
    const route = routes?.find(first.key, first.tier)
    const sentAt = performance.now()
    options.partition = route?.partition
    options.group = checks.length === 1 ? cluster.groupOf(route) || identityOf(first) : undefined
    this.budget.begin()
    let outcome = asAll(await this.send(checks, options))
    if (outcome.answer && isLookupPending(outcome.answer.decisions)) {
      outcome = await awaitLookup(outcome, options, async repeat => asAll(await this.send(checks, repeat)))
    }
    this.budget.end()
    const decision = outcome.answer?.decisions[0]
    if (route && decision) routes!.learn(route, decision)
    return this.readChecks(checks, outcome, sentAt)
  }

  /** A usual check costs a node less than one of several keys. */
  private send(checks: CheckRequest[], options: CallOptions): Promise<CheckOutcome> {
    return checks.length === 1 ? call(this.nodes, 'Check', checks[0]!, options) : call(this.nodes, 'CheckAll', { checks }, options)
  }

  private readChecks(checks: CheckRequest[], outcome: Outcome<CheckAllResponse>, sentAt: number): Result<'check'> {
    const decisions = outcome.answer?.decisions
    if (decisions && (decisions.length !== checks.length || decisions.some(d => d.exactness === 'EXACTNESS_UNSPECIFIED'))) return { failure: incomplete('Check') }
    const result = this.resultOf(outcome)
    decisions?.forEach((d, i) => {
      this.denials.note(checks[i]!, d, sentAt)
      if (!d.allowed) this.deniedKeys.noteDenial(checks[i]!, d.reason)
    })
    return result
  }

  private async sendRuns(runs: AcquireRequest[], options: CallOptions, mayRun: () => boolean, letExpire?: boolean): Promise<Result<'acquire'>> {
    const { routes } = this.nodes.cluster
    const route = routes?.find(runs[0]!.key, runs[0]!.tier)
    const sentAt = performance.now()
    this.budget.begin()
    const outcome = await this.leases.acquire(runs, { ...options, partition: route?.partition }, letExpire, mayRun)
    this.budget.end()
    if (route && outcome.answer) routes!.learn(route, outcome.answer.results[0]!)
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

type CheckOutcome = Outcome<Methods['Check'][1] | CheckAllResponse>

/** Returns the outcome of a usual check in the form of one of several keys. */
function asAll(outcome: CheckOutcome): Outcome<CheckAllResponse> {
  const { answer, node, maybeDone } = outcome
  if (!answer || 'decisions' in answer) return outcome as Outcome<CheckAllResponse>
  const { decision, skippedLookup } = answer
  return { answer: { allowed: decision?.allowed ?? false, decisions: decision ? [decision] : [] }, node, maybeDone, skippedLookup }
}

/** Makes the checks of one request safe to retry, unless they count nothing. It returns copies, so equal calls keep equal signatures. */
function withIdempotencyKey(checks: CheckRequest[]): CheckRequest[] {
  if (!checks.some(({ cost, meters }) => cost !== 0 || Object.values(meters ?? {}).some(units => units > 0))) return checks
  const idempotencyKey = randomHex(24)
  return checks.map(({ key, tier, cost, explain, meters, scope }) => ({ key, tier, cost, explain, meters, scope, idempotencyKey }))
}

/** Calls share a queue if they have all keys in common. So a key that many customers share does not put them in one queue. */
function queueOf(keys: Key[]): string {
  return keys.length === 1 ? identityOf(keys[0]!) : JSON.stringify(keys.map(identityOf))
}

/** Returns what a run asks of its key's windows and meters. */
function checkOf({ key, tier, requestCost, meters, minMeters }: AcquireRequest): CheckRequest & Pick<AcquireRequest, 'minMeters'> {
  return { key, tier, cost: requestCost ?? 0, meters, minMeters }
}

function resultOfRun(decision: Decision): AcquireResponse {
  const { allowed, reason, exactness, retryAfterMs } = decision
  return { granted: allowed, leaseId: '', expiresInMs: 0, inUse: 0, limit: 0, retryAfterMs, reason, exactness, decision, joined: false }
}
