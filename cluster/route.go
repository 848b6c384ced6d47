package cluster

import (
	"math"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A route says which node decides for a partition. Calls read it without a lock, so it is immutable. It lacks the parts of an
// ownership.Route that change with each heartbeat: ask the machine for those.
type route struct {
	Holder    string               // "": none is known
	Held      bool                 // by this node
	Gen       ownership.Generation // of the holder
	permitted bool                 // Held, with a permit when the route was published. The table knows whether that has expired
	uncopied  bool                 // Held, without a registered copy
	since     limiter.Instant      // when Holder last changed; 0: never
}

func (n *Node) route(p limiter.PartitionID) *route { return n.routes[p].Load() }

// announceRoutes wakes all calls that wait for a route to change.
func (n *Node) announceRoutes() {
	if old := n.routesChanged.Swap(new(make(chan struct{}))); old != nil {
		close(*old)
	}
}

// publishLocked makes the machine's route of p the current one, and reports whether it differs from the one before. The caller
// holds n.mu, and must call announceRoutes after true, which wakes the calls that wait.
func (n *Node) publishLocked(p limiter.PartitionID) (changed bool) {
	old, r, now := n.route(p), n.machine.Route(p), n.Clock()
	next := route{Holder: r.Holder, Held: r.Held, Gen: r.Gen, permitted: r.Held && r.Until > now, since: old.since}
	next.uncopied = r.Held && r.Replicated == math.MaxUint64
	if next == *old {
		return false
	}
	if next.Holder != old.Holder {
		next.since = now
		defer n.topology.setHolder(p, next.Holder) // its watchers find the new route
	}
	n.routes[p].Store(new(next))
	return true
}

// holderName returns the name of the node that holds p, or "" if none is known.
func (n *Node) holderName(p limiter.PartitionID) string {
	if r := n.route(p); !r.Held {
		return r.Holder
	}
	return n.Name
}

// mayServe reports whether p exists, and this node isn't rejecting all calls. The table checks the permit.
func (n *Node) mayServe(p limiter.PartitionID) bool {
	return int(p) < n.Partitions && !n.refusing.Load() && !n.pauses.refusing(n.Clock())
}
