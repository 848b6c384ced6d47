package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

const (
	// soloAfter is how long a node without seeds waits before it starts alone. Nodes that know an earlier process of its name
	// call within this time, and it has to take a higher boot number than that one.
	soloAfter = 600 * time.Millisecond
	// refusedPoll is how often a node that its cluster refuses checks whether it still does.
	refusedPoll = time.Second
)

// followMembers keeps the node's view of the cluster up to date until ctx ends. The node joins with its first view: when it has
// reached a member, or alone after BootstrapAfter. Without seeds it starts alone after soloAfter. It does not start alone while
// running nodes refuse it. It blocks: Start runs it in one goroutine.
func (n *Node) followMembers(ctx context.Context) {
	alone := time.NewTimer(n.BootstrapAfter)
	defer alone.Stop()
	bootstrap := false
	if len(n.Join) == 0 {
		alone.Reset(soloAfter)
	}
	for n.claimName(ctx) {
		if bootstrap || n.gossip.Joined() {
			n.updateView()
		}
		select {
		case <-ctx.Done():
			return
		case <-n.gossip.Changes():
		case <-n.ended.changed:
		case <-n.prober.changed:
		case <-alone.C:
			if n.refusedByCluster() {
				alone.Reset(refusedPoll)
				continue
			}
			if !n.gossip.Joined() && len(n.Join) > 0 {
				n.incidents.Note(diagnosis.StartsAlone, "join", n.Join, "after", n.BootstrapAfter, "error", cmp.Or(n.reporter.UnreachedSeeds(), "--join lists only this node"))
			}
			bootstrap = true
		}
	}
}

// refusedByCluster reports whether running nodes of --join refuse this node, which has joined no other, and logs that. Such a
// node must not start alone: it would count the same keys beside them, and give each its limit again.
func (n *Node) refusedByCluster() bool {
	err := n.Refusal()
	if err != nil {
		n.incidents.Report(diagnosis.RefusedByCluster, "", "error", err)
	}
	return err != nil
}

// Refusal returns why running nodes of the cluster refuse this one, which then joins none and does not start
// alone; nil if none refuse it, or if it has joined.
func (n *Node) Refusal() error {
	if n.gossip.Joined() {
		return nil
	}
	return n.gossip.Refusal()
}

// updateView builds a view of the members that gossip knows, without processes that have ended, and passes it to the machine and
// its addresses to the transport. With its first view the node joins, even alone: so followMembers first waits for gossip or for
// BootstrapAfter. If no view can be built, it logs that and the old one stays. It takes n.viewing and n.mu.
func (n *Node) updateView() {
	n.viewing.Lock()
	defer n.viewing.Unlock()
	members := n.gossip.Members()
	if !n.mayUseName(members) {
		return
	}
	n.riseAbove(n.gossip.Highest(n.Name))
	n.reportOlder()
	peers := make([]peer.Address, 0, len(members)) // also those whose process has ended, as it may start again
	for _, m := range members {
		if m.Name != n.Name {
			peers = append(peers, peer.Address{Name: m.Name, Addr: m.Peer, Boot: m.Boot})
		}
	}
	members = n.ended.without(members)
	n.absences.update(members, n.gossip.Former(), n.reporter.roster.hears, n.incidents)
	isSelf := func(m gossip.Meta) bool { return m.Name == n.Name }
	members = append(slices.DeleteFunc(slices.Clone(members), isSelf), n.meta()) // gossip may be behind
	aside := n.prober.setMembers(members)
	list := make([]ring.Member, len(members))
	for i, m := range members {
		list[i] = ring.Member{Name: m.Name, Boot: m.Boot, Draining: m.Draining, Aside: m.Name == aside, Zone: m.Zone}
	}
	view, err := n.views.Build(list)
	if err != nil {
		n.Log.Error("cannot assign partitions to the current nodes", "error", err)
		return
	}
	n.transport.SetPeers(peers)
	sendAnswers(n.setView(view, members))
}

// setView passes a view to the machine and the topology, unless it has the ID of the present one. members is what gossip knows of
// its nodes. The first view starts the machine, and so the node has joined. It locks n.mu. The caller holds n.viewing, and passes
// the results to sendAnswers.
func (n *Node) setView(view *ring.View, members []gossip.Meta) (results []*copyWaiter) {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.topology.currentView()
	if old != nil && old.ID() == view.ID() {
		return nil
	}
	n.Log.Info("cluster membership changed", viewChange(old, view)...)
	n.counts.views.Add(1)
	if n.machine == nil {
		n.machine = n.newMachine()
	}
	began := n.Clock()
	n.machine.SetView(began, view)
	n.topology.setView(view, members)
	results = n.flushLocked()
	n.counts.lockedSince(began, n.Clock())
	return results
}

// newMachine returns the machine of a node that is about to join. Its callbacks run with n.mu held. The caller holds n.mu, and
// stores the result in n.machine.
func (n *Node) newMachine() *ownership.Machine {
	c := ownership.Config{
		Name: n.Name, Boot: n.Boot(), Partitions: n.Partitions, Store: n.table,
		NewFrame: peer.NewFrame, NewReplicationBatch: peer.NewReplicationBatch, Aside: decodeAside,
		Rand:          rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		LongestWindow: n.rules.Load().Horizon, MinMembers: n.MinMembers, Lost: n.Lost, Start: n.Clock(), Trace: n.partitionLog(),
		OnRejected: func(p limiter.PartitionID, from string, err error) {
			n.incidents.Report(diagnosis.DataRejected, from, "node", from, "partition", p, "error", err)
		},
	}
	c.FilesUnreadable = n.DataDir != "" && (n.files == nil || n.reporter.Disk().Damage != "")
	c.EarlierMembers = n.reporter.disk.earlierMembers()
	if n.files != nil {
		c.Store, c.Files, c.BootstrapAfter = n.files, n.files, n.BootstrapAfter
	}
	return ownership.New(c)
}

// startedGossip returns n.gossip to a method that other nodes may call before Start has set it; nil until then.
func (n *Node) startedGossip() *gossip.Gossip {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.gossip
}

// announce has gossip send the others what this node is now: its addresses, its policy, and whether it is leaving. It only logs a
// failure, and does nothing before gossip has started. The caller must not hold n.mu.
func (n *Node) announce() {
	n.announcing.Lock()
	defer n.announcing.Unlock()
	g := n.startedGossip()
	if g == nil {
		return // it is starting, and Start announces afterwards
	}
	if err := g.Update(n.announcedMeta()); err != nil && !errors.Is(err, gossip.ErrStopped) {
		n.Log.Warn("could not announce this node's new state to the other nodes", "error", err)
	}
}

// Refusing returns why this node refuses all calls, "" if it does not. It leaves out the short refusal after a pause: on a busy
// machine all nodes may have one, and health checks would keep callers away from all of them for seconds.
func (n *Node) Refusing() string {
	if n.refusing.Load() {
		return fmt.Sprintf("refusing: too few members are in sight (--min-members is %d)", n.MinMembers)
	}
	return ""
}

// MembersLacking returns the members that don't know all these fields of a policy, sorted by name.
func (n *Node) MembersLacking(fields []string) []peer.OlderMember {
	return n.transport.MembersLacking(fields)
}

// Unreached returns the members that this node cannot connect to, each with the reason.
func (n *Node) Unreached() []peer.UnreachableMember { return n.transport.UnreachableMembers() }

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
