// The common checks and results, as they cross between the threads. A flat list of numbers and strings is copied several times
// faster than objects are.
import { resetEndOf, resetFields } from './calendar.js'
import { allowance, hasKeys } from './messages.js'
import type { Call, Calls, Packed, Result, Terms } from './protocol.js'

type CheckCall = Omit<Calls['check'], 'answer'>

/** Takes the place of a number that a result doesn't have. */
const absent = ''

/** Returns a list for checks that all have these terms. */
export function packTerms({ timeoutMs, failsOpen, mayWait }: Terms): Packed {
  return [timeoutMs, Number(failsOpen), Number(mayWait)]
}

/** Adds a call to the list, or returns false if it is no check of one key with nothing but a cost. */
export function packCheck(list: Packed, number: number, { checks, requestId }: CheckCall): boolean {
  const { key, tier, cost, explain, meters, scope } = checks[0]!
  if (checks.length > 1 || cost === undefined || explain || meters || scope) return false
  list.push(number, key, tier, cost, requestId)
  return true
}

export function unpackChecks(list: Packed, each: (call: Call, number: number) => unknown): void {
  const timeoutMs = list[0] as number
  for (let i = 3; i < list.length; i += 5) {
    const check = { key: list[i + 1] as string, tier: list[i + 2] as string, cost: list[i + 3] as number }
    each({ call: 'check', checks: [check], requestId: list[i + 4] as string, timeoutMs, failsOpen: !!list[1], mayWait: !!list[2] }, list[i] as number)
  }
}

/** Adds the result of a check to the list, or returns false if it doesn't allow one key with nothing but numbers. */
export function packResult(list: Packed, number: number, { answer }: Result<'check'>): boolean {
  const d = answer?.decisions.length === 1 ? answer.decisions[0]! : undefined
  if (!d?.allowed || d.windows.length > 0 || d.wouldDeny || d.shadow || hasKeys(d.meters)) return false
  const end = resetEndOf(d)
  list.push(number, d.limit, d.remaining, d.resetAfterMs, d.exactness, end?.unix ?? absent, end?.offset ?? absent)
  return true
}

export function unpackResults(list: Packed, each: (number: number, result: Result<'check'>) => void): void {
  for (let i = 0; i < list.length; i += 7) {
    const decision = allowance(list[i + 1] as number, list[i + 2] as number, list[i + 3] as number, list[i + 4]!)
    const unix = list[i + 5]
    const offset = list[i + 6]
    if (typeof unix === 'number') Object.assign(decision, resetFields({ unix, offset: typeof offset === 'number' ? offset : undefined }))
    each(list[i] as number, { answer: { allowed: true, decisions: [decision] } })
  }
}
