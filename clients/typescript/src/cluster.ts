// The cluster as its nodes describe it: who the members are, and which of them leads which partition.
//
// A member gets calls only while its own topology shows that it is that member of this cluster. So an address that is
// unreachable, leads elsewhere or rejects the client's credentials is never used, and a client that can reach only a load
// balancer stays with that.
import type { Topology } from './messages.js'
import type { Node } from './node.js'
import { Routes, type Route } from './routes.js'

export class Cluster {
  /** Undefined until a node has sent its topology. */
  routes: Routes | undefined
  /** It stays while no node sends one, as the target's nodes may never come back. */
  topology: Topology | undefined
  /** The members that the client can reach. */
  members = new Set<Node>()
  /** Those that are draining or set aside. */
  unwanted = new Set<Node>()
  private byNumber: (Node | undefined)[] = []

  /** Takes in the topologies that the nodes have now. The target names the seeds. */
  update(nodes: Node[], isSeed: (node: Node) => boolean): void {
    // The address of a former member may lead to another cluster.
    const hasOurKey = (node: Node) => node.topology && this.topology?.routingKey.equals(node.topology.routingKey)
    const isVerified = (node: Node) => (isSeed(node) ? node.topology : node.isVerified && hasOurKey(node))
    // After a restart of all nodes there is no view to compare with. The key must be enough until a seed is back.
    const isTrusted = nodes.some(isVerified) ? isVerified : (node: Node) => node.wasReached && hasOurKey(node)
    const trusted = nodes.filter(isTrusted)
    const fresh = trusted.filter(node => !node.isAvoided)
    const topology = choose(fresh.length > 0 ? fresh : trusted)
    this.topology = topology ?? this.topology
    // Views differ even between two clusters with the same key and the same node names.
    for (const node of nodes.filter(node => hasOurKey(node) && node.topology!.viewId === topology?.viewId)) {
      node.wasReached = true
      node.isVerified ||= isTrusted === isVerified
    }
    const ours = nodes.filter(node => isTrusted(node) && hasOurKey(node))
    const members = topology?.nodes ?? []
    this.byNumber = members.map(({ name, address }) => {
      const own = ours.filter(node => node.memberName === name)
      return own.find(node => node.address === address || node.name === address) ?? own.find(isSeed)
    })
    this.members = new Set(this.byNumber.flatMap(node => node ?? []))
    this.unwanted = new Set(members.flatMap((member, i) => (member.draining || member.setAside ? (this.byNumber[i] ?? []) : [])))
    if (!topology) return
    const { routingKey, holders } = topology
    if (!this.routes?.routingKey.equals(routingKey) || this.routes.partitions !== holders.length) this.routes = new Routes(routingKey, holders.length)
  }

  /** Returns the leader of a partition if it is known and reachable. */
  leaderOf(partition: number | undefined): Node | undefined {
    const number = partition === undefined ? 0 : this.topology?.holders[partition]
    return number ? this.byNumber[number - 1] : undefined
  }

  /** Returns a number that is equal for keys which certainly have the same leader, or 0. */
  groupOf(route: Route | undefined): number {
    return route?.isKnown ? (this.topology?.holders[route.partition] ?? 0) : 0
  }
}

/** Returns the newest topology with the view that most nodes have. A node that is cut off from the others, or hangs, is outvoted. */
function choose(nodes: Node[]): Topology | undefined {
  const topologies = nodes.toSorted((a, b) => b.topologyAt - a.topologyAt).map(node => node.topology!)
  const voters = new Map<string, Set<string>>()
  for (const { viewId, answeredBy } of topologies) voters.getOrInsert(viewId, new Set()).add(answeredBy)
  return topologies.sort((a, b) => voters.get(b.viewId)!.size - voters.get(a.viewId)!.size)[0]
}
