import { AsyncLocalStorage } from 'node:async_hooks'
import { hash } from 'node:crypto'
import { isIP } from 'node:net'
import type { Decision } from './decision.js'
import { SluiceError } from './errors.js'
import { checkLimiter, wrong } from './options.js'
import type { Sluice, Tentative } from './sluice.js'
import { storeKeyOf } from './storekey.js'

export interface StoreOptions {
  /** The name of the limits in the policy, or limits such as `=5/15m`. Default: the policy's default, or the key's own tier. */
  tier?: string
  /**
   * Names the store's count. Stores with the same prefix share their counts, also across processes. By default each store of a
   * client has its own, which depends on the tier and on how many stores with that tier were created before it.
   */
  prefix?: string
}

/** The options of `express-rate-limit` that the store reads. Its version 6 calls the limit `max`. */
interface MiddlewareOptions {
  limit?: unknown
  max?: unknown
  windowMs?: number
  skipFailedRequests?: boolean
  skipSuccessfulRequests?: boolean
}

interface Hits {
  totalHits: number
  resetTime: Date
}

/** What one call of `increment` has counted. */
interface Hit {
  key: string
  /** Absent if nothing was counted, or it was taken back. */
  takeBack?: () => Promise<void>
}

/** Leaves room for a hashed key and a slash in the 256 bytes of a key. */
const maxPrefixBytes = 191

const ownLimits = "limits that the policy's call_limits allows, as { tier: '=5/15m' }"
const absentLimit =
  "a key's tier doesn't limit requests, but express-rate-limit shows its option limit in the headers: " +
  "exempt such keys with the option skip, or use Sluice's own middleware"
const unknownAddress =
  'the policy rejects unknown keys, so this store denies every IP address: give the store a tier that has any_key: true in the policy'
const unseenLimit = "the option limit is a function, whose result a store cannot check: unless it returns the limit of the key's tier, clients see wrong numbers. If all keys have the same, give that number"

/** The prefixes of each limiter's stores. */
const prefixes = new WeakMap<Sluice, Set<string>>()

/**
 * A store for `express-rate-limit`: the limiter decides, and that middleware answers. Give the middleware the `limit` and
 * `windowMs` of the tier. The store warns, once for each cause, of what it cannot do. A key can be any value, as with the
 * built-in store.
 *
 *     app.use('/login', rateLimit({ store: new SluiceStore(limiter, { tier: 'login' }), limit: 5, windowMs: 60_000 }))
 */
export class SluiceStore {
  readonly prefix: string

  readonly #limiter: Sluice
  readonly #tier: string | undefined
  #limit: number | undefined // absent if it is a function, whose result a store never sees
  #windowMs = 60_000
  #isPeriodCompared = false
  /**
   * The hits of the request at hand, if requests may be skipped. `decrement` gets only a key, and is called for refused requests
   * too: without this each of those would free the unit of another request.
   */
  #hits: AsyncLocalStorage<Hit[]> | undefined
  /** What is being taken back, by key. A client's next request waits for it, or it could be refused for one that was skipped. */
  readonly #refunds = new Map<string, Promise<unknown>>()
  readonly #warned = new Set<string>()

  constructor(limiter: Sluice, { tier, prefix }: StoreOptions = {}) {
    checkLimiter(limiter)
    this.#limiter = limiter
    this.#tier = tier
    const taken = prefixes.getOrInsert(limiter, new Set())
    this.prefix = tier === '@organization' ? '' : (prefix ?? unusedPrefix(tier, taken)) // an organization has only one count
    if (Buffer.byteLength(this.prefix) > maxPrefixBytes) throw wrong('prefix', `is too long: give one of up to ${maxPrefixBytes} bytes`)
    if (tier !== '@organization') taken.add(this.prefix)
  }

  /** Is called by the middleware, with its options. */
  init(options: MiddlewareOptions): void {
    const limit = options.limit ?? options.max
    this.#limit = typeof limit === 'number' ? limit : undefined
    this.#windowMs = options.windowMs ?? this.#windowMs
    if (options.skipFailedRequests !== false || options.skipSuccessfulRequests !== false) this.#hits = new AsyncLocalStorage()
  }

