package ownership

import (
	"slices"

	"github.com/overten/sluice/limiter"
)

// holding is what only a partition's holder knows.
type holding struct {
	permittedUntil limiter.Instant // this node may decide before this instant; 0: not at all
	stoppedAt      limiter.Instant // since when it may not; 0 while it may, or if the permit has expired by itself
	anyPledged     limiter.Instant // when it asked for the latest pledge or vote that any node gave; 0: there is none

	copies          []*copyProgress
	dropped         []string // the nodes that may still have a copy which this node no longer updates
	log             changeLog
	handoff         *handoff        // while the partition is frozen
	noHandoffBefore limiter.Instant // the pause after a handoff that was cancelled
}

// findCopy returns the copy at any process of a node, or nil.
func (h *holding) findCopy(name string) *copyProgress {
	for _, c := range h.copies {
		if c.name == name {
			return c
		}
	}
	return nil
}

// copyAt returns the copy at the present process of p. It returns nil if there is none, or this node is not the holder.
func (pt *partition) copyAt(p *peer) *copyProgress {
	if pt.holding != nil {
		if c := pt.holding.findCopy(p.name); c != nil && c.boot == p.boot {
			return c
		}
	}
	return nil
}

func (h *holding) forgetDropped(node string) {
	h.dropped = slices.DeleteFunc(h.dropped, func(name string) bool { return name == node })
}

func (h *holding) hasRegisteredCopy() bool {
	return slices.ContainsFunc(h.copies, func(c *copyProgress) bool { return c.registered })
}

// maintainHolding adds and drops copies, asks for pledges, sends changes, advances a handoff and updates the permit of pt, which
// this node must hold. Without pledges it has no permit, but stays the holder. If a handoff is committed, pt.holding becomes nil.
func (m *core) maintainHolding(pt *partition) {
	h := pt.holding
	if len(h.copies) > 0 { // otherwise nobody waits: Replicate takes them
		m.logChanges(pt)
	}
	wanted := m.chooseCopy(pt)
	if wanted != "" && h.findCopy(wanted) == nil {
		m.setRecording(pt, true)
		h.copies = append(h.copies, &copyProgress{name: wanted, boot: m.peers[wanted].boot})
		pt.pledgesDue = true
	}
	m.reviewCopies(pt, wanted)
	if pt.pledgesDue && m.hooks.allowsPledgeRequests(pt) {
		m.requestPledges(pt)
	}
	pt.pledgesDue = false
	m.sendToCopies(pt)
	m.trimLog(pt)
	m.advanceHandoff(pt)
	if pt.holding != nil {
		m.updatePermit(pt)
	}
}

// chooseCopy returns the node that should have the copy of a partition that this node holds. That is the first that it
// can reach of: the owner, the successor, a member that serves in another zone, any member that serves, the member
// that is set aside. It is "" if there is none, or all others drain.
func (m *core) chooseCopy(pt *partition) string {
	for _, name := range [...]string{m.hooks.nextHolder(pt), m.view.Owner(int(pt.id)), m.view.Successor(int(pt.id))} {
		if name != "" && m.reachable(name) {
			return name
		}
	}
	if m.allOthersDraining(pt) {
		return ""
	}
	serves := func(name string) bool { return !m.sheds(name) }
	servesElsewhere := func(name string) bool { return serves(name) && !m.view.SameZone(m.Name, name) }
	for _, fits := range [...]func(string) bool{servesElsewhere, serves, m.isAside} {
		if name := m.findReachable(pt, fits); name != "" {
			return name
		}
	}
	return ""
}

// findReachable returns a reachable node that fits, or "". It prefers one that already has a copy of pt, and otherwise
// spreads the partitions over the members.
func (m *core) findReachable(pt *partition, fits func(name string) bool) string {
	for _, c := range pt.holding.copies {
		if m.reachable(c.name) && fits(c.name) {
			return c.name
		}
	}
	members := m.view.Members()
	for i := range members {
		if name := members[(i+int(pt.id))%len(members)].Name; m.reachable(name) && fits(name) {
			return name
		}
	}
	return ""
}

// allOthersDraining reports whether this node is the only member that does not drain. Then it needs no copy.
func (m *core) allOthersDraining(pt *partition) bool {
	return pt.owned && m.view.Successor(int(pt.id)) == ""
}

