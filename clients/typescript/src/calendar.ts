// The ends of calendar windows' periods, as messages have them.
import { hasKeys, type Decision, type MeterState, type WindowState } from './messages.js'

/** The longest wait that the API's fields can hold, 49 days. A month can last up to 61 after its renewal day was changed. */
const longestWaitMs = 2 ** 32 - 1

/** Returns when a reset ends, if a calendar window renews then. */
export function resetAtOf({ calendarReset, resetUnix }: Partial<Decision | MeterState>): Date | undefined {
  return calendarReset ? new Date(Number(resetUnix) * 1000) : undefined
}

/** Returns when the period of a calendar window ends, and undefined for a sliding one. */
export function endOf({ endsUnix }: WindowState): Date | undefined {
  return Number(endsUnix) ? new Date(Number(endsUnix) * 1000) : undefined
}

function isCut(state: Partial<Decision | WindowState>): boolean {
  return state.resetAfterMs === longestWaitMs
}

function hasCutWait(state: Partial<Decision | MeterState>): boolean {
  return isCut(state) || (state.windows?.some(isCut) ?? false)
}

/** Returns a decision in which each wait that was too long for the API lasts until the end of its period. */
export function withFullWaits<T extends Partial<Decision>>(decision: T): T {
  if (!hasCutWait(decision) && !(hasKeys(decision.meters) && Object.values(decision.meters!).some(hasCutWait))) return decision
  const now = Date.now()
  const extend = <S extends Partial<Decision | WindowState>>(state: S, end: Date | undefined): S => {
    if (!end || !isCut(state)) return state
    const waitMs = Math.max(longestWaitMs, end.getTime() - now)
    return { ...state, resetAfterMs: waitMs, ...(state.retryAfterMs === longestWaitMs && { retryAfterMs: waitMs }) }
  }
  const extendAll = <S extends Partial<Decision | MeterState>>(state: S): S => ({
    ...extend(state, resetAtOf(state)),
    windows: state.windows?.map(w => extend(w, endOf(w))),
  })
  const meters = Object.entries(decision.meters ?? {}).map(([name, m]) => [name, extendAll(m)] as const)
  return { ...extendAll(decision), meters: Object.fromEntries(meters) }
}