  /** Returns what a key has used, and counts nothing. Returns undefined if the client fails open and nobody decided. */
  async get(key: unknown): Promise<Hits | undefined> {
    const { decision: d } = await this.#decide(storeKeyOf(key), name => this.#check(name, 0))
    return d.decided ? { totalHits: isBarred(d) ? this.#tooMany(d) : d.limit - d.remaining, resetTime: this.#resetOf(d) } : undefined
  }

  /** Counts a request. The hits are above the limit if the limiter denies it, and otherwise never above a `limit` that is a number. */
  async increment(key: unknown): Promise<Hits> {
    const hit: Hit = { key: storeKeyOf(key) }
    this.#hits?.enterWith([hit, ...(this.#hits.getStore() ?? [])]) // before any await, so that the caller keeps it
    const { decision: d, takeBack } = await this.#decide(hit.key, name => this.#count(name))
    hit.takeBack = takeBack
    if (!d.allowed) return { totalHits: this.#tooMany(d), resetTime: this.#resetOf(d) }
    // The middleware skips no request that ends after resetTime, so that must not come before the request's own unit leaves.
    const resetTime = this.#resetOf(d, takeBack ? this.#windowMs : 0)
    return { totalHits: Math.max(1, Math.min(d.limit - d.remaining, this.#limit ?? Infinity)), resetTime }
  }

  /** Takes back what `increment` has counted for the request at hand, if anything. It never throws. */
  async decrement(value: unknown): Promise<void> {
    const key = storeKeyOf(value)
    const hits = this.#hits?.getStore()?.filter(h => h.key === key) ?? []
    if (hits.length === 0) this.#warn('decrement takes back only what the same request has counted: use skipFailedRequests or skipSuccessfulRequests')
    const hit = hits.find(h => h.takeBack)
    if (!hit) return
    const refund = Promise.all([this.#refunds.get(key), hit.takeBack!()])
    delete hit.takeBack
    this.#refunds.set(key, refund)
    await refund
    if (this.#refunds.get(key) === refund) this.#refunds.delete(key)
  }

  /** Only warns: nodes forget a count for their operators alone. */
  resetKey(_key?: unknown): void {
    this.#warn(`resetKey does nothing, as only operators may reset a count: run sluice reset --key '${this.#nameOf('KEY')}', or use skipSuccessfulRequests to count only failures`)
  }

  /** Calls `ask` with the name that a key counts under. */
  async #decide(key: string, ask: (name: string) => Promise<Tentative>): Promise<Tentative> {
    await this.#refunds.get(key)
    return ask(this.#nameOf(key))
  }

  /** The prefix is the key's scope on the nodes, so they still apply the key's status and, unless the store has one, its tier. */
  #nameOf(key: string): string {
    if (this.prefix === '') return key
    const name = `${key}/${this.prefix}`
    return Buffer.byteLength(name) <= 256 ? name : `${hash('sha256', key)}/${this.prefix}`
  }

  /** Counts a request, and warns if the middleware's options are not those of the tier. */
  async #count(name: string): Promise<Tentative> {
    const answer = await (this.#hits ? this.#reserve(name) : this.#check(name, 1))
    const d = answer.decision
    if (d.decided && d.allowed && d.limit === 0) this.#warn(absentLimit)
    if (d.reason === 'key_unknown' && isIP(name.split('/')[0]!)) this.#warn(unknownAddress)
    if (!d.decided || isBarred(d) || d.limit === 0) return answer
    if (this.#limit === undefined) this.#warn(unseenLimit)
    else if (d.limit !== this.#limit) this.#warnOfOption('limit', this.#limit, d.limit)
    if (!this.#isPeriodCompared) await this.#comparePeriod(name, d.limit)
    return answer
  }

  /** Takes a call of its own, as usual decisions have no periods. If that fails, the next request tries again. */
  async #comparePeriod(name: string, limit: number): Promise<void> {
    this.#isPeriodCompared = true
    const d = await this.#limiter.check(name, { tier: this.#tier, scope: this.prefix, cost: 0, explain: true }).catch(() => undefined)
    this.#isPeriodCompared = d?.decided ?? false
    const periods = d?.windows.filter(w => w.limit === limit).map(w => w.perMs) ?? []
    if (periods.length > 0 && !periods.includes(this.#windowMs)) this.#warnOfOption('windowMs', this.#windowMs, periods[0]!)
  }

  async #check(name: string, cost: number): Promise<Tentative> {
    return { decision: await this.#limiter.check(name, { tier: this.#tier, scope: this.prefix, cost, explain: this.#limit === undefined }).catch(this.#nameTier) }
  }

  #reserve(name: string): Promise<Tentative> {
    const ttlMs = Math.min(Math.max(Math.ceil(this.#windowMs), 1000), 600_000)
    return this.#limiter.countTentatively(name, { tier: this.#tier, scope: this.prefix, ttlMs }).catch(this.#nameTier)
  }

  /** Throws the error again, with the store's tier if it is about that: nodes repeat nothing of a call. */
  readonly #nameTier = (error: unknown): never => {
    if (!(error instanceof SluiceError) || !/^\S*tier: /.test(error.message)) throw error
    const message = `SluiceStore with the tier '${this.#tier ?? ''}': ${error.message}. Give it a tier of the nodes' policy, or ${ownLimits}`
    throw new SluiceError({ grpc: error.grpc, info: error.code, message })
  }

  /** Returns a number of hits that the middleware refuses. */
  #tooMany(d: Decision): number {
    return this.#limit === undefined ? Number.MAX_SAFE_INTEGER : Math.max(this.#limit, d.limit) + 1
  }

  /**
   * The middleware sends this as `Retry-After` with each refusal. If no wait helps, as for a suspended key, that is its own window.
   * A function `limit` may refuse requests that the tier has counted: only the end of all that is counted is sure to help then.
   */
  #resetOf(d: Decision, minMs = 0): Date {
    const now = Date.now()
    if (d.earlyRetryAfterMs) return new Date(now + Math.max(minMs, d.earlyRetryAfterMs))
    const window = d.windows.find(w => w.limit === d.limit)
    const sureAt = this.#limit === undefined ? (window?.endsAt?.getTime() ?? now + (window?.perMs ?? this.#windowMs)) : 0
    const renewsAt = d.allowed || d.reason === 'rate_limited' ? d.resetAt?.getTime() : undefined
    return new Date(Math.max(now + minMs, sureAt, renewsAt ?? now + (d.allowed ? d.resetMs : (d.retryAfterMs ?? this.#windowMs))))
  }

  #warnOfOption(option: string, given: number, ofTier: number): void {
    const problem = `the option ${option} is ${given}, but a key's tier has ${ofTier}. What counts is ${ofTier}, and clients see wrong numbers`
    this.#warn(`${problem}: set it to that of the tier, or give the store ${ownLimits}`, option)
  }

  #warn(problem: string, cause = problem): void {
    if (!this.#warned.has(cause)) this.#limiter.log.warn(`sluice: SluiceStore with the prefix '${this.prefix}': ${problem}`)
    this.#warned.add(cause)
  }
}

/** Returns the default prefix of a store. The first store without a tier has none, so it uses each key's own count. */
function unusedPrefix(tier: string | undefined, taken: Set<string>): string {
  const first = tier ? `${Buffer.byteLength(tier) <= 64 ? tier : hash('sha256', tier)}:` : ''
  let prefix = first
  for (let n = 2; taken.has(prefix); n++) prefix = `${first}${n}`
  return prefix
}

/** Reports whether the policy refuses the key whatever it has used, or has not verified it yet. */
function isBarred(d: Decision): boolean {
  return d.reason.startsWith('key_') || d.reason === 'lookup_pending'
}
