package ownership

import "github.com/overten/sluice/limiter"

// A role is what this node is for one partition. It follows from the data that the partition has at the
// moment: see partition.role. Only the functions in this file change it, and withdrawRound, which ends a
// round.
//
//	         becomeCopy           becomeCandidate            becomeHolder          becomeFrozen
//	roleNone ──────────▶ roleCopy ──────────────▶ roleCandidate ────────▶ roleHolder ─────────▶ roleFrozen
//	         ◀──────────          ◀──────────────                                   ◀─────────
//	         becomeNone            withdrawRound                                     unfreeze
//
// There are three more ways. A copy becomes the holder without a round when the holder hands the partition
// over. The owner of a partition that no node has becomes a candidate, and then the holder, from roleNone.
// And a holder, frozen or not, becomes a copy when it has handed the partition over, or yields to another. A frozen
// holder that renews its holding becomes the holder again.
type role uint8

const (
	roleNone      role = iota // this node has no complete state of the partition
	roleCopy                  // it has a copy: it is a replica, a follower
	roleCandidate             // it asks all live members for their votes, to become the holder
	roleHolder                // it decides while it has a permit: it is the leader
	roleFrozen                // it is the holder and decides nothing, as it hands the partition over or renews its holding
)

// String returns the role in one word.
func (r role) String() string {
	return [...]string{"none", "copy", "candidate", "holder", "frozen"}[r]
}

// role returns what this node is for the partition. A holder that runs a round, to go on without a copy that
// fell silent, is still a holder.
func (pt *partition) role() role {
	switch {
	case pt.holding != nil && pt.holding.handoff != nil:
		return roleFrozen
	case pt.holding != nil:
		return roleHolder
	case pt.round != nil:
		return roleCandidate
	case pt.hasCopy:
		return roleCopy
	}
	return roleNone
}

// becomeNone deletes this node's copy, if it has one, from the store too. pt.unmerged is kept, but other writes that
// only this copy has may be lost: if the holder may lack some, call offerCopy instead. The commit of this node's last
// handoff is forgotten, and not sent again. The node must not be the holder or a candidate.
func (m *Machine) becomeNone(pt *partition) {
	if pt.hasCopy || pt.position != (Position{}) {
		m.saveUnmergedState(pt)
		m.Store.Replace(pt.id, nil, m.now)
	}
	pt.hasCopy, pt.position, pt.versions, pt.commit = false, Position{}, nil, nil
	pt.closedUntil, pt.began, pt.restored = 0, 0, 0
	m.markRouteChanged(pt)
}

// invalidateCopy has this node count as one without a copy, because the store could not apply a change to it. The
// state stays in the store until a snapshot replaces it. The caller asks the holder for that with reportGap.
func (pt *partition) invalidateCopy() { pt.hasCopy = false }

// becomeCopy makes this node a copy. The store must have the state up to position. lastDecided is when a holder of
// that state may have decided last. If the state came from another node, the caller must also set began, versions and
// closedUntil. A holder ends its holding with this, and loses its log: what is in there must be sent or saved before.
// A candidate must call withdrawRound first.
func (m *Machine) becomeCopy(pt *partition, position Position, lastDecided limiter.Instant) {
	if pt.holding != nil {
		m.endHolding(pt)
	}
	pt.hasCopy, pt.position = true, position
	pt.lastAsked, pt.lastDecided = m.now, lastDecided
}

// becomeCandidate starts a round in which this node stands as the next holder, and promises its own vote to itself.
// The node must be a copy, or have nothing, and mayStartRound must have allowed the round. The caller sends the
// requests for votes.
func (m *Machine) becomeCandidate(pt *partition, r *round) {
	pt.round = r
	own := pt.pledgeTo(m.Name, m.Boot)
	own.round, own.candidateUntil = r.id, m.now.Add(FailoverTimeout)
}

// becomeHolder begins a generation with the given number, from the state that is in the store. The number must be
// above all that this node has heard of. parent is how far that state has come; it is zero if there is none.
// handedOver says that the parent's holder gave the partition up. epoch is that of the leases if the former holder
// handed them all over; 0 begins a new one. pt.began must be that of the state, and a candidate must have ended its
// round.
//
// The new holder has no permit yet: it first asks for pledges. Its list of copies is empty: the caller adds those
// that have the state already.
func (m *Machine) becomeHolder(pt *partition, number uint64, parent Position, handedOver bool, epoch limiter.Epoch) {
	pt.versions.add(parent)
	pt.gen, pt.parent, pt.handedOver = Generation{number, m.Name, m.Boot}, parent, handedOver
	if pt.epoch = epoch; epoch == 0 {
		pt.epoch = pt.gen.epoch()
	}
	pt.latestGen, pt.latestBegan = pt.gen, pt.began
	pt.holding = &holding{stoppedAt: m.now}
	pt.hasCopy, pt.position = false, Position{}
	pt.holdingBegan, pt.commit, pt.receivedFrom = m.now, nil, ""
	if pt.unmerged != nil && pt.unmerged.gen == parent.Gen {
		pt.forgetUnmerged() // the state that this generation begins with includes them
	}
	m.saveUnmergedState(pt)
	pt.holder = knownHolder{name: m.Name, gen: pt.gen, lastHeard: m.now}
	pt.pledge = pledge{}
	m.Store.Permit(pt.id, 0)
	m.Store.Record(pt.id, true)
	m.setPosition(pt, Position{Gen: pt.gen})
	m.Store.SetEpoch(pt.id, pt.epoch)
	pt.pledgesDue = true
	m.heartbeatDue = true
	m.enqueue(pt)
	m.markRouteChanged(pt)
	m.trace(pt, "begins %v from %v/%d", pt.gen, parent.Gen, parent.Seq)
}

// becomeFrozen stops a holder's decisions and sends its last changes, so that a later generation can begin. That does
// not begin here: advanceHandoff sees to it once the copies have the changes. to and boot say which process will hold
// the partition: one with a copy for which mayFreeze is true, or this one, which renews its holding then.
func (m *Machine) becomeFrozen(pt *partition, to string, boot uint64) {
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

// unfreeze cancels the handoff of a frozen partition: this node stays its holder, and does not try to hand it over
// again for 200 ms. The permit stays withdrawn until the caller calls updatePermit.
func (m *Machine) unfreeze(pt *partition) {
	m.trace(pt, "goes on with %v, not given to %s", pt.gen, pt.holding.handoff.to)
	pt.holding.handoff = nil
	pt.holding.noHandoffBefore = m.now.Add(resendInterval)
	m.markRouteChanged(pt)
}

// endHolding withdraws the holder's permit, ends its round if it has one, and forgets its log and what it knows of
// its copies. The state stays in the store. Only becomeCopy calls endHolding; before that, what is in the log must
// be sent or saved.
func (m *Machine) endHolding(pt *partition) {
	for _, c := range pt.holding.copies {
		m.endSnapshotTransfer(c)
	}
	if pt.round != nil {
		m.withdrawRound(pt)
	}
	m.setPermit(pt, 0)
	m.Store.Record(pt.id, false)
	pt.holding = nil
	pt.holder = knownHolder{lastHeard: m.now}
	pt.pledge = pledge{}
	m.markRouteChanged(pt)
}
