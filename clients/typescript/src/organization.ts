// Converts the organization objects of a lookup endpoint to messages, with the same leniency as a node.
import type * as message from './messages.js'
import { checkText, maxCost, wrong } from './options.js'

/**
 * A customer's account, as your lookup endpoint returns it. Other fields are ignored.
 *
 * Only `id` is required. The rest describes the plan, in case neither the policy nor a node's lookup cache knows the
 * organization, as after a restart. Nodes never cache it.
 */
export interface Organization {
  /** 1 to 200 bytes. */
  id: string | number | bigint
  /** The name of a tier in the policy. */
  tier?: string | null
  /** Custom limits in place of `tier`, such as `=600/1m;20`. */
  limits?: string | null
  /** The billing day, from 1 to 31. A string such as `'07'` works too. */
  renews_on?: number | string | null
  /** The same as `renews_on`, and used if that is absent. */
  renewsOn?: number | string | null
  /** Monthly limits that replace the tier's, for `requests` and for meters. Above 1,000,000,000 counts as that, and 0 as 1. */
  quota?: Readonly<Record<string, number | string | bigint | null | undefined>> | null
  /** `active` (the default), `suspended` or `revoked`. */
  status?: string | null
  /** A name for people. Only its first 200 characters are sent. */
  name?: string | null
}

const maxIdBytes = 200
const maxNameLength = 200
const maxQuotaLimits = 65 // requests, and the most meters that a tier can have

/** Returns the ID of an organization as text, or '' if it has no valid one. */
export function idOf(organization: unknown): string {
  try {
    return textOf('id', fieldsOf(organization).id, maxIdBytes)
  } catch {
    return ''
  }
}

/**
 * Throws a SluiceError for what can't be encoded or is oversized, because that would fail the whole request. The nodes check
 * the rest. `pointer` is the organization's JSON pointer, for errors.
 */
export function messageOf(organization: unknown, pointer: string): message.Organization {
  const fields = fieldsOf(organization)
  const id = textOf(`${pointer}/id`, fields.id, maxIdBytes)
  if (!id) throw wrong(`${pointer}/id`, 'is required')
  return {
    id,
    tier: textOf(`${pointer}/tier`, fields.tier, 64),
    limits: textOf(`${pointer}/limits`, fields.limits, 256),
    renewsOn: dayOf(`${pointer}/renews_on`, fields.renews_on ?? fields.renewsOn),
    quota: quotaOf(`${pointer}/quota`, fields.quota),
    status: checkText(`${pointer}/status`, fields.status ?? '', 0, 64), // false may mean "not active", so it is not absent
    name: textOf(`${pointer}/name`, shortened(fields.name), 4 * maxNameLength),
  }
}

function fieldsOf(organization: unknown): Partial<Record<keyof Organization, unknown>> {
  return typeof organization === 'object' && organization !== null ? organization : { id: organization }
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]'
}

/** Reports whether a lookup treats the value as absent. 0 is not, because it can be an ID. */
function isEmpty(value: unknown): boolean {
  if (Array.isArray(value) || isRecord(value)) return Object.keys(value).length === 0
  return value === undefined || value === null || value === false || value === ''
}

function textOf(pointer: string, value: unknown, maxBytes: number): string {
  if (isEmpty(value)) return ''
  if (typeof value === 'number' && !Number.isSafeInteger(value)) throw wrong(pointer, 'is not a safe integer: pass a string or a bigint')
  return checkText(pointer, typeof value === 'number' || typeof value === 'bigint' ? String(value) : value, 0, maxBytes)
}

function shortened(name: unknown): unknown {
  if (typeof name !== 'string' || name.length <= maxNameLength) return name
  return Iterator.from(name).take(maxNameLength).toArray().join('')
}

function dayOf(pointer: string, value: unknown): number {
  const day = isEmpty(value) ? 0 : wholeNumberOf(value, 0, 31)
  if (day === undefined) throw wrong(pointer, 'must be a day of the month, from 1 to 31')
  return day
}

function quotaOf(pointer: string, value: unknown): Record<string, number> {
  if (isEmpty(value)) return {}
  if (!isRecord(value)) throw wrong(pointer, 'must be an object, such as { requests: 150000 }')
  const given = Object.entries(value).filter(([, limit]) => !isEmpty(limit))
  if (given.length > maxQuotaLimits) throw wrong(pointer, `has ${given.length} limits, may have ${maxQuotaLimits}`)
  const limits = given.map(([name, units]) => {
    if (!/^[a-z][a-z0-9-]{0,31}$/.test(name)) throw wrong(pointer, 'each name must be requests or the name of a meter')
    const limit = wholeNumberOf(units, 0, Infinity)
    if (limit === undefined) throw wrong(`${pointer}/${name}`, `must be a whole number from 1 to ${maxCost}`)
    return [name, Math.min(Math.max(limit, 1), maxCost)] as const
  })
  return Object.fromEntries(limits)
}

/** Database drivers return a number as 7, 7n, '7.0' or '07'. Returns undefined for anything else. */
function wholeNumberOf(value: unknown, min: number, max: number): number | undefined {
  const isNumeric = typeof value === 'number' || typeof value === 'bigint' || (typeof value === 'string' && /^\d+(\.\d*)?$/.test(value))
  const number = isNumeric ? Number(value) : NaN
  return Number.isInteger(number) && number >= min && number <= max ? number : undefined
}
