// Repeats a call that was denied only because the node was still looking its key up.
import type { CallOptions, Outcome } from './call.js'
import { minRetryMs } from './deadline.js'

type Reasons = { reason: string | number }[]

/** Reports whether a node is still looking a key up. It has then counted nothing for this try. */
export function isLookupPending(results: Reasons): boolean {
  return results.some(result => result.reason === 'REASON_LOOKUP_PENDING')
}

/**
 * Sends the request again to the node that is looking the key up: first in the time that is left, if the node was told not to wait,
 * and then with the extended timeout, if the call may wait. Returns the denial if no repeat gets a decision.
 */
export async function awaitLookup<T extends { decisions: Reasons } | { results: Reasons }>(
  denial: Outcome<T>,
  options: CallOptions,
  send: (options: CallOptions) => Promise<Outcome<T>>,
): Promise<Outcome<T>> {
  let outcome = denial
  const repeat = async () => {
    const { answer = outcome.answer, maybeDone } = await send({ ...options, group: undefined, lookupNode: denial.node })
    outcome = { answer, maybeDone: outcome.maybeDone || maybeDone }
  }
  if (denial.skippedLookup && options.deadline.leftMs() >= minRetryMs) await repeat()
  const answer = outcome.answer!
  if (isLookupPending('decisions' in answer ? answer.decisions : answer.results) && (await options.wait?.extendForLookup())) await repeat()
  return outcome
}
