import { randomUUID } from 'node:crypto'
import { claimCount } from './counted.js'
import { decisionOfRun, tightest, type Decision } from './decision.js'
import { AlreadyRunning, closed, errorOf, isUndecided, LimitReached, SluiceError, type Failure } from './errors.js'
import { Lease, type Ending } from './lease.js'
import { hasKeys, type AcquireRequest, type Meters, type ReleaseRequest } from './messages.js'
import {
  checkOptions,
  checkRequestId,
  checksOf,
  checkTTL,
  identityOf,
  keyOf,
  partsOfText,
  runsOf,
  targetsOf,
  unused,
  type AttachOptions,
  type CheckOptions,
  type Part,
  type RunOptions,
  type SluiceOptions,
} from './options.js'
import type { Organization } from './organization.js'
import type { UsageResult } from './organizationusage.js'
import { Outage } from './outage.js'
import type { Ask, Terms } from './protocol.js'
import { Thread } from './thread.js'
import { readUsage, type ReadUsageOptions } from './usagelist.js'

/** Work that holds a slot. The signal is aborted when the slot is lost: the work must then stop by itself. */
export type Work<T> = (signal: AbortSignal, lease: Lease) => T | Promise<T>

/** A decision whose units can be taken back, if it has counted any. */
export interface Tentative {
  decision: Decision
  takeBack?: () => Promise<void>
}

/**
 * Asks the nodes of a limiter for decisions. Make one for the process and share it. It connects when it is first asked, and
 * works in a thread of its own, so that a blocked event loop neither delays answers nor loses slots.
 */
export class Sluice implements AsyncDisposable {
  /** @internal */
  ask: Ask
  private readonly terms: Terms
  /** @internal */
  readonly log: NonNullable<SluiceOptions['log']>
  private readonly outage: Outage
  private readonly leases = new Map<string, Set<Lease>>()
  /** Leases that were lost because nobody answered. Nodes may have extended them, so they are still settled. */
  private readonly lapsed = new WeakSet<Lease>()

  /**
   * @param target addresses of nodes, each host:port, separated by commas. A name that has several addresses stands for all
   *   of them.
   */
  constructor(target: string, options: SluiceOptions = {}) {
    checkOptions(options)
    const failsOpen = options.fail === 'open'
    this.terms = { timeoutMs: options.timeoutMs ?? 50, failsOpen, mayWait: !failsOpen && !options.timeoutMs }
    this.log = options.log ?? console
    this.outage = new Outage(this.log, options.fail ?? 'closed')
    const data = { target: targetsOf(target), tls: options.tls, tokenFile: options.tokenFile, targetOnly: options.targetOnly }
    const problem = (message: string) => this.log.warn(`sluice: ${message}`)
    this.ask = new Thread(data, { lost: (why, ids) => this.lose(why, ids), problem }).ask
  }

  /**
   * Waits until a node answers, so that a wrong address, certificate or token is found before the first request comes. If none
   * does in time it throws {@link Undecided}, or with `fail: 'open'` logs that and returns. The client goes on connecting.
   */
  async ready(timeoutMs = 10_000): Promise<void> {
    const { failure } = await this.ask({ call: 'ready', timeoutMs })
    if (failure && !failure.isRejection) this.pass(failure, 1)
  }

  /** Counts one request and returns the decision if it may pass. Otherwise throws {@link LimitReached}. */
  async require(key: string, options: CheckOptions = {}): Promise<Decision> {
    const decision = await this.check(key, options)
    if (!decision.allowed) throw new LimitReached(decision)
    return decision
  }

  /**
   * Like {@link require}, but returns a denial too. Read its `allowed`: a decision is an object, so `if` takes each for true.
   */
  async check(key: string, options: CheckOptions = {}): Promise<Decision> {
    const checks = checksOf(key, options)
    const requestId = checkRequestId(options.requestId)
    const { timeoutMs, failsOpen, mayWait } = this.terms
    const { answer, failure, inPlaceOf } = await this.ask({ call: 'check', checks, requestId, timeoutMs, failsOpen, mayWait })
    if (failure) return this.pass(failure, checks.length)
    this.noteAnswer(inPlaceOf)
    return tightest(answer.decisions, checks)
  }

