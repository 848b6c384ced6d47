// All nodes of the limiter: how they are found, and which of them is asked next.
import { lookup } from 'node:dns/promises'
import { isIP, isIPv6 } from 'node:net'
import { Cluster } from './cluster.js'
import type { Credentials } from './credentials.js'
import { withHint } from './hints.js'
import { Node, partsOf } from './node.js'

/** How often nodes that are not connected are looked for. */
const lookUpEveryMs = 1000

/** Waits until answers are read that have arrived by now. */
export function afterReading(): Promise<void> {
  return new Promise(resolve => setImmediate(() => setImmediate(resolve)))
}

/** How long the connection of a node that is gone stays open for its calls in flight. */
const closeAfterMs = 5000

/** How a member that was never reached is tried. The longest pause lets the nodes' alert about rejected callers end. */
const dialForMs = 3000
const minDialPauseMs = 1000
const dialPauseFactor = 4
const maxDialPauseMs = 1_800_000

/** The nodes that the target names (the seeds), and the members of their cluster. */
export class Nodes {
  /** Resolves when each name of the target has been looked up once. */
  readonly firstLookUp: Promise<unknown>
  readonly cluster = new Cluster()
  /** Those that may be called: the seeds, and the members that the client can reach. */
  private all: Node[] = []
  /** All that have a connection or try to get one, by address. */
  private readonly known = new Map<string, Node>()
  /** The addresses that each name of the target stands for. */
  private readonly resolved = new Map<string, Set<string>>()
  /** The last try to reach each member that isn't a seed, and the pause after it. */
  private readonly dials = new Map<string, { endsAt: number; pauseMs: number }>()
  private readonly seedsRespondBy = performance.now() + 1000
  private isLookingUp = false
  private next = Math.floor(Math.random() * 1000)
  private waiting = new Set<() => void>()
  private readonly timer: NodeJS.Timeout
  private isClosed = false

  /** @param target addresses of nodes, each host:port */
  constructor(
    private readonly target: string[],
    private readonly credentials: Credentials,
    private readonly targetOnly = false,
  ) {
    this.firstLookUp = Promise.all(target.map(name => this.lookUp(name)))
    this.timer = setInterval(() => this.lookForMissing(), lookUpEveryMs)
    credentials.onChange(() => this.known.forEach(n => n.reconnect()))
  }

  close(): void {
    this.isClosed = true
    clearInterval(this.timer)
    this.known.forEach(n => n.close())
  }

  /** Calls back once, when a node is connected or has lost its connection. Returns a function that ends the wait. */
  onChange(callback: () => void): () => void {
    this.waiting.add(callback)
    return () => this.waiting.delete(callback)
  }

  private readonly changed = () => {
    if (!this.isClosed) this.followMembers()
    const waiting = [...this.waiting]
    this.waiting.clear()
    waiting.forEach(callback => callback())
  }

  private readonly isSeed = (node: Node): boolean => this.resolved.values().some(addresses => addresses.has(node.address))

  /** Connects to new members, and closes the nodes that are neither seeds nor members any more. */
  private followMembers(): void {
    const { cluster, known, dials } = this
    cluster.update([...known.values()], this.isSeed)
    const addresses = cluster.topology?.nodes.map(member => member.address) ?? []
    for (const node of known.values()) if (!this.isSeed(node) && !addresses.includes(node.address)) this.retire(node)
    for (const address of dials.keys()) if (!addresses.includes(address)) dials.delete(address)
    for (const address of this.addressesToDial()) this.dial(address)
    this.all = [...known.values()].filter(node => cluster.members.has(node) || this.isSeed(node))
  }

  private addressesToDial(): string[] {
    const { topology } = this.cluster
    if (this.targetOnly || !topology || topology.nodes.length === 1) return []
    if (topology.requiresTls === !this.credentials.usesTLS) return [] // the target is a proxy that adds or removes TLS
    // A target with several addresses lists nodes, perhaps by the only names that their certificates have.
    const listed = this.target.length > 1 ? [...this.known.values()].filter(this.isSeed).map(seed => seed.memberName) : []
    const isIncomplete = listed.includes('') || this.resolved.size < this.target.length
    if (isIncomplete && performance.now() < this.seedsRespondBy) return []
    return topology.nodes.flatMap(({ name, address }) => (listed.includes(name) || this.target.includes(address) ? [] : address))
  }

  /** Connects to a member, unless it was never reached and it is too early for another try. */
  private dial(address: string): void {
    const now = performance.now()
    const last = this.dials.get(address)
    if (this.known.has(address) || (last && now < last.endsAt + last.pauseMs)) return
    const pauseMs = last ? Math.min(dialPauseFactor * last.pauseMs, maxDialPauseMs) : minDialPauseMs
    this.dials.set(address, { endsAt: now + dialForMs, pauseMs })
    this.known.set(address, new Node(address, nameOfMember(address, this.target[0]!), this.credentials, this.changed))
  }

  private retire(node: Node): void {
    this.known.delete(node.address)
    if (node.wasReached || this.all.includes(node)) setTimeout(() => node.close(), closeAfterMs).unref()
    else setImmediate(() => node.close())
  }

