// Keeps a run from counting a request again that the middleware has counted.
//
// The middleware's count pays for one run, so a request that starts three runs counts three times in all. A WebSocket, or work
// that outlives its request, therefore can't start any number of runs for free.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { AcquireRequest } from './messages.js'
import type { Key } from './options.js'

/** The keys for which one middleware has counted a request. */
export interface Count {
  limiter: object
  keys: Key[]
  isClaimed?: boolean
}

const counts = new AsyncLocalStorage<Count[]>()

/** Calls `serve`, whose runs can then claim the count, if there is one. */
export function withCount(count: Count | undefined, serve: () => void): void {
  if (count) counts.run([...(counts.getStore() ?? []), count], serve)
  else serve()
}

/**
 * Claims a count of the current request that pays for some of `runs`, and removes their costs. `hasOwnCost` tells by its index
 * whether a key has a cost of its own. If the runs don't start, reset `isClaimed` in the result.
 */
export function claimCount(limiter: object, runs: AcquireRequest[], hasOwnCost: (index: number) => boolean): Count | undefined {
  for (const count of counts.getStore() ?? []) {
    if (count.isClaimed || count.limiter !== limiter) continue
    const paid = runs.filter((run, i) => !hasOwnCost(i) && paysFor(count, run))
    // A key and its organization share a lease ID only if they have the same cost.
    const splitsPair = runs.some((run, i) => run.tier === '@organization' && !hasOwnCost(i) && !paid.includes(run))
    if (paid.length === 0 || splitsPair) continue
    for (const run of paid) run.requestCost = undefined
    count.isClaimed = true
    return count
  }
  return undefined
}

/** A reservation without meters consists of its cost, so it keeps that. */
function paysFor({ keys }: Count, run: AcquireRequest): boolean {
  return run.requestCost === 1 && !(run.withoutSlot && !run.meters) && keys.some(({ key, tier }) => key === run.key && (tier ?? '') === run.tier)
}
