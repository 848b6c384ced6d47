// Maps the keys of express-rate-limit, which can be any value, to keys that nodes accept.
import { createHash, randomUUID } from 'node:crypto'
import { isKey } from './http.js'

/** Starts every hashed key. A string that starts with it is hashed too, so that it cannot collide with another key's hash. */
const marker = 'sluice-sha256:'

/** An object keeps its key even if it changes later, as it does in the built-in store. */
const objectKeys = new WeakMap<object, string>()

/** Returns the key that nodes count a value under. Valid strings stay as they are, and numbers become their digits. */
export function storeKeyOf(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return isKey(value) && !value.startsWith(marker) ? value : hashed('string', value)
    case 'number':
    case 'bigint':
      return storeKeyOf(String(value))
    case 'object':
    case 'function':
      return value === null ? hashed('null', '') : objectKeyOf(value)
    default:
      return hashed(typeof value, String(value))
  }
}

function objectKeyOf(value: object): string {
  return objectKeys.getOrInsertComputed(value, () => hashed('object', contentOf(value) ?? randomUUID()))
}

/** Returns text that identifies an object in every process: its JSON, or else its own `toString`. Undefined if it has neither. */
function contentOf(value: object): string | undefined {
  if (typeof value === 'function') return undefined
  try {
    const json = JSON.stringify(value, (_name, field: unknown) => (typeof field === 'bigint' ? String(field) : field))
    if (json && json !== '{}') return json
    const text = (value as { toString(): string }).toString()
    return text.startsWith('[object ') ? undefined : text
  } catch {
    return undefined // it is circular, or has no prototype
  }
}

/** Hashes UTF-16, because UTF-8 would turn all lone surrogates into the same character. */
function hashed(type: string, text: string): string {
  return marker + createHash('sha256').update(`${type}:${text}`, 'utf16le').digest('hex')
}
