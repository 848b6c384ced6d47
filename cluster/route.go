package cluster

import (
	"sync/atomic"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A route says which node decides for a partition, as the machine last knew. It is immutable.
type route struct {
	ownership.Route
	permitted bool            // this node holds the partition and has a permit, or had when the route was published
	since     limiter.Instant // when Holder last changed; 0: never
}

// routeCell has the current route of one partition. Calls read it without a lock.
type routeCell struct{ now atomic.Pointer[route] }

func (n *Node) route(p limiter.PartitionID) *route { return n.routes[p].now.Load() }

// announceRoutes wakes all calls that wait for a route to change.
func (n *Node) announceRoutes() {
	c := make(chan struct{})
	if old := n.routesChanged.Swap(&c); old != nil {
		close(*old)
	}
}

// publishLocked makes the machine's route of p the current one, and reports whether it differs from the one before.
func (n *Node) publishLocked(p limiter.PartitionID) (changed bool) {
	cell := &n.routes[p]
	old, now := cell.now.Load(), n.machine.Route(p)
	permitted := now.Held && now.Until > n.Clock()
	if old.Holder == now.Holder && old.Held == now.Held && old.Gen == now.Gen && old.permitted == permitted {
		return false
	}
	since := old.since
	if old.Holder != now.Holder {
		since = n.Clock()
	}
	cell.now.Store(&route{Route: now, permitted: permitted, since: since})
	if old.Holder != now.Holder {
		n.topology.setHolder(p, now.Holder)
	}
	return true
}
