// All nodes of the limiter: how they are found, and which of them is asked next.
import { lookup } from 'node:dns/promises'
import { isIP, isIPv6 } from 'node:net'
import type { Credentials } from './credentials.js'
import { withHint } from './hints.js'
import { Node, partsOf } from './node.js'

/** How often nodes that are not connected are looked for. */
const lookUpEveryMs = 1000

/** Waits until answers are read that have arrived by now. */
export function afterReading(): Promise<void> {
  return new Promise(resolve => setImmediate(() => setImmediate(resolve)))
}

/** All nodes that the target names. */
export class Nodes {
  /** Resolves when each name of the target has been looked up once. */
  readonly firstLookUp: Promise<unknown>
  private all: Node[] = []
  private next = Math.floor(Math.random() * 1000)
  private waiting = new Set<() => void>()
  private readonly timer: NodeJS.Timeout
  private isClosed = false

  /** @param target addresses of nodes, each host:port */
  constructor(
    private readonly target: string[],
    private readonly credentials: Credentials,
  ) {
    this.firstLookUp = Promise.all(target.map(name => this.lookUp(name)))
    this.timer = setInterval(() => this.lookForMissing(), lookUpEveryMs)
    credentials.onChange(() => this.all.forEach(n => n.reconnect()))
  }

  close(): void {
    this.isClosed = true
    clearInterval(this.timer)
    this.all.forEach(n => n.close())
  }

  /** Calls back once, when a node is connected or has lost its connection. Returns a function that ends the wait. */
  onChange(callback: () => void): () => void {
    this.waiting.add(callback)
    return () => this.waiting.delete(callback)
  }

  private readonly changed = () => {
    const waiting = [...this.waiting]
    this.waiting.clear()
    waiting.forEach(callback => callback())
  }

  /** Looks up the names whose nodes may have moved, and whether the network has come back. */
  private lookForMissing(): void {
    this.all.filter(n => !n.isConnected).forEach(n => n.probe())
    for (const name of this.target) {
      const nodes = this.all.filter(n => n.name === name)
      if (nodes.length === 0 || nodes.some(n => !n.isConnected || n.isAvoided)) void this.lookUp(name)
    }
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
    for (const node of this.all.filter(n => n.name === name && !addresses.has(n.address))) {
      this.all = this.all.filter(n => n !== node)
      setTimeout(() => node.close(), 5000).unref() // calls under way can finish
    }
    for (const address of addresses) {
      if (!this.all.some(n => n.address === address)) this.all.push(new Node(address, name, this.credentials, this.changed))
    }
  }

  /**
   * Returns the node to ask now, or undefined if none is connected that is not excluded. Nodes take turns. The caller must
   * ask the node: if it is avoided, others rely on this call to find out whether it answers again.
   * A node that reports NOT_SERVING still forwards calls, so it is the next best after a healthy one.
   */
  pick(excluded: (node: Node) => boolean, now: number): Node | undefined {
    const start = this.next++
    let fallback: Node | undefined
    for (let i = 0; i < this.all.length; i++) {
      const node = this.all[(start + i) % this.all.length]!
      if (!node.isConnected || excluded(node)) continue
      if (node.isServing && node.admit(now)) {
        this.next += i // or else this node would also get the turns of those that were skipped
        return node
      }
      if (!fallback || (fallback.isAvoided && !node.isAvoided)) fallback = node
    }
    return fallback
  }

  /**
   * Returns all nodes, the most promising first, and equal ones in random order. Unlike {@link pick} it changes nothing.
   *
   * @param prefer the address of the node that comes first among equals
   */
  ranked(prefer?: string): Node[] {
    if (this.isClosed) return []
    const penaltyOf = (node: Node) => (!node.isConnected ? 6 : node.isAvoided ? 4 : !node.isServing ? 2 : 0)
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