  /**
   * Calls `work` while it holds one of the key's slots, and frees the slot however the work ends. Returns what the work does.
   * Throws {@link LimitReached} if the run was denied, and {@link AlreadyRunning} if one with the same id goes on.
   */
  run<T>(key: string, work: Work<T>): Promise<T>
  run<T>(key: string, options: RunOptions, work: Work<T>): Promise<T>
  async run<T>(key: string, ...rest: Rest<RunOptions, T>): Promise<T> {
    const [options, work] = split(rest)
    return hold(await this.acquire(key, options), work)
  }

  /**
   * Calls `work` while units are reserved: the most that it can cost. The work sets `lease.cost` to what it did cost, or
   * `lease.meters` for the option `meters`, and the rest is free again.
   * Needs no slot. Throws {@link LimitReached} if the key has too little left.
   */
  reserve<T>(key: string, cost: number, work: Work<T>): Promise<T>
  reserve<T>(key: string, cost: number, options: Omit<RunOptions, 'cost'>, work: Work<T>): Promise<T>
  reserve<T>(key: string, options: RunOptions, work: Work<T>): Promise<T>
  async reserve<T>(key: string, first: number | RunOptions, ...rest: Rest<Omit<RunOptions, 'cost'>, T>): Promise<T> {
    const [options, work] = split(rest)
    const taken = typeof first === 'object' && first !== null ? first : { cost: first }
    return hold(await this.take(key, { ...options, ...taken }, true), work)
  }

  /**
   * Goes on with a run that another process has left by {@link Lease.detach}, and frees its slot when `work` ends. It throws
   * an error, and `work` does not begin, if the slot is gone.
   */
  attach<T>(leaseId: string, work: Work<T>): Promise<T>
  attach<T>(leaseId: string, options: AttachOptions, work: Work<T>): Promise<T>
  async attach<T>(leaseId: string, ...rest: Rest<AttachOptions, T>): Promise<T> {
    const [options, work] = split(rest)
    const ttlMs = checkTTL(options.ttlMs)
    const parts = partsOfText(leaseId)
    const lease = this.newLease('', undefined, parts, options.signal)
    const results = await Promise.all(parts.map(p => this.ask({ call: 'attach', leaseId: p.leaseId, ttlMs })))
    const failure = results.find(r => r.failure)?.failure
    if (failure) {
      await lease.release()
      throw errorOf(failure)
    }
    return hold(lease, work)
  }

  /**
   * Takes a slot, and throws the same errors as {@link run}. Declare the lease with `await using` to free the slot at the end of
   * the block, or call {@link Lease.release} yourself.
   */
  acquire(key: string, options: RunOptions = {}): Promise<Lease> {
    return this.take(key, options, false)
  }

  /**
   * Reads how much of their limits organizations have used. It needs no API key, and counts nothing.
   *
   * Each organization is an ID, or the object that your lookup endpoint returns for it. The list may have any length, and the
   * results are in the same order. An organization that is invalid, or whose usage can't be read, fails alone: its result has
   * an `error`.
   *
   * One request is sent for each 1,000 organizations. If no node serves one of them, this throws a {@link SluiceError}, even
   * with `fail: 'open'`. The client's `timeoutMs` doesn't apply, and failures have no effect on checks.
   */
  usage(organizations: readonly (Organization | Organization['id'])[], options: ReadUsageOptions = {}): Promise<UsageResult[]> {
    return readUsage(this.ask, organizations, options)
  }

  /**
   * Frees all slots, waits up to a second for checks in flight, and ends the connections. The end of the process frees the slots
   * too, unless it is killed. Later calls get no decision, as in an outage: the option `fail` counts, so that requests under way
   * at a shutdown still pass if it is `open`.
   */
  async close(): Promise<void> {
    this.lose(closed)
    await this.ask({ call: 'close' })
  }

