// The API contract: the headers, statuses and bodies that the clients of an API see (docs/contract.md).
import type { Decision, Window } from './decision.js'
import { suggestedWaitMs } from './headers.js'

export { refusalOfError } from './errors.js'
export { headersOf } from './headers.js'
export { refusalOfDenial, refusalOfKey, type Denial, type Refusal } from './refusals.js'

/** A window in the IETF's headers. The name of a meter's window begins with `prefix`. */
type Item = Window & { prefix?: string }

/** Returns the headers of the IETF's draft-ietf-httpapi-ratelimit-headers-12: an item for each window. */
export function ietfHeadersOf(d: Decision): Record<string, string> {
  const limited = Object.keys(d.meters).sort().filter(meter => d.meters[meter]!.limit > 0)
  const windows: Item[] = [...d.windows, ...limited.flatMap(meter => d.meters[meter]!.windows.map(w => ({ ...w, prefix: `${meter}.` })))]
  if (windows.length === 0) return {}
  const seconds = (ms: number) => Math.ceil(ms / 1000)
  const name = ({ prefix = '', calendar, perMs }: Item) => `"${prefix}${calendar ?? (perMs % 1000 === 0 ? `${perMs / 1000}s` : `${perMs}ms`)}"`
  const length = ({ calendar, perMs }: Window) => (perMs % 1000 === 0 && calendar !== 'calendar_month' ? `;w=${perMs / 1000}` : '')
  // By the draft Retry-After should not end before the w of any item, so a longer one is left out.
  const isShown = (ms: number) => seconds(ms) <= seconds(suggestedWaitMs(d) ?? Infinity)
  return {
    'RateLimit-Policy': windows.map(w => `${name(w)};q=${w.limit}${length(w)}`).join(', '),
    RateLimit: windows.map(w => `${name(w)};a=${w.remaining}${isShown(w.resetMs) ? `;w=${seconds(w.resetMs)}` : ''}`).join(', '),
  }
}