  /** Gives up on members that weren't reached in time. Looks for nodes that have moved, and whether the network has come back. */
  private lookForMissing(): void {
    for (const [address, { endsAt }] of this.dials) {
      const node = this.known.get(address)
      if (node && !node.wasReached && !this.isSeed(node) && performance.now() >= endsAt) this.retire(node)
    }
    this.followMembers()
    this.known.forEach(n => n.isConnected || n.probe())
    if (!this.isLookingUp) void this.lookUpAgain()
  }

  /** Looks up one name at a time, because a slow lookup blocks one of the few threads that the application's lookups need too. */
  private async lookUpAgain(): Promise<void> {
    this.isLookingUp = true
    await this.firstLookUp
    for (const name of this.target) {
      const nodes = [...(this.resolved.get(name) ?? [])].map(address => this.known.get(address)!)
      if (nodes.length === 0 || nodes.some(n => !n.isConnected || n.isAvoided)) await this.lookUp(name)
    }
    this.isLookingUp = false
  }

  /** Finds the addresses of a name. Those that are new are connected, and those that are gone are closed. */
  private async lookUp(name: string): Promise<void> {
    const { host, port } = partsOf(name)
    let found = [host]
    if (!isIP(host)) {
      try {
        found = (await lookup(host, { all: true })).map(a => a.address)
      } catch {
        return // the old addresses may still be right, and the name is looked up again soon
      }
    }
    if (this.isClosed) return
    const addresses = new Set(found.map(ip => (isIPv6(ip) ? `[${ip}]:${port}` : `${ip}:${port}`)))
    this.resolved.set(name, addresses)
    for (const address of addresses) {
      const known = this.known.get(address)
      if (known && (known.wasReached || !this.dials.delete(address))) continue
      if (known) this.retire(known) // it was dialed as a member, perhaps with a name that its certificate lacks
      this.known.set(address, new Node(address, name, this.credentials, this.changed))
    }
    this.followMembers()
  }

  /**
   * Returns the node to ask now, or undefined if none is connected that is not excluded. That is the partition's leader if
   * possible. Otherwise the nodes take turns, and members come before a seed that may lead to any of them. The caller must
   * ask the node: if it is avoided, others rely on this call to find out whether it answers again.
   * A node that is not wanted still forwards calls, so it is the next best after a healthy one.
   */
  pick(excluded: (node: Node) => boolean, now: number, partition?: number): Node | undefined {
    const { cluster } = this
    const leader = cluster.leaderOf(partition)
    if (leader?.isConnected && this.isWanted(leader) && !excluded(leader) && leader.admit(now)) return leader
    const start = this.next++
    let best: Node | undefined
    let seed: Node | undefined
    for (let i = 0; i < this.all.length; i++) {
      const node = this.all[(start + i) % this.all.length]!
      if (!node.isConnected || excluded(node)) continue
      if (cluster.members.size > 0 && !cluster.members.has(node)) {
        if (this.isWanted(node) && !node.isAvoided) seed ??= node
      } else if (this.isWanted(node) && node.admit(now)) {
        this.next += i // or else this node would also get the turns of those that were skipped
        return node
      }
      if (!best || (best.isAvoided && !node.isAvoided)) best = node
    }
    return seed ?? best
  }

  /** Reports whether neither the node nor its cluster asks callers to go elsewhere. */
  isWanted(node: Node): boolean {
    return node.isServing && !this.cluster.unwanted.has(node)
  }

  /**
   * Returns all nodes, the most promising first, and equal ones in random order. Unlike {@link pick} it changes nothing.
   *
   * @param prefer the address of the node that comes first among equals
   */
  ranked(prefer?: string): Node[] {
    if (this.isClosed) return []
    const penaltyOf = (node: Node) => (!node.isConnected ? 6 : node.isAvoided ? 4 : !this.isWanted(node) ? 2 : 0)
    const rankOf = (node: Node) => penaltyOf(node) + (node.address === prefer ? 0 : 1) + Math.random()
    const ranks = this.all.map(node => ({ node, rank: rankOf(node) }))
    return ranks.sort((a, b) => a.rank - b.rank).map(({ node }) => node)
  }

  /** Returns why a node is not connected, to be put behind another message. Empty: nobody knows yet. */
  async whyNotConnected(): Promise<string> {
    if (this.isClosed) return ': the client is closed'
    const node = this.all.find(n => !n.isConnected)
    if (!node) return this.all.length === 0 ? ': DNS has no address for it' : ''
    let why = ''
    const cancel = node.send('CheckBatch', { checks: [] }, { timeoutMs: 1, patienceMs: 1 }, '', error => (why ||= error?.details ?? '')) // grpc tells it to calls only
    await afterReading()
    cancel()
    return withHint(why.replace(/^.*Last error: (Error: )?(.*?)( \(\d{4}-[^)]*\))?\. Resolution note:.*$/s, `: ${node.address}: $2`))
  }

  /** Reports whether there is another connected node than those excluded, and whether it may well answer. */
  hasOther(excluded: (node: Node) => boolean): boolean {
    return this.all.some(n => n.isConnected && !n.isAvoided && !excluded(n))
  }
}

/**
 * Returns the name that a member's certificate must have, with a port. Members usually advertise IP addresses that no certificate
 * has, and share the name that the target has.
 */
function nameOfMember(address: string, seed: string): string {
  return isIP(partsOf(address).host) && !isIP(partsOf(seed).host) ? seed : address
}
