// The ends of the periods of calendar windows and fixed windows, as messages have them.
import { hasKeys, type Decision, type MeterState, type WindowState } from './messages.js'

/** The longest wait that the API's fields can hold, 49 days. A month can last up to 61 after its renewal day was changed. */
const longestWaitMs = 2 ** 32 - 1

/** The exact end of a period. */
export interface PeriodEnd {
  unix: number
  /** Seconds ahead of UTC. It is undefined for a calendar window in UTC. */
  offset?: number
}

/** Returns the end of the period with which a reset ends, if there is one. */
export function resetEndOf({ calendarReset, resetUnix, resetOffset }: Partial<Decision | MeterState>): PeriodEnd | undefined {
  return calendarReset || resetOffset !== undefined ? { unix: Number(resetUnix), offset: resetOffset } : undefined
}

/** Returns the end of a window's period, if it has periods. */
export function endOf({ endsUnix, periodEnd }: WindowState): PeriodEnd | undefined {
  if (periodEnd) return { unix: Number(periodEnd.unix), offset: periodEnd.offset }
  return Number(endsUnix) ? { unix: Number(endsUnix) } : undefined
}

/** Returns the fields of a message whose reset ends with this period, or with none. */
export function resetFields(end: PeriodEnd | undefined): Pick<Decision, 'calendarReset' | 'resetUnix' | 'resetOffset'> {
  return { calendarReset: end !== undefined && end.offset === undefined, resetUnix: end?.unix, resetOffset: end?.offset }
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
  const extend = <S extends Partial<Decision | WindowState>>(state: S, end: PeriodEnd | undefined): S => {
    if (!end || !isCut(state)) return state
    const waitMs = Math.max(longestWaitMs, end.unix * 1000 - now)
    return { ...state, resetAfterMs: waitMs, ...(state.retryAfterMs === longestWaitMs && { retryAfterMs: waitMs }) }
  }
  const extendAll = <S extends Partial<Decision | MeterState>>(state: S): S => ({
    ...extend(state, resetEndOf(state)),
    windows: state.windows?.map(w => extend(w, endOf(w))),
  })
  const meters = Object.entries(decision.meters ?? {}).map(([name, m]) => [name, extendAll(m)] as const)
  return { ...extendAll(decision), meters: Object.fromEntries(meters) }
}
