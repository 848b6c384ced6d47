// Reads parsed JSON whose form can't be trusted.
import { maxCost } from './options.js'

export type Fields = Record<string, unknown>

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns the members of an object, and none for any other value. */
export function fieldsOf(value: unknown): Fields {
  return isObject(value) ? value : {}
}

/** Returns the objects in an array, and none for any other value. */
export function objectsOf(value: unknown): Fields[] {
  return Array.isArray(value) ? value.filter(isObject) : []
}

export function stringOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/**
 * Returns a whole number from -1 to maxCost, or 0 if the value is not a number. Servers that are
 * written in Python also accept a number in a string.
 */
export function integerOf(value: unknown, round: (n: number) => number = Math.trunc): number {
  const isNumber = typeof value === 'number' || /^-?\d+(\.\d+)?$/.test(stringOf(value))
  return isNumber ? round(Math.min(Math.max(Number(value), -1), maxCost)) || 0 : 0
}

/** Reports whether a value is true, or something that lenient servers take for true. */
export function isTrue(value: unknown): boolean {
  if (typeof value === 'number') return integerOf(value) === 1
  return value === true || /^(true|t|yes|y|on|1)$/i.test(stringOf(value))
}

/** Returns undefined if the text is not JSON. */
export function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** A value and its place. The elements of an array have the place of the array. */
export interface Member {
  value: unknown
  name: string
  /** The object that has this member. Absent for the value at which a walk starts. */
  parent?: Member
}

/**
 * Visits a value and everything in it, except arrays themselves. If `visit` returns false for an
 * object, its members are skipped. Deep nesting and cycles are safe.
 */
export function walk(value: unknown, name: string, visit: (member: Member) => boolean | void): void {
  const ancestors = new Set<unknown>()
  const stack: (Member | { leave: unknown })[] = [{ value, name }]
  for (let next = stack.pop(); next; next = stack.pop()) {
    if ('leave' in next) {
      ancestors.delete(next.leave)
      continue
    }
    const { value } = next
    if (ancestors.has(value) || (!Array.isArray(value) && visit(next) === false)) continue
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) continue
    ancestors.add(value)
    stack.push({ leave: value })
    if (Array.isArray(value)) for (const element of value as unknown[]) stack.push({ ...next, value: element })
    else for (const [name, field] of Object.entries(value)) stack.push({ value: field, name, parent: next })
  }
}
