// Reserves the tokens of a request for each of its keys.
import { randomInt } from 'node:crypto'
import type { Denial } from './contract.js'
import type { Decision, Meter, Window } from './decision.js'
import { LimitReached, Undecided } from './errors.js'
import type { Estimate } from './estimate.js'
import type { Lease } from './lease.js'
import { keyOf, maxCost, type RunOptions } from './options.js'
import type { Sluice } from './sluice.js'

/** How often the limiter is called for one reservation, at most. */
const maxAttempts = 4
/** A request that only other reservations keep out is told to wait between once and twice this long, at most. */
const reservedWaitMs = 10_000

/** How many tokens a request may use. The prompt is certain, while most answers are far shorter than allowed. */
export interface Need {
  /** Is always reserved in full. */
  prompt: number
  /** Is reserved as far as the limit allows. It includes any guess about the prompt. */
  answers: number
}

export function needOf(request: Estimate, maxAnswer = maxCost): Need {
  const answers = request.prompt - request.knownPrompt + request.answers * Math.min(request.answerLength, maxAnswer)
  return { prompt: request.knownPrompt, answers: Math.min(answers, maxCost) }
}

/**
 * Returns how many tokens to reserve under a limit, which is 0 if it is unknown. The answers get
 * half of it at most, because a larger request would starve while smaller ones keep the window
 * from emptying. The result exceeds the limit only if the prompt does.
 */
function amountUnder({ prompt, answers }: Need, limit: number): number {
  if (limit === 0) return Math.max(Math.min(prompt + answers, maxCost), 1)
  return Math.max(Math.min(prompt + Math.min(answers, Math.floor(limit / 2)), limit), prompt, 1)
}

/**
 * Returns how many tokens to ask for, now that the meter's state is known. A key without other
 * reservations takes what is left, so that it can use all of its allowance. If not even the prompt
 * fits, asking for the prompt alone gets a denial with the right wait.
 */
function refit(need: Need, asked: number, state: Meter | undefined): number {
  if (!state || state.fitted) return asked
  const amount = Math.min(asked, amountUnder(need, smallestLimit(state)))
  const isIdle = state.reason === 'rate_limited' && state.reserved === 0
  return isIdle ? Math.min(amount, Math.max(state.remaining, need.prompt, 1)) : amount
}

function smallestLimit(state: Meter): number {
  return Math.min(state.limit, ...state.windows.map(window => window.limit))
}

export interface ReserveOptions extends RunOptions {
  key: string
  meter: string
  run?: boolean
}

export interface Reservation {
  lease: Lease
  /** The tokens that the first key has reserved. */
  amount: number
}

/** The tokens to reserve for each key. Undefined for a key of `also` that has meters of its own. */
type Amounts = [number, ...(number | undefined)[]]

/**
 * Reserves tokens, or throws {@link LimitReached}. Each key's leader chooses the amount that suits its limit and
 * balance. A node of 0.3.0 doesn't, and is called again while its decision shows that another amount fits better.
 */
export async function reserve(limiter: Sluice, options: ReserveOptions, need: Need): Promise<Reservation> {
  const { meter } = options
  const first = amountUnder(need, 0)
  let amounts: Amounts = [first, ...(options.also ?? []).map(other => (keyOf(other).meters ? undefined : first))]
  let exhausted: Decision | undefined
  for (let attempt = 1; ; attempt++) {
    const { lease, decision } = await take(limiter, options, need, amounts, exhausted)
    // A dry run makes the reservations that an enforced tier would get.
    const states = decision.each.map(each => stateOf(each.wouldDeny, meter) ?? stateOf(each, meter))
    amounts = amounts.map((amount, i) => amount && Math.min(amount, states[i]?.fitted ?? amount)) as Amounts
    const next = amounts.map((amount, i) => amount && refit(need, amount, states[i])) as Amounts
    const tooLittle = states.some((state, i) => state?.reason && state.remaining < (next[i] ?? 0))
    // If a dry run would deny the next call too, that call would only count the request twice.
    const isFinal = attempt === maxAttempts || decision === exhausted || (lease && tooLittle) || next.every((amount, i) => amount === amounts[i])
    if (isFinal && !lease) throw new LimitReached(explain(decision, meter, need, amounts))
    if (isFinal && lease && !options.signal?.aborted) return { lease, amount: amounts[0] }
    await lease?.giveBack()
    options.signal?.throwIfAborted()
    amounts = next
    exhausted = tooLittle ? decision : undefined
  }
}

