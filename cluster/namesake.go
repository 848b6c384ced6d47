package cluster

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"time"
)

// Names are unique in a cluster. Each process of a name has a boot number, and the others listen to the highest only: so a node
// that starts again takes its name over from its earlier process. Of two nodes that run with one name, the older one ends.
// inherit.go has the exception.

// ErrSuperseded is the reason why a node ends when a younger one has its name.
var ErrSuperseded = errors.New("another node has the name of this one, and is younger: give each node a --name of its own")

// namesakeWait is how long gossip may take to say where another node with this one's name is.
const namesakeWait = time.Second

// firstBoot returns the boot number of a process whose name no other node knows: the time in seconds, and a random number.
func firstBoot() uint64 { return uint64(time.Now().Unix())<<16 | rand.Uint64N(1<<16) }

// Boot returns the boot number of this process. It changes only before the node has joined.
func (n *Node) Boot() uint64 { return n.boot.Load() }

// Superseded is closed when a younger node with this one's name was seen, or one whose clock said so when it started. The
// others listen to that one only, so this one should end. If it starts again, it is the younger.
func (n *Node) Superseded() <-chan struct{} { return n.superseded }

// riseAbove handles that another process of this name has the boot number highest. If that is higher than this node's, the node
// takes a higher one, or, if it has joined already, ends in favour of the other. To end means only that Superseded is closed, up
// to namesakeWait later. A lower or equal number, also 0, changes nothing. It locks n.mu.
func (n *Node) riseAbove(highest uint64) {
	n.mu.Lock()
	older := highest > n.Boot()
	joined := n.machine != nil
	if older && !joined {
		n.boot.Store((highest>>16+1)<<16 | rand.Uint64N(1<<16))
	}
	n.mu.Unlock()
	switch {
	case !older:
	case !joined:
		n.openPeerPort()
		n.announce()
	default:
		if other := n.namesake(); other != "" {
			n.yield(other)
		} else { // another node has reported it before gossip did
			time.AfterFunc(namesakeWait, func() { n.yield(n.namesake()) })
		}
	}
}

// namesake returns the address of another node that has the name of this one, "" if none is known. The caller must not hold n.mu.
func (n *Node) namesake() string {
	g := n.startedGossip()
	if g == nil {
		return "" // it is starting
	}
	if others := g.NamesakeProcesses(); len(others) > 0 {
		return others[0].Addr.String()
	}
	return ""
}

// yield closes n.superseded, once, and logs that the node at the address other has this one's name. other may be "".
func (n *Node) yield(other string) {
	n.supersede.Do(func() {
		attrs := []any{"name", n.Name, "this", n.GossipAddr(), "other", cmp.Or(other, "unknown")}
		if errors.Is(n.WhySuperseded(), ErrNameTaken) {
			n.Log.Warn("a running node has the name that is in this node's data directory, which is probably a copy", attrs...)
		} else {
			n.Log.Error("this node is shutting down because a newer node has the same name: give each node a unique --name", attrs...)
		}
		close(n.superseded)
	})
}

// reportOlder logs once that an older process has this node's name. That process exits, and if a supervisor restarts it, it
// stops this one. The warning waits for namesakeWait, because a younger process may announce a lower boot number until it has
// heard of this node. A process with a provisional name isn't reported, because it renames itself. The caller holds n.viewing.
func (n *Node) reportOlder() {
	if n.olderReported || n.gossip.Highest(n.Name) > n.Boot() {
		return
	}
	others := n.gossip.NamesakeProcesses()
	if len(others) == 0 || others[0].Meta.Boot <= maxProvisionalBoot {
		return
	}
	other := others[0].Addr.String()
	n.olderReported = true
	time.AfterFunc(namesakeWait, func() {
		if n.gossip.Highest(n.Name) > n.Boot() {
			return // the other is younger, and this node ends
		}
		n.Log.Warn("an older node at another address has or recently had this node's name, and only this node will keep running. "+
			"If both nodes should run, give each a unique --name",
			"name", n.Name, "this", n.GossipAddr(), "other", other)
	})
}
