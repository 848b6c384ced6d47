package ownership

import (
	"maps"
	"slices"

	"github.com/overten/sluice/limiter"
)

// A node that sees fewer members than Config.MinMembers is a minority, and decides nothing. It may still hear others that
// see enough, as when only gossip is cut: then it hands its partitions over to one of them.
//
// Without that handoff the others would have to take the node for silent. Its keys would then wait for longer than the
// second that docs/cluster.md allows for a cut gossip port, and lose their counts if the copy is on the smaller side too.
type minority struct {
	lastEnough limiter.Instant // the last tick at which this node saw enough members
}

// seesEnoughMembers reports whether both the view and the nodes that were heard within FailoverTimeout, with
// this one, are at least MinMembers. Gossip takes seconds to notice a split, and the other side may decide by
// then, so the view alone would not do. Before the first view it is false.
func (m *Machine) seesEnoughMembers() bool {
	return m.view != nil && len(m.view.Members()) >= m.MinMembers &&
		(m.MinMembers <= 1 || m.countHeardMembers() >= m.MinMembers)
}

// IsUnheardByAll reports whether, for FailoverTimeout by now, this node has had messages of no other member that also gets messages of
// this node. Others may then have taken over what it holds without its knowing. The result is false if there are no other members.
func (m *Machine) IsUnheardByAll() bool {
	return m.view != nil && len(m.view.Members()) > 1 && m.countHeardMembers() == 1
}

// RefusesCalls reports whether no call to this node can be decided: its view has fewer than MinMembers members, and
// it hears no other node with a permit that calls could be forwarded to. A short silence of others does not matter,
// as calls wait for longer. Before the first view the result is false.
func (m *Machine) RefusesCalls() bool {
	if m.view == nil || len(m.view.Members()) >= m.MinMembers {
		return false
	}
	for _, p := range m.peers {
		if m.reachable(p.name) && slices.ContainsFunc(p.heartbeat.Held, func(h HeldPartition) bool { return h.Permitted }) {
			return false
		}
	}
	return true
}

// minorityTarget returns the node that should get a partition because this one sees too few members to decide: a node that it
// hears and that sees enough. It prefers the one that the partition is being handed to, then one with a copy. It returns "" if it
// hears no such node, or if this node sees enough members, did so at a tick within FailoverTimeout, or woke from a pause within
// that time. This node need not hold pt.
func (m *Machine) minorityTarget(pt *partition) string {
	if m.now.Sub(max(m.lastWake, m.minority.lastEnough)) < FailoverTimeout || m.seesEnoughMembers() {
		return ""
	}
	fits := func(name string) bool {
		p := m.peers[name]
		return m.reachable(name) && p.heartbeat.EnoughMembers && !p.heartbeat.Draining && !p.heartbeat.JustStarted
	}
	if h := pt.holding; h != nil {
		if h.handoff != nil && fits(h.handoff.to) {
			return h.handoff.to
		}
		for _, registered := range []bool{true, false} {
			for _, c := range h.copies {
				if c.registered == registered && fits(c.name) {
					return c.name
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.peers)) {
		if fits(name) {
			return name
		}
	}
	return ""
}
