package cluster

import (
	"context"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// settlePoll is how often AwaitSettled looks.
const settlePoll = 20 * time.Millisecond

// AwaitSettled blocks until this node is [Node.Settled]. If ctx ends first, it returns ctx.Err().
func (n *Node) AwaitSettled(ctx context.Context) error {
	for !n.Settled() {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(settlePoll):
		}
	}
	return nil
}

// hasJoined reports whether this node has its first view.
func (n *Node) hasJoined() bool { return n.topology.currentView() != nil }

// Settled reports whether this node has joined, knows a holder for each partition, and has a permit for each that it holds.
func (n *Node) Settled() bool {
	if !n.hasJoined() {
		return false
	}
	for i := range n.routes {
		if r := n.routes[i].Load(); r.Holder == "" || r.Held && !r.permitted {
			return false
		}
	}
	return true
}

const (
	drainTimeout = 30 * time.Second
	drainPoll    = 10 * time.Millisecond
	desertedWait = 2 * time.Second // how long Drain waits for a node to hand over to
	announceWait = 2 * time.Second // how long it waits for the others to learn that this node drains
)

// Drain hands the partitions that this node holds to the others, and blocks until they have them all, with their copies. It gives
// up after 30 s, when ctx ends, or when no other node is staying. It returns how many partitions this node still holds. The node
// answers calls meanwhile, and afterwards. A result of 0 does not prove success: when Drain gives up, copies or unmerged writes
// may be left. Draining cannot be undone, and the caller must still call Close.
func (n *Node) Drain(ctx context.Context) (left int) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	if !n.draining.Swap(true) {
		n.announce()
		n.updateView()
	}
	ticker := time.NewTicker(drainPoll)
	defer ticker.Stop()
	began := time.Now()
	receiverSeen := began
	for {
		held, rest, anyStays := n.undrained()
		if held+rest == 0 && (!anyStays || n.isDrainKnown() || time.Since(began) > announceWait) {
			return 0
		}
		if anyStays {
			receiverSeen = time.Now()
		} else if n.alone() || time.Since(receiverSeen) > desertedWait {
			return held
		}
		select {
		case <-ctx.Done():
			return held
		case <-n.superseded:
			return held // the others do not listen to this node any more
		case <-ticker.C:
		}
	}
}

// undrained returns how many partitions the node holds, and whether any other member is not draining. rest is the number of its
// copies, plus 1 if it has writes that their holders have yet to merge. All are zero before the node has joined. It takes n.mu.
func (n *Node) undrained() (held, rest int, anyStays bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.machine == nil {
		return 0, 0, false
	}
	for _, m := range n.topology.currentView().Members() {
		anyStays = anyStays || m.Name != n.Name && !m.Draining
	}
	held, rest = n.machine.CountPartitions()
	if n.machine.HasUnmergedWrites() {
		rest++
	}
	return held, rest, anyStays
}

// alone reports whether there is certainly no other node, not even one that gossip has wrongly given up for a short time.
func (n *Node) alone() (alone bool) {
	n.do(func(m *ownership.Machine, _ limiter.Instant) { alone = m.Alone() })
	return alone
}

// isDrainKnown reports whether the other members have learned that this node drains. A node that is
// set aside has nothing to hand over. If it left at once, the others would report a crash.
func (n *Node) isDrainKnown() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.machine.PeersHaveView(n.topology.currentView().ID())
}
