// Random IDs. Asking the system for a few bytes costs as much as the rest of a check, so they are fetched for many at once.
import { randomBytes } from 'node:crypto'

let digits = ''
let used = 0

/** Returns so many random hexadecimal digits, up to 4,096. */
export function randomHex(length: number): string {
  if (used + length > digits.length) [digits, used] = [randomBytes(2048).toString('hex'), 0]
  return digits.slice(used, (used += length))
}
