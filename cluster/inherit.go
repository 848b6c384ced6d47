package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/journal"
)

// A node can inherit its name from its data directory, so that a container keeps its counts when its
// hostname changes. But the directory may be a copy, and its original may still be running. The usual
// rule, that the younger of two nodes keeps their name, would then stop the original.
//
// So a name from the directory is provisional until the node has met its cluster:
//
//	state        gossip announces      the node
//	provisional  a provisional number  talks to no peer, but can serve alone
//	contested    the same              waits, because gossip lists a rival
//	confirmed    its boot number       is an ordinary member
//
// Provisional numbers are below all boot numbers, so members of any release keep listening to the
// original. A contest ends when gossip drops the other process, as it does after a crash. If that
// process is running instead, this node is superseded.
//
// A node that has the name as its hostname takes it back from one that has only inherited it, as from a
// copy that was started while the original was down.
//
// An original that hangs or is cut off from the other members looks like one that has crashed, so a
// copy gets its name. The original is superseded when it is back.

// A NameSource says where a node's name comes from.
type NameSource uint8

// The sources of a name.
const (
	NameChosen    NameSource = iota // a flag, or the hostname of a node without stored counts
	NameStored                      // the data directory, which agrees with the hostname
	NameInherited                   // the data directory, although the hostname differs
)

// ErrNameTaken is ErrSuperseded for a node that should start again under another name.
var ErrNameTaken = fmt.Errorf("the name in the data directory is in use: %w", ErrSuperseded)

// WhySuperseded returns ErrNameTaken or ErrSuperseded, for a node that is [Node.Superseded].
func (n *Node) WhySuperseded() error {
	if n.provisional.Load() || n.NameSource == NameInherited {
		return ErrNameTaken
	}
	return ErrSuperseded
}

const (
	// contestTimeout is longer than gossip takes to drop a process that has crashed.
	contestTimeout = 10 * time.Second
	contestPoll    = 100 * time.Millisecond
)

// StoredName returns the name of the node that wrote the counts in dataDir. It returns "" if there
// are none, or if the disk doesn't respond.
func StoredName(dataDir string) string {
	found := make(chan string, 1)
	go func() { found <- journal.Owner(dataDir) }()
	select {
	case name := <-found:
		return name
	case <-time.After(diskTimeout):
		return ""
	}
}

// maxProvisionalBoot is below all boot numbers.
const maxProvisionalBoot = 1 << 42

// provisionalBoot returns the provisional number of a process. The numbers fall over time, so that the
// older of two provisional nodes keeps the name.
func provisionalBoot(started time.Time) uint64 {
	return uint64(max(maxProvisionalBoot-started.UnixMilli(), 1))
}

// announcedMeta returns what gossip tells the other nodes about this one.
func (n *Node) announcedMeta() gossip.Meta {
	m := n.meta()
	if n.provisional.Load() {
		m.Boot = provisionalBoot(n.started)
	}
	return m
}

// openPeerPort gives the transport the boot number, unless the name is provisional. Without a number, the
// transport refuses streams. A member that dialed a copy would otherwise learn its number, and stop the original.
func (n *Node) openPeerPort() {
	if !n.provisional.Load() {
		n.transport.SetBoot(n.Boot())
	}
}

// rivals returns the processes that contest this node's provisional name.
func (n *Node) rivals() []gossip.Namesake {
	if !n.provisional.Load() {
		return nil
	}
	return slices.DeleteFunc(n.gossip.NamesakeProcesses(), func(other gossip.Namesake) bool {
		if inherited := n.NameSource == NameInherited; inherited != other.Meta.InheritedName {
			return !inherited
		}
		return other.Meta.Boot < provisionalBoot(n.started)
	})
}

// claimName confirms a provisional name if the node has met its cluster, and blocks while the name is
// contested. It returns false if this node is superseded.
func (n *Node) claimName(ctx context.Context) bool {
	for began := time.Now(); n.provisional.Load() && ctx.Err() == nil; time.Sleep(contestPoll) {
		joined := n.gossip.Joined() // first, so that the rivals are from the complete list
		switch rivals := n.rivals(); {
		case len(rivals) > 0:
			if time.Since(began) > contestTimeout || slices.ContainsFunc(rivals, n.gossip.Ping) { // a firewall may drop pings
				n.yield(rivals[0].Addr.String())
				return false
			}
		case !joined:
			return true
		case !n.hasJoined() && n.gossip.Highest(n.Name) > provisionalBoot(n.started), time.Since(began) > namesakeWait:
			// The member may be new itself, and about to meet the original. So this node waits if the member has never heard of
			// the name. It also waits if it has served alone, because a new member can report a number before it lists the process.
			n.provisional.Store(false)
			n.openPeerPort()
			n.announce()
			return true
		}
	}
	return true
}

// mayUseName reports whether this node may act as one of members.
func (n *Node) mayUseName(members []gossip.Meta) bool {
	return !n.provisional.Load() || len(members) <= 1 && len(n.rivals()) == 0
}
