// Reserves the tokens of a request for each of its keys.
import type { Denial } from './contract.js'
import type { Decision, Meter } from './decision.js'
import { LimitReached } from './errors.js'
import type { Estimate } from './estimate.js'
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
    const first = lease.decision!.each[0]!
    // A dry run makes the reservation that an enforced tier would get.
    const state = stateOf(first.wouldDeny, meter) ?? stateOf(first, meter)
    return { lease, amount: state?.fitted ?? wanted }
  } catch (error) {
    throw error instanceof LimitReached ? new LimitReached(explain(error.decision, meter, need)) : error
  }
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
