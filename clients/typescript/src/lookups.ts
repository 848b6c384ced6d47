// Repeats a call that was denied only because the node was still looking its key up.
import type { CallOptions, Outcome } from './call.js'

/** Reports whether a node is still looking a key up. It has then counted nothing for this try. */
export function isLookupPending(results: { reason: string | number }[]): boolean {
  return results.some(result => result.reason === 'REASON_LOOKUP_PENDING')
}

/**
 * Sends the request once more with the extended timeout, if the call may wait. Returns the denial
 * if it may not, or if the repeat gets no decision.
 */
export async function awaitLookup<T>(
  denial: Outcome<T>,
  options: CallOptions,
  send: (options: CallOptions) => Promise<Outcome<T>>,
): Promise<Outcome<T>> {
  if (!(await options.wait?.extendForLookup())) return denial
  const repeat = await send({ ...options, lookupNode: denial.node })
  return { answer: repeat.answer ?? denial.answer, maybeDone: denial.maybeDone || repeat.maybeDone }
}
