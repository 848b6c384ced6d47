// The application thread's part of Sluice.usage: it splits the list into requests, and puts their results together.
import { errorOf, SluiceError } from './errors.js'
import type * as message from './messages.js'
import { checkNumber, checkRequestId, wrong } from './options.js'
import { idOf, messageOf } from './organization.js'
import { OrganizationUsage, type UsageResult } from './organizationusage.js'
import type { Ask, UsageItem } from './protocol.js'

export interface ReadUsageOptions {
  /** How long each request of up to 1,000 organizations may take, with all its tries. Default: 10,000. */
  timeoutMs?: number
  /** The ID under which nodes log the requests. */
  requestId?: string
}

/** How many organizations a node accepts in one request. */
const maxItems = 1000

export async function readUsage(ask: Ask, organizations: readonly unknown[], options: ReadUsageOptions): Promise<UsageResult[]> {
  if (!Array.isArray(organizations)) throw wrong('organizations', "must be an array, such as ['org_17'] or [{ id: 'org_17', tier: 'pro' }]")
  const timeoutMs = checkNumber('timeoutMs', options.timeoutMs ?? 10_000, 1, 600_000)
  const requestId = checkRequestId(options.requestId)
  const results: UsageResult[] = []
  let address: string | undefined
  for (let start = 0; start < organizations.length; start += maxItems) {
    const items = Array.from(organizations.slice(start, start + maxItems), (organization, i) => prepare(organization, start + i))
    const valid = items.filter((item): item is message.Organization => !('error' in item))
    let received: UsageItem[] = []
    if (valid.length > 0) {
      const { answer, failure } = await ask({ call: 'usage', organizations: valid, prefer: address, requestId, timeoutMs })
      if (failure) throw errorOf(failure)
      received = answer.items
      address = answer.address
    }
    let next = 0
    results.push(...items.map((item, i) => ('error' in item ? item : resultOf(received[next++]!, item.id, start + i))))
  }
  return results
}

/** Returns the message for an organization, or its result if it can't be sent. */
function prepare(organization: unknown, index: number): message.Organization | { id: string; error: SluiceError } {
  try {
    return messageOf(organization, `/organizations/${index}`)
  } catch (error) {
    if (!(error instanceof SluiceError)) throw error
    return { id: idOf(organization), error }
  }
}

/** Converts the result for the organization at `index` in the caller's list. */
function resultOf({ usage, failure }: UsageItem, id: string, index: number): UsageResult {
  if (usage) return { id, usage: new OrganizationUsage(usage) }
  return { id, error: errorOf({ ...failure, message: failure.message.replace(/^\/organizations\/\d+/, `/organizations/${index}`) }) }
}
