package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// checkPermits fails the run if node n and another one that it reaches both may decide for a partition. They may until
// one has answered the next heartbeat of the other, after the connection was repaired, after a pause, and after they first met:
// that heartbeat comes with the first tick that is at least 100 ms after the last one, so up to 155 ms later, and both messages
// take up to 3 ms. Where messages are lost, two heartbeats may be.
func (w *world) checkPermits(n *node) {
	const heartbeat = 155 * time.Millisecond
	grace := heartbeat + 6*time.Millisecond
	if w.net.isPoor() {
		grace += 2 * heartbeat
	}
	for p := range w.partitions {
		if !n.mayDecide(p) {
			continue
		}
		for _, o := range w.nodes {
			if o == n || !o.mayDecide(p) || !w.net.reaches(n, o) {
				continue
			}
			since := max(w.net.cutChanged[n.index][o.index], n.wokeAt, o.wokeAt, min(n.firstGossip[o.index], o.firstGossip[n.index]))
			if w.now.since(since) > grace {
				w.fail("two holders of partition %d: %s by %v and %s by %v", p, n.name, n.machine.Route(limiter.PartitionID(p)).Gen, o.name, o.machine.Route(limiter.PartitionID(p)).Gen)
			}
		}
	}
}

// checkSettled fails the run unless the cluster has settled.
func (w *world) checkSettled() {
	if err := w.settledError(); err != nil {
		w.fail("%v", err)
	}
}

// settledError returns an error unless all nodes that are up have the same view, each partition is held by its
// owner, which may decide and has its one copy at the successor, and there are no unmerged writes.
// A node that is set aside must have nothing.
func (w *world) settledError() error {
	var up []*node
	for _, n := range w.nodes {
		if n.up {
			up = append(up, n)
		}
	}
	for _, n := range up {
		if n.view != up[0].view {
			return fmt.Errorf("%s and %s have different views", up[0].name, n.name)
		}
		if n.machine.HasUnmergedWrites() {
			return fmt.Errorf("%s has unmerged writes", n.name)
		}
	}
	if len(up) == 0 {
		return nil
	}
	for p := range w.partitions {
		var holders []*node
		for _, n := range up {
			if n.machine.Route(limiter.PartitionID(p)).Held {
				holders = append(holders, n)
			}
		}
		if len(holders) != 1 {
			return fmt.Errorf("partition %d has %d holders", p, len(holders))
		}
		h := holders[0]
		v := w.views[h.view]
		if v.Owner(p) != h.name {
			return fmt.Errorf("partition %d is held by %s, not by its owner %s", p, h.name, v.Owner(p))
		}
		if !h.mayDecide(p) {
			return fmt.Errorf("partition %d: its holder %s may not decide", p, h.name)
		}
		var want []string
		if s := v.Successor(p); s != "" {
			want = []string{s}
		}
		if copies := h.machine.RegisteredCopies(limiter.PartitionID(p)); !slices.Equal(copies, want) {
			return fmt.Errorf("partition %d of %s has copies at %v, not at its successor %s", p, h.name, copies, v.Successor(p))
		}
		if s := v.Successor(p); w.servingZones(w.expectedAside()) > 1 && w.byName[s].zone == h.zone {
			return fmt.Errorf("partition %d of %s has its copy at %s, in the same zone", p, h.name, s)
		}
	}
	return w.asideError()
}

// calmCheck is what is needed to check that the cluster settles once nothing disturbs it.
type calmCheck struct {
	since   moment   // the end of the last disturbance, past or to come
	decided []moment // by partition: when some node last had a permit
	settled bool     // checkSettled was called since the last disturbance
}

// settleTime is how long a cluster may take to settle after the last disturbance.
const settleTime = 10 * time.Second

// disturb records that something disturbs the cluster for the time d from now on.
func (w *world) disturb(d time.Duration) {
	w.calm.since, w.calm.settled = max(w.calm.since, w.now.add(d)), false
}

// scheduleCalmCheck calls checkCalm every 100 ms.
func (w *world) scheduleCalmCheck() {
	w.schedule(w.now.add(100*time.Millisecond), func() {
		w.checkCalm()
		w.scheduleCalmCheck()
	})
}

// checkCalm fails the run if a partition has had no node with a permit for settleTime, while nothing
// disturbed the cluster and enough nodes were up. It calls checkSettled once after each disturbance, when
// settleTime has passed.
func (w *world) checkCalm() {
	c := &w.calm
	able := w.upCount() >= w.minMembers
	for p := range c.decided {
		if !able || slices.ContainsFunc(w.nodes, func(n *node) bool { return n.mayDecide(p) }) {
			c.decided[p] = w.now
		}
		if w.now.since(max(c.decided[p], c.since)) > settleTime {
			w.fail("no node has decided for partition %d since %v, though nothing has disturbed the cluster since %v", p, time.Duration(c.decided[p]), time.Duration(c.since))
		}
	}
	if able && !c.settled && !w.net.isPoor() && w.now.since(c.since) > settleTime {
		c.settled = true
		w.checkSettled()
	}
}