  /** Calls {@link close} at the end of the block that has declared the client with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Counts one request by a reservation that is not renewed: it can be taken back for `ttlMs`, and otherwise stays counted.
   *
   * @internal
   */
  async countTentatively(key: string, options: Pick<RunOptions, 'tier' | 'scope' | 'ttlMs'>): Promise<Tentative> {
    const { timeoutMs } = this.terms
    const runs = runsOf(key, options, true, randomUUID)
    const { answer, failure, inPlaceOf } = await this.ask({ call: 'acquire', runs, letExpire: true, requestId: '', ...this.terms })
    if (failure) return { decision: this.pass(failure, 1) }
    this.noteAnswer(inPlaceOf)
    const takeBack = async () => {
      const release = { leaseId: answer.results[0]!.leaseId, cost: 0 }
      const { failure } = await this.ask({ call: 'release', release, identity: identityOf(runs[0]!), timeoutMs })
      if (failure && !isUndecided(failure)) this.log.warn(`sluice: could not refund a skipped request, so it stays counted: ${failure.message}`)
    }
    return { decision: tightest(answer.results.map(decisionOfRun)), takeBack: answer.granted ? takeBack : undefined }
  }

  /**
   * `minMeters` has the smallest reservations that will do, by the index of the key.
   * @internal
   */
  async take(key: string, options: RunOptions, withoutSlot: boolean, minMeters?: (Meters | undefined)[]): Promise<Lease> {
    const runs = runsOf(key, options, withoutSlot, randomUUID)
    for (const [i, run] of runs.entries()) if (minMeters?.[i]) run.minMeters = minMeters[i]
    const own = [undefined, ...(options.also ?? []).map(keyOf)].map(k => ({ keepsCost: typeof k?.cost === 'number', keepsMeters: !!k?.meters }))
    for (const [i, run] of runs.entries()) markEstimates(run, runs[0]!, own[i]!)
    const count = claimCount(this, runs, i => own[i]!.keepsCost)
    try {
      return await this.start(runs, own, options)
    } catch (error) {
      if (count) count.isClaimed = false
      throw error
    }
  }

  private async start(runs: AcquireRequest[], own: Pick<Part, 'keepsCost' | 'keepsMeters'>[], options: RunOptions): Promise<Lease> {
    const requestId = checkRequestId(options.requestId)
    const runId = runs[0]!.runId
    options.signal?.throwIfAborted()
    const call = { call: 'acquire', runs, requestId, ...this.terms } as const
    const { answer, failure, inPlaceOf } = await this.ask(call, options.signal)
    if (failure ?? inPlaceOf) options.signal?.throwIfAborted() // the abort may be why there is no decision
    if (failure) return this.newLease(runId, this.pass(failure, runs.length), [], options.signal)
    this.noteAnswer(inPlaceOf)
    if (answer.results.some(r => r.joined)) throw new AlreadyRunning({ grpc: 'ALREADY_EXISTS', message: 'the run is going on already', info: 'CONFLICT' })
    const decision = tightest(answer.results.map(decisionOfRun), runs)
    if (!answer.granted) throw new LimitReached(decision)
    const parts = answer.results.map(({ leaseId, pairedLeaseId }, i) => ({ leaseId, pairedLeaseId, identity: identityOf(runs[i]!), unused: unused(runs[i]!), ...own[i]! }))
    const lease = this.newLease(runId, decision, parts, options.signal)
    if (options.signal?.aborted) {
      await lease.giveBack()
      throw options.signal.reason
    }
    return lease
  }

  private newLease(runId: string, decision: Decision | undefined, parts: Part[], signal?: AbortSignal): Lease {
    const lease: Lease = new Lease(runId, decision, parts, ending => this.end(lease, parts, ending), signal)
    for (const { leaseId } of parts) this.leases.getOrInsert(leaseId, new Set()).add(lease)
    return lease
  }

