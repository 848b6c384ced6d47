package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// A handoff is under way while a partition is frozen.
type handoff struct {
	to       string // this node's own name if a hook has frozen the partition, which then also ends that
	boot     uint64
	frozenAt limiter.Instant
}

// sentCommit is what a former holder remembers of the handoff that ended its holding.
type sentCommit struct {
	HandoffCommit
	to                  string
	boot                uint64
	firstSent, lastSent limiter.Instant
	confirmed           bool // a later holder was heard of
}

const (
	maxHandoffs       = 8           // partitions that are handed over at a time, so that none stays frozen for long
	maxAsideHandoffs  = 64          // the same for a node that is set aside
	minReturnInterval = time.Second // how long a partition is not handed back to the node that it came from
)

// advanceHandoff hands a partition that this node holds to the node that should hold it. It freezes the partition once that node
// has a registered copy, and commits once every registered copy has the last change: pt.holding is nil then. It cancels a handoff
// that takes longer than maxFreeze, or whose receiver no longer fits.
func (m *core) advanceHandoff(pt *partition) {
	h := pt.holding
	if h.handoff != nil && h.handoff.to == m.Name {
		return
	}
	c := h.findCopy(m.handoffTarget(pt))
	if h.handoff == nil {
		if c == nil || !m.mayFreeze(pt, c) {
			return
		}
		m.freeze(pt, c.name, c.boot)
	}
	if c == nil || c.name != h.handoff.to || c.boot != h.handoff.boot || !c.registered || m.now.Sub(h.handoff.frozenAt) > maxFreeze {
		m.trace(pt, "goes on with %v, not given to %s", pt.gen, h.handoff.to)
		h.handoff, h.noHandoffBefore = nil, m.now.Add(resendInterval)
		m.markRouteChanged(pt)
	} else if h.copiesHaveAll() {
		m.commitHandoff(pt)
	}
}

// handoffTarget returns the node that should hold pt, which this node holds: the owner, which may be this node. If a hook names a
// next holder, or this node drains and cannot reach the owner, it is the choice of chooseCopy. It is "" if no node fits.
func (m *core) handoffTarget(pt *partition) string {
	owner := m.view.Owner(int(pt.id))
	if m.hooks.nextHolder(pt) != "" || m.isDraining(m.Name) && !m.reachable(owner) {
		return m.chooseCopy(pt)
	}
	return owner
}

// mayFreeze reports whether the holder may now freeze pt to hand it to copy c. The copy must be registered, follow the holder, and
// still exist. Its node must neither drain nor have just handed pt over, because it would hand it back. The hooks have the last
// word, and normally require a permit and fewer than maxHandoffs handoffs.
func (m *core) mayFreeze(pt *partition, c *copyProgress) bool {
	h, p := pt.holding, m.peers[c.name]
	wouldReturn := p != nil && p.heartbeat.Draining ||
		c.name == pt.receivedFrom && m.now.Sub(pt.holdingBegan) < minReturnInterval && !m.isDraining(m.Name)
	mayBeDeleted := c.askedToDelete > 0 && c.pledged <= c.askedToDelete
	return c.registered && c.state == copyFollowing && !mayBeDeleted && !wouldReturn && m.now >= h.noHandoffBefore &&
		m.hooks.allowsHandoff(pt, c.name, h.permittedUntil > m.now && m.hasRoomForHandoff())
}

// hasRoomForHandoff limits the partitions that are frozen at a time. A node that is set aside needs
// long for each round trip, and its calls are slow until it is done, so it takes larger steps.
func (m *core) hasRoomForHandoff() bool {
	return m.handoffs < maxHandoffs || m.handoffs < maxAsideHandoffs && m.isAside(m.Name)
}

// countHandoffs sets m.handoffs: how many partitions are frozen, or have an unconfirmed commit younger than maxFreeze.
func (m *core) countHandoffs() {
	m.handoffs = 0
	for pt := range m.unsteady {
		if pt.holding != nil && pt.holding.handoff != nil || pt.commit != nil && !pt.commit.confirmed && m.now.Sub(pt.commit.firstSent) < maxFreeze {
			m.handoffs++
		}
	}
}

