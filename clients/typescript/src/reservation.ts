// Reserves the tokens of a request for each of its keys.
import type { Denial } from './contract.js'
import { isTighter, type Decision, type Meter } from './decision.js'
import { LimitReached } from './errors.js'
import type { Estimate } from './estimate.js'
import { headersOf } from './headers.js'
import type { Lease } from './lease.js'
import { keyOf, maxCost, type RunOptions } from './options.js'
import type { Sluice } from './sluice.js'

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

export interface ReserveOptions extends RunOptions {
  key: string
  meter: string
  run?: boolean
}

export interface Reservation {
  lease: Lease
  /** The tokens that the first key has reserved. */
  amount: number
  /** Returns the rate limit headers with what is left once the reservation is settled with so many tokens. */
  headersAfter(tokens: number): Record<string, string>
}

/** Reserves tokens, or throws {@link LimitReached}. Each key's leader chooses the amount that suits its limit and balance. */
export async function reserve(limiter: Sluice, options: ReserveOptions, need: Need): Promise<Reservation> {
  const { meter, also = [] } = options
  const wanted = Math.max(Math.min(need.prompt + need.answers, maxCost), 1)
  const minimum = { [meter]: need.prompt }
  // A key with meters of its own is left as the caller gave it.
  const minMeters = [minimum, ...also.map(other => (keyOf(other).meters ? undefined : minimum))]
  try {
    const lease = await limiter.take(options.key, { ...options, meters: { ...options.meters, [meter]: wanted } }, !options.run, minMeters)
    const decision = lease.decision!
    // A dry run makes the reservation that an enforced tier would get.
    const amounts = decision.each.map(d => (stateOf(d.wouldDeny, meter) ?? stateOf(d, meter))?.fitted ?? wanted)
    const at = Date.now()
    const headersAfter = (tokens: number) => {
      const refunds = amounts.map((amount, i) => (minMeters[i] ? amount - tokens : 0))
      return headersOf({ ...decision, each: decision.each, watched: decision.watched, meters: refunded(decision, meter, refunds) }, at)
    }
    return { lease, amount: amounts[0]!, headersAfter }
  } catch (error) {
    throw error instanceof LimitReached ? new LimitReached(explain(error.decision, meter, need)) : error
  }
}

/** Returns a decision's meters after each key has got tokens back, or has been charged more if its refund is negative. */
function refunded(decision: Decision, meter: string, refunds: number[]): Record<string, Meter> {
  const states = decision.each.flatMap((d, i) => {
    const state = stateOf(d, meter)
    if (!state) return []
    const isCounted = !(d.shadow && decision.wouldDeny)
    const remaining = Math.max(0, Math.min(state.remaining + (isCounted ? refunds[i]! : 0), state.limit))
    return { ...state, remaining, allowed: true, shadow: d.shadow, resetAfterMs: state.resetMs }
  })
  return states.length === 0 ? decision.meters : { ...decision.meters, [meter]: states.reduce((a, b) => (isTighter(b, a) ? b : a)) }
}

function stateOf(decision: Pick<Decision, 'meters'> | undefined, meter: string): Meter | undefined {
  return decision && Object.hasOwn(decision.meters, meter) ? decision.meters[meter] : undefined
}

/** Gives a denial the shorter wait that the node suggests, or the size of a prompt that can never fit. */
function explain(denial: Decision, meter: string, { prompt }: Need): Denial {
  if (denial.earlyRetryAfterMs) return Object.assign(denial, { retryAfterMs: denial.earlyRetryAfterMs })
  if (denial.deniedBy !== meter || denial.reason !== 'cost_exceeds_limit') return denial
  const state = denial.meters[meter]!
  const limit = Math.min(state.limit, ...state.windows.map(window => window.limit))
  return prompt > limit ? Object.assign(denial, { oversizedPrompt: { tokens: prompt, limit } }) : denial
}
