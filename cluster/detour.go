package cluster

import (
	"sync"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A node that cannot reach the holder of a partition forwards calls by way of a third node. If it does not know the holder, that
// node may know more.

// A detour is one such way.
type detour struct {
	via       string              // the third node
	holder    string              // "" if it is not known
	partition limiter.PartitionID // only if the holder is not known
}

// detourOf returns the way of a call to holder, which may be "", by the node via.
func detourOf(via, holder string, c *peer.Call) detour {
	d := detour{via: via, holder: holder}
	if holder == "" {
		d.partition = c.Key.Partition
	}
	return d
}

// detours remembers which detours have failed, so that not every call tries them. It is safe for concurrent use.
type detours struct {
	mu     sync.Mutex                 // guards failed
	failed map[detour]limiter.Instant // and until when they are not tried
}

// close makes isOpen false for w until one HeartbeatInterval after now. It locks d.mu.
func (d *detours) close(w detour, now limiter.Instant) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failed == nil {
		d.failed = make(map[detour]limiter.Instant)
	}
	d.failed[w] = now.Add(ownership.HeartbeatInterval)
}

// isOpen reports whether a detour may be tried: close was not called for it in the HeartbeatInterval before now. It locks d.mu.
func (d *detours) isOpen(w detour, now limiter.Instant) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	until, failed := d.failed[w]
	if failed && now >= until {
		delete(d.failed, w)
		return true
	}
	return !failed
}

// detour forwards calls by way of third nodes, as this node has not reached their holder for the time apart, or does not know it
// (""). group has indexes in r.calls. A call that another node has forwarded is answered as Undecided. If no third node is
// reached, a known holder is tried all the same. detour does not block. It returns the calls that the caller must pass to
// tryLater: those without an open detour, and all while apart is below HeartbeatInterval, as the holder may have died and the
// others take as long to notice.
func (r *request) detour(holder string, group []int, apart time.Duration) (waiting []int) {
	groups := make(map[string][]int) // by the node that gets the calls
	for _, i := range group {
		c := r.calls[i]
		if c.Hops > 0 { // the node that got the call from a gateway looks for a way
			r.answer(i, peer.Answer{Undecided: true, Holder: holder})
			continue
		}
		via, others := r.node.findDetour(holder, c)
		switch {
		case !others && holder != "":
			groups[holder] = append(groups[holder], i) // perhaps this node is late, and the holder not silent
		case via == "" || apart < ownership.HeartbeatInterval:
			waiting = append(waiting, i)
		default:
			groups[via] = append(groups[via], i)
		}
	}
	for via, group := range groups {
		r.forward(via, holder, group)
	}
	return waiting
}

// findDetour returns a node that can pass a call on to its holder: the one with the partition's copy if possible, as it surely
// hears the holder. via is "" if there is none whose detour is open; others reports whether this node reaches any third node.
// holder is the holder's name, "" if it is not known.
func (n *Node) findDetour(holder string, c *peer.Call) (via string, others bool) {
	view := n.topology.currentView()
	if view == nil {
		return "", false
	}
	now, p, members := n.Clock(), int(c.Key.Partition), view.Members()
	for i := range 2 + len(members) {
		var name string
		switch i { // a holder prefers these two for its copy
		case 0:
			name = view.Owner(p)
		case 1:
			name = view.Successor(p)
		default:
			name = members[(i-2+p)%len(members)].Name
		}
		if name == "" || name == n.Name || name == holder || n.transport.UnreachableFor(name) > 0 {
			continue
		}
		if others = true; n.detours.isOpen(detourOf(name, holder, c), now) {
			return name, true
		}
	}
	return "", others
}