// reviewCopies lets go of the copies that are lost: of a registered one only by a round, as its node may be about to take over.
// Once the copy at the node wanted is registered, it asks the other nodes to delete theirs, when pledges are due. This node must
// hold pt. wanted is what chooseCopy has returned, and may be "".
func (m *core) reviewCopies(pt *partition, wanted string) {
	h := pt.holding
	w := h.findCopy(wanted)
	covered := w != nil && w.registered
	for i := 0; i < len(h.copies); i++ {
		c := h.copies[i]
		lost := m.isLost(c)
		switch {
		case m.needsDropRound(h, c):
			m.startRound(pt, Drop)
		case lost && c.state >= copyInstalling: // its node may have all of the state
			m.dropCopy(pt, c)
			i--
		case lost:
			m.removeCopy(pt, c)
			i--
		case c.name == wanted || m.guardsZone(pt, c, wanted) || m.hooks.keepsCopy(pt, c):
			c.leaving = false
		case h.handoff == nil && (covered || m.isDraining(c.name) && m.allOthersDraining(pt)):
			c.leaving = true
		}
		if c.leaving && !lost && pt.pledgesDue {
			c.askedToDelete = m.now
			m.send(c.name, CopyRemoval{pt.id, pt.gen.Number})
		}
	}
	if covered && pt.pledgesDue {
		m.removeDroppedCopies(pt)
	}
}

// removeDroppedCopies asks the nodes with a dropped copy to delete it. Otherwise such a copy could take over
// weeks later, with counts that have been refunded or corrected since.
func (m *core) removeDroppedCopies(pt *partition) {
	for _, name := range pt.holding.dropped {
		if m.reachable(name) && pt.holding.findCopy(name) == nil {
			m.send(name, CopyRemoval{pt.id, pt.gen.Number})
		}
	}
}

// guardsZone reports whether c must stay because it is in another zone and the wanted copy isn't, as when pt moves to an owner
// in this node's zone. The handoff passes c on to the owner, which lets it go once the successor has its copy. A node that
// drains waits only for such a move, and a slow one would delay it.
func (m *core) guardsZone(pt *partition, c *copyProgress, wanted string) bool {
	if !c.registered || !m.view.SameZone(m.Name, wanted) || m.view.SameZone(m.Name, c.name) {
		return false
	}
	return !m.sheds(c.name) || m.isDraining(c.name) && wanted == m.view.Owner(int(pt.id))
}

// isLost reports whether the process with copy c has ended, or was not heard for FailoverTimeout.
func (m *core) isLost(c *copyProgress) bool {
	p := m.peers[c.name]
	return p == nil || p.ended || p.boot != c.boot || !m.heardRecently(p)
}

// needsDropRound reports whether the holder should ask for votes to go on without a registered copy.
//
// A copy that no longer hears the holder usually takes over. It can't if a second copy still follows
// the holder, as it does during a move. The holder then doesn't wait until the first counts as lost.
func (m *core) needsDropRound(h *holding, c *copyProgress) bool {
	return c.registered && (m.isLost(c) || !m.isFollowing(c) && slices.ContainsFunc(h.copies, m.isFollowing))
}

// isFollowing reports whether a copy is registered, and its node and this one hear each other.
func (m *core) isFollowing(c *copyProgress) bool {
	return c.registered && !m.isLost(c) && !m.peers[c.name].receivesNothing
}

// lostCopies returns the copies that a round to Drop is for.
func (m *core) lostCopies(pt *partition) []*copyProgress {
	return slices.DeleteFunc(slices.Clone(pt.holding.copies), func(c *copyProgress) bool { return !m.needsDropRound(pt.holding, c) })
}

// dropCopy goes on without a copy that may still exist. Its node is not told.
func (m *core) dropCopy(pt *partition, c *copyProgress) {
	m.logChanges(pt) // while c still counts as one that needs them
	m.removeCopy(pt, c)
	m.trace(pt, "drops the copy at %s, which had %d of %d changes", c.name, c.acked, pt.holding.log.last)
	m.hooks.copyDropped(pt, c)
	pt.holding.forgetDropped(c.name)
	pt.holding.dropped = append(pt.holding.dropped, c.name)
}

// removeCopy takes c off the holder's list.
func (m *core) removeCopy(pt *partition, c *copyProgress) {
	m.endSnapshotTransfer(c)
	pt.holding.copies = slices.DeleteFunc(pt.holding.copies, func(o *copyProgress) bool { return o == c })
}

// handleRemovedCopy unregisters the copy that p has deleted; one that is wanted again starts anew. It ignores an outdated r.
func (m *core) handleRemovedCopy(pt *partition, p *peer, r *RemovedCopy) {
	if pt.holding == nil || r.Number != pt.gen.Number {
		return
	}
	pt.holding.forgetDropped(p.name)
	c := pt.copyAt(p)
	if c == nil {
		return
	}
	m.resetProgress(c)
	c.pledged = 0
	m.setRegistered(pt, c, false)
	if c.leaving {
		m.removeCopy(pt, c)
	}
}

func (m *core) setRegistered(pt *partition, c *copyProgress, registered bool) {
	if c.registered = registered; registered {
		pt.holding.forgetDropped(c.name)
	}
	m.enqueue(pt)
	m.markRouteChanged(pt)
}
