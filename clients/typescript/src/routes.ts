// Which partition counts a key, so that its calls can go straight to that partition's leader.
//
// The hash of a key says so, unless the key has only its organization's limits. A node that has to forward a call names the
// right partition in its response. A wrong partition costs one more hop between nodes, and never a wrong decision.
import { remainderOf, siphash, type Hash } from './siphash.js'

export const maxPartitions = 2 ** 16

/** The table takes 2 MiB. A key can be in one of the ways of its set. With 200,000 keys, about 2% of them don't fit. */
const sets = 2 ** 17
const ways = 4

/** Any node gives these denials by itself, so they say nothing about the key's partition. */
const unrouted = new Set<string | number>(['REASON_KEY_UNKNOWN', 'REASON_KEY_REVOKED', 'REASON_KEY_SUSPENDED', 'REASON_LOOKUP_PENDING'])

export interface Route {
  partition: number
  /** False if the key is new to this process, and may be counted for an organization in another partition. */
  isKnown: boolean
  hash: Hash
}

export class Routes {
  private readonly ofKeys: Int32Array
  private readonly ofOrganizations: Int32Array
  /**
   * Is made when a node first corrects a hash, and then has all keys that were decided. Each entry has a tag of the key's hash in
   * its upper half, and the partition. 0 is a free one. If two keys have the same tag, the next response corrects the entry.
   */
  private table: Uint32Array | undefined

  constructor(
    readonly routingKey: Buffer,
    readonly partitions: number,
  ) {
    const wordsAt = (...offsets: number[]) => Int32Array.from(offsets, offset => routingKey.readInt32LE(offset))
    this.ofKeys = wordsAt(0, 4, 8, 12)
    this.ofOrganizations = wordsAt(8, 12, 0, 4)
  }

  find(key: string, tier: string): Route {
    const hash = siphash(tier === '@organization' ? this.ofOrganizations : this.ofKeys, key)
    const entry = this.table?.[wayOf(this.table, hash)] ?? 0
    if (entry >>> 16 === tagOf(hash)) return { partition: entry & 0xffff, isKnown: true, hash }
    return { partition: remainderOf(hash, this.partitions), isKnown: !this.table, hash }
  }

  /** Takes in a node's result for the key, and corrects the route. */
  learn(route: Route, result: { partition?: number; reason: string | number }): void {
    const { partition = route.partition } = result
    const isNews = partition !== route.partition || (!route.isKnown && !unrouted.has(result.reason))
    if (!isNews || partition >= this.partitions) return
    route.partition = partition
    this.table ??= new Uint32Array(sets * ways)
    this.table[wayOf(this.table, route.hash)] = (tagOf(route.hash) << 16) | partition
  }
}

function tagOf(hash: Hash): number {
  return hash.high >>> 16 || 1
}

/** Returns the index of a hash's entry, or else that of a free one, or else one to replace. */
function wayOf(table: Uint32Array, hash: Hash): number {
  const first = (hash.low % sets) * ways
  for (let i = first; i < first + ways; i++) {
    if (table[i] === 0 || table[i]! >>> 16 === tagOf(hash)) return i // entries are never freed, so the free ways come last
  }
  return first + Math.floor(Math.random() * ways)
}