// freeze stops decisions for pt, which this node must hold, and sends its last changes. to and boot name the next holder's
// process. It replaces a handoff under way. Unless to is this node, advanceHandoff later commits or cancels the new one.
func (m *core) freeze(pt *partition, to string, boot uint64) {
	h := pt.holding
	m.handoffs++
	h.handoff = &handoff{to: to, boot: boot, frozenAt: m.now}
	m.trace(pt, "freezes, to give it to %s", to)
	if h.permittedUntil <= m.now {
		m.extendLeases(pt)
		h.stoppedAt = m.now
	}
	m.setPermit(pt, 0)
	m.logChanges(pt)
	m.sendToCopies(pt)
	m.RequestAcks(pt.id)
	m.markRouteChanged(pt)
}

// copiesHaveAll reports whether every registered copy follows, and has the last change of the log.
func (h *holding) copiesHaveAll() bool {
	for _, c := range h.copies {
		if c.registered && (c.state != copyFollowing || c.acked < h.log.last) {
			return false
		}
	}
	return true
}

// commitHandoff ends the holding of frozen pt for good, and sends the commit. copiesHaveAll must be true. This node keeps a copy.
//
// The receiver may decide at once, as it inherits the pledges of the copies, from when this node asked for the oldest. The
// receiver's last message translates that instant to its clock, as if it had taken no time: too early, never too late.
func (m *core) commitHandoff(pt *partition) {
	h, p := pt.holding, m.peers[pt.holding.handoff.to]
	commit := HandoffCommit{Partition: pt.id, Position: Position{pt.gen, h.log.last}, Copies: []string{m.Name}, Epoch: pt.epoch}
	if memory, ok := m.Store.(checkMemory); ok {
		commit.Checks = memory.RecentChecks(pt.id, m.now)
	}
	var pledged limiter.Instant
	if p != nil {
		pledged = p.lastHeard
	}
	for _, c := range h.copies {
		if c.registered && c.name != h.handoff.to {
			commit.Copies, pledged = append(commit.Copies, c.name), min(pledged, c.pledged)
		}
	}
	if pledged > 0 {
		commit.Pledged = p.lastStamp.Add(pledged.Sub(p.lastHeard))
	}
	m.hooks.handingOver(pt, &commit)
	pt.commit = &sentCommit{HandoffCommit: commit, to: h.handoff.to, boot: h.handoff.boot, firstSent: m.now, lastSent: m.now}
	m.becomeCopy(pt, commit.Position, m.now)
	pt.pledgeTo(pt.commit.to, pt.commit.boot).holderUntil = m.now.Add(PledgeDuration)
	m.trace(pt, "hands %v over at change %d to %s, with copies at %v", pt.gen, commit.Position.Seq, pt.commit.to, commit.Copies)
	m.send(pt.commit.to, commit)
}

// reviewCommit sends a partition's commit again until a later holder is heard of, or the receiver has ended. It then forgets the
// commit, once this node's copy is of another generation. pt.commit must not be nil.
func (m *core) reviewCommit(pt *partition) {
	switch c := pt.commit; {
	case c.confirmed || !m.sameProcess(c.to, c.boot):
		if pt.position.Gen != c.Position.Gen {
			pt.commit = nil
		}
	case m.now.Sub(c.lastSent) >= resendInterval && pt.position == c.Position && pt.role() == roleCopy:
		c.lastSent = m.now
		m.send(c.to, c.HandoffCommit)
	}
}

// handleHandoffCommit makes this node the holder, if it has a copy with exactly the last change of p, is in no round, and
// has not pledged to a third node. There is no reply but its next heartbeat.
func (m *core) handleHandoffCommit(pt *partition, p *peer, c *HandoffCommit) {
	fromHolder := c.Position.Gen.Name == p.name && c.Position.Gen.Boot == p.boot
	if pt.role() != roleCopy || pt.position != c.Position || !fromHolder || pt.pledge.to != p.name && m.isBound(pt) {
		return
	}
	if memory, ok := m.Store.(checkMemory); ok {
		memory.AdoptChecks(pt.id, c.Checks, m.now)
	}
	m.becomeHolder(pt, pt.latestGen.Number+1, c.Position, true, c.Epoch)
	m.hooks.handedOver(pt, p, c)
	pt.receivedFrom = p.name
	for _, name := range c.Copies {
		if at := m.peers[name]; at != nil {
			pt.holding.copies = append(pt.holding.copies, &copyProgress{
				name: name, boot: at.boot, registered: true, state: copyFollowing, lastProgress: m.now, pledged: min(c.Pledged, m.now),
			})
		}
	}
}
