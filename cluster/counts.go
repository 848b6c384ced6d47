package cluster

import (
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Counts says what a node has done since it started.
type Counts struct {
	Views    uint64 // how many views it went by, one after the other
	Rounds   ownership.RoundCounts
	Lost     uint64 // partitions that it began with nothing, as holder and copies were gone, or whose stored counts are lost
	Waited   uint64 // calls that had to wait at first, as no node with a permit was known
	Received uint64 // calls that other nodes forwarded to this one
	Refused  uint64 // of these, checks and acquisitions that were rejected because this node was overloaded
	// Forwarded has the calls that this node forwarded and that came back, by outcome.
	Forwarded struct{ Decided, Undecided, Unknown, Failed uint64 }
	// RefusedPeers and RefusedGossip count the connections of other nodes that this one refused at its two ports, by reason. There
	// are few reasons.
	RefusedPeers, RefusedGossip map[string]uint64
	// LongestLock is the longest time for which one event kept all others from the machine.
	LongestLock time.Duration
}

// counts has the counters that the machine, the transport and gossip do not have.
type counts struct {
	views, waited, received, refused    atomic.Uint64
	decided, undecided, unknown, failed atomic.Uint64 // forwarded calls
	longestLock                         atomic.Int64  // ns; written with Node.mu held
}

// lockedSince notes that Node.mu has been held since began. The caller still holds it.
func (c *counts) lockedSince(began, now limiter.Instant) {
	if d := int64(now.Sub(began)); d > c.longestLock.Load() {
		c.longestLock.Store(d)
	}
}

// forwarded counts a forwarded call by its answer a: as undecided, unknown, failed (a.Err) or decided, which includes denials.
func (c *counts) forwarded(a *peer.Answer) {
	switch {
	case a.Undecided:
		c.undecided.Add(1)
	case a.Unknown:
		c.unknown.Add(1)
	case a.Err != nil:
		c.failed.Add(1)
	default:
		c.decided.Add(1)
	}
}

// read returns the counters, without those of transport and gossip.
func (c *counts) read() Counts {
	out := Counts{Views: c.views.Load(), Waited: c.waited.Load(), Received: c.received.Load(), Refused: c.refused.Load()}
	out.LongestLock = time.Duration(c.longestLock.Load())
	f := &out.Forwarded
	f.Decided, f.Undecided, f.Unknown, f.Failed = c.decided.Load(), c.undecided.Load(), c.unknown.Load(), c.failed.Load()
	return out
}

// Counts returns what the node has done since it started.
func (n *Node) Counts() Counts {
	all := n.counts.read()
	n.do(func(m *ownership.Machine, _ limiter.Instant) {
		late := m.LateCounts()
		all.Rounds, all.Lost = m.Rounds(), m.LostPartitions()+late.Lost+late.Dropped
	})
	all.RefusedPeers, all.RefusedGossip = n.transport.Refusals(), n.gossip.Refusals()
	return all
}

// IncompletePartitions returns how many partitions may lack counts, as they began without a disk that has not been merged.
func (n *Node) IncompletePartitions() (count int) {
	n.do(func(m *ownership.Machine, _ limiter.Instant) { count, _ = m.IncompletePartitions() })
	return count
}

// Unreached returns the members that this node cannot connect to, each with the reason.
func (n *Node) Unreached() []peer.UnreachableMember { return n.transport.UnreachableMembers() }

// hears reports whether this node has heard another one lately, and can ask it.
func (n *Node) hears(name string) bool { return n.transport.UnreachableFor(name) == 0 }

// cutOffAfter is for how long a node reaches no other before it counts as cut off. If the whole network is cut, gossip has lost the others
// by then, and the node decides alone.
const cutOffAfter = 10 * time.Second

// IsCutOff reports whether there are other members, and this node has reached none of them at their ports for other nodes for
// cutOffAfter. It can decide nothing then.
func (n *Node) IsCutOff() bool {
	top, _ := n.Topology()
	for _, m := range top.Members {
		if m.Name != n.Name && n.transport.UnreachableFor(m.Name) < cutOffAfter {
			return false
		}
	}
	return len(top.Members) > 1
}

// LeasesInUse returns how many leases are live in the partitions that this node holds.
func (n *Node) LeasesInUse() (leases int) {
	now := n.Clock()
	for p := range n.routes {
		if id := limiter.PartitionID(p); n.route(id).Held {
			leases += n.table.CountLeases(id, now)
		}
	}
	return leases
}

// Placement returns for each partition the node that should decide by this node's view, and the node that does as far as it
// knows. Either is "" where it is not known. Both have names of nodes, are indexed by partition, and belong to the caller.
func (n *Node) Placement() (owners, holders []string) {
	owners, holders = make([]string, n.Partitions), make([]string, n.Partitions)
	view := n.topology.currentView()
	for p := range n.routes {
		if view != nil {
			owners[p] = view.Owner(p)
		}
		holders[p] = n.route(limiter.PartitionID(p)).Holder
	}
	return owners, holders
}

// Refused returns Counts().Refused, and takes no lock.
func (n *Node) Refused() uint64 { return n.counts.refused.Load() }