/**
 * Calls the limiter once. `exhausted` is an earlier denial which shows that these amounts don't
 * fit either. It stands if no node decides, so that an outage doesn't let the request pass.
 */
async function take(limiter: Sluice, options: ReserveOptions, need: Need, amounts: Amounts, exhausted?: Decision): Promise<{ lease?: Lease; decision: Decision }> {
  const metersOf = (amount: number) => ({ ...options.meters, [options.meter]: amount })
  const differs = (amount: number | undefined): amount is number => amount !== undefined && amount !== amounts[0]
  const also = options.also?.map((other, i) => {
    const amount = amounts[i + 1]
    return differs(amount) ? { ...keyOf(other), meters: metersOf(amount) } : other
  })
  const minMeters = amounts.map(amount => (amount === undefined ? undefined : { [options.meter]: need.prompt }))
  try {
    const lease = await limiter.take(options.key, { ...options, meters: metersOf(amounts[0]), also }, !options.run, minMeters)
    if (exhausted && !lease.decision!.decided) return { decision: exhausted }
    for (const [i, amount] of amounts.entries()) if (differs(amount)) lease.shareMeters(i)
    return { lease, decision: lease.decision! }
  } catch (error) {
    if (error instanceof LimitReached) return { decision: error.decision }
    if (error instanceof Undecided && exhausted) return { decision: exhausted }
    throw error
  }
}

function stateOf(decision: Pick<Decision, 'meters'> | undefined, meter: string): Meter | undefined {
  return decision && Object.hasOwn(decision.meters, meter) ? decision.meters[meter] : undefined
}

/** Adds the size of the prompt to a denial, and shortens its wait. Nodes of 0.5.0 suggest no shorter wait themselves. */
function explain(denial: Decision, meter: string, { prompt }: Need, amounts: Amounts): Denial {
  if (denial.earlyRetryAfterMs) return Object.assign(denial, { retryAfterMs: denial.earlyRetryAfterMs })
  if (denial.deniedBy !== meter) return denial
  const limit = smallestLimit(denial.meters[meter]!)
  if (denial.reason === 'cost_exceeds_limit' && prompt > limit) return Object.assign(denial, { oversizedPrompt: { tokens: prompt, limit } })
  if (denial.reason !== 'rate_limited') return denial
  const shortWaitMs = randomInt(reservedWaitMs, 2 * reservedWaitMs + 1) // so that not all return at once
  const waits = denial.each.map((each, i) => {
    const state = stateOf(each, meter)
    const waitMs = each.retryAfterMs ?? 0
    if (each.deniedBy !== meter || !state || amounts[i] === undefined || !state.reserved) return waitMs
    const otherLimits = [...each.windows, ...Object.values(each.meters).filter(other => other !== state)]
    const isOnlyReserved = (window: Window) => window.used - state.reserved + Math.max(prompt, 1) <= window.limit
    const ownWaits = state.windows.map(window => Math.min(window.retryAfterMs ?? 0, isOnlyReserved(window) ? shortWaitMs : Infinity))
    return Math.min(waitMs, Math.max(0, ...ownWaits, ...otherLimits.map(other => other.retryAfterMs ?? 0)) || shortWaitMs)
  })
  return Object.assign(denial, { retryAfterMs: Math.max(...waits) })
}