  private async end(lease: Lease, parts: Part[], ending: Ending): Promise<void> {
    const { timeoutMs } = this.terms
    await Promise.all(
      parts.map(async part => {
        const { leaseId, identity } = part
        if (!this.leases.get(leaseId)?.delete(lease) && !this.lapsed.has(lease)) return // it was lost
        if (this.leases.get(leaseId)?.size === 0) this.leases.delete(leaseId)
        const { failure } = await this.ask({ call: 'giveUp', release: releaseOf(lease, part, ending), identity, keep: ending === 'detach', timeoutMs })
        if (failure && !isUndecided(failure)) this.log.warn(`sluice: run ${lease.runId}: ${failure.message}`)
      }),
    )
  }

  /** Tells the holders of these leases that their slots are lost. */
  private lose(why: Failure, leaseIds = [...this.leases.keys()]): void {
    for (const id of leaseIds) {
      const leases = this.leases.get(id)
      this.leases.delete(id)
      leases?.forEach(lease => {
        if (why !== closed) this.log.warn(`sluice: a lease is lost; run ${lease.runId}: ${why.message}`)
        if (why !== closed && isUndecided(why)) this.lapsed.add(lease)
        lease.lose(why)
      })
    }
  }

  /** A remembered denial is no sign that the nodes decide. */
  private noteAnswer(inPlaceOf: Failure | undefined): void {
    if (inPlaceOf) this.outage.noteUndecided(inPlaceOf)
    else this.outage.noteDecided()
  }

  /** Returns a decision that lets the request pass if nobody decided and the client fails open. Otherwise throws. */
  private pass(failure: Failure, keys: number): Decision {
    if (!isUndecided(failure)) throw errorOf(failure)
    this.outage.noteUndecided(failure)
    if (!this.terms.failsOpen || failure.isKeyBusy || failure.failsClosed) throw errorOf(failure)
    return tightest(Array.from({ length: keys }, () => ({ allowed: true })))
  }
}

function releaseOf(lease: Lease, part: Part, ending: Ending): ReleaseRequest {
  const { leaseId } = part
  if (ending === 'detach') return { leaseId }
  if (ending === 'giveBack') return { leaseId, cost: 0, meters: part.unused }
  return { leaseId, cost: part.keepsCost ? undefined : lease.cost, meters: part.keepsMeters ? undefined : lease.meters }
}

/** The last arguments of a call that has work to do. */
type Rest<Options, T> = [work: Work<T>] | [options: Options, work: Work<T>]

/** Returns the options, which may be left out, and the work. Throws an error if there is none, before anything is taken. */
function split<Options extends object, T>(rest: Rest<Options, T>): [Options, Work<T>] {
  const [options, work] = typeof rest[0] === 'function' ? [{} as Options, rest[0]] : (rest as [Options, Work<T>])
  if (typeof work !== 'function') throw new SluiceError({ grpc: 'INVALID_ARGUMENT', message: 'work: is no function', info: 'INVALID_REQUEST' })
  return [options, work]
}

async function hold<T>(lease: Lease, work: Work<T>): Promise<T> {
  try {
    return await work(lease.signal, lease)
  } finally {
    await lease.release()
  }
}

/** Names the amounts of a run that are estimates, unless the node's default is right. `first` is the call's first run. */
function markEstimates(run: AcquireRequest, first: AcquireRequest, own: { keepsCost: boolean; keepsMeters: boolean }): void {
  if (first.minMeters) { // a call to a model settles only its tokens
    run.estimates = { names: Object.keys(run.minMeters ?? {}) }
  } else if (own.keepsCost || own.keepsMeters) {
    const names = own.keepsMeters ? [] : Object.keys(run.meters ?? {})
    if (!own.keepsCost && run.withoutSlot && !hasKeys(first.meters)) names.push('requests')
    run.estimates = { names }
  }
}
