package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// In a split one side may have a partition's holder and its copy. The other side then begins the next generation with
// nothing. When the sides meet, that generation would let keys through that are at their limit. So each state has an
// age, a [HistoryAge], and can outrank a later one whose history is shorter:
//
//   - A holder whose state outranks the later generation does not yield. It freezes the partition until its copies have the
//     last change, and renews its holding: it begins a generation above the later one. The other holder yields to that.
//   - A copy whose state outranks the later generation pledges nothing to that one, keeps its state, and starts a round once
//     the holder that it follows has gone. In a round the longer history wins, and then the fresher state.
//   - A holder that hears that it is outranked has no permit for the next FailoverTimeout. It asks for no pledges, so that
//     others are free to vote, and yields to a candidate that outranks it.

// history says how far back the states of one partition reach. An instant of 0 stands for a history that covers all windows.
type history struct {
	began          limiter.Instant // when that of this node's state began with nothing
	latestBegan    limiter.Instant // the same for the latest generation; 0 also if that is not known
	outrankedUntil limiter.Instant // as holder this node may not decide before
}

const (
	// maxHistoryGap is by how much one history must reach further back than another to count as longer, or a tenth
	// of the longest window if that is less. Nodes know each other's instants only as exactly as messages are quick.
	maxHistoryGap = time.Second
	// outranksFor is how long a state outranks later ones after a holder last decided by it. A node that slept
	// for longer has missed more than it knows. It also bounds for how long a state whose node cannot win a
	// round keeps others from deciding.
	outranksFor = 3 * time.Second
)

// reach returns for how long a state's counts are complete, up to now: since began, when its history began with
// nothing. The result is at most the longest window, and exactly that if began is 0.
func (m *Machine) reach(began limiter.Instant) time.Duration {
	if began == 0 {
		return m.LongestWindow
	}
	return min(m.now.Sub(began), m.LongestWindow)
}

// reachesFurther reports whether the history of a state that began at a is longer than that of one that began at b.
// 0 stands for a history that covers all windows. A difference of up to 1 s does not count, or up to a tenth of the
// longest window if that is less.
func (m *Machine) reachesFurther(a, b limiter.Instant) bool {
	return m.reach(a)-m.reach(b) > min(maxHistoryGap, m.LongestWindow/10)
}

// historyAge returns what a message says of a state that began with nothing at began: 0 if its history covers all
// windows.
func (m *Machine) historyAge(began limiter.Instant) HistoryAge {
	if r := m.reach(began); r < m.LongestWindow {
		return HistoryAge(max(r/time.Millisecond, 1))
	}
	return 0
}

// beganAt returns when a state of the given age began with nothing, by this node's clock. The age must be from the message
// of p that is being handled, as it counts up to when that was sent: this node may have been paused since. The result is 0
// if the history covers all windows, or if the sender does not say.
func (m *Machine) beganAt(p *peer, age HistoryAge) limiter.Instant {
	if age >= HistoryAge(m.LongestWindow/time.Millisecond) {
		return 0
	}
	return m.instantOf(p, age)
}

// instantOf returns the instant of this node's clock that lies age milliseconds before p sent its last message. So age must come
// from the message that is being handled. The result is 0 if age is 0, and at least 1 otherwise.
func (m *Machine) instantOf(p *peer, age HistoryAge) limiter.Instant {
	if age == 0 {
		return 0
	}
	sent := min(p.lastStamp.Add(p.clockOffset.upperBound()), m.now)
	return max(sent.Add(-time.Duration(age)*time.Millisecond), 1)
}

// decidedLately reports whether this node, or the holder that its copy follows, decided by this node's state less than
// outranksFor ago. A holder that has a permit counts as deciding.
func (m *Machine) decidedLately(pt *partition) bool {
	last := pt.lastDecided
	if h := pt.holding; h != nil {
		if last = h.stoppedAt; last == 0 {
			last = min(h.permittedUntil, m.now)
		}
	}
	return last > 0 && m.now.Sub(last) < outranksFor
}

// outranksLatest reports whether this node's state of a partition should be decided by, though a later generation
// exists: that one has a shorter history, as it began with nothing in a split, or it is idle. It is false without a
// state, if this node knows of no later generation, and if no holder has decided by this node's state for 3 s.
func (m *Machine) outranksLatest(pt *partition) bool {
	own := pt.gen
	if pt.holding == nil {
		if !pt.hasCopy {
			return false
		}
		own = pt.position.Gen
	}
	h := &m.histories[pt.id]
	if !pt.latestGen.After(own) {
		return false
	}
	return m.reachesFurther(h.began, h.latestBegan) && m.decidedLately(pt) || m.outranksIdle(pt)
}

// compareWithCandidate returns -1, 0 or 1 if this node's state of a partition, which is at the given position, is a worse one to
// decide by than that of a candidate, as good, or a better one. A longer history is better if a holder decided by it lately.
// Otherwise the fresher state is better. p is the candidate, and r its request, which must be the message that is being handled.
func (m *Machine) compareWithCandidate(pt *partition, own Position, p *peer, r *VoteRequest) int {
	if pt.hasCopy && r.Position != (Position{}) {
		theirs := m.beganAt(p, r.History)
		switch {
		case m.reachesFurther(m.histories[pt.id].began, theirs) && m.decidedLately(pt):
			return 1
		case m.reachesFurther(theirs, m.histories[pt.id].began) && r.DecidedLately:
			return -1
		}
	}
	return own.Compare(r.Position)
}

// isOutrankedBy reports whether this node, which holds a partition, should leave it to a candidate whose state has a
// longer history. The caller then ends the holding with yield.
func (m *Machine) isOutrankedBy(pt *partition, p *peer, r *VoteRequest) bool {
	return r.Purpose == Promote && r.DecidedLately && m.reachesFurther(m.beganAt(p, r.History), m.histories[pt.id].began)
}

// learnHistory records that generation g of a partition exists, and when its history began with nothing. A holder whose state
// outranks g freezes the partition, to renew its holding, and cancels a handoff for that. Any other holder of an earlier
// generation yields. began is an instant of this node's clock; 0 if the history covers all windows or is not known. pt.holding
// may be nil afterwards.
func (m *Machine) learnHistory(pt *partition, g Generation, began limiter.Instant) {
	if h := &m.histories[pt.id]; g.After(pt.latestGen) || g == pt.latestGen && h.latestBegan == 0 {
		h.latestBegan = began
	}
	m.learnGeneration(pt, g)
	if pt.holding != nil && pt.latestGen != pt.gen && !m.isRenewing(pt) {
		m.freeze(pt, m.Name, m.Boot)
		m.enqueue(pt)
	}
}

// learnHoldersHistory records that p holds the generation with the given number. age is that of its history, from the message
// that is being handled. If this node's state outranks it, p is told so. If this node holds an earlier generation, it freezes pt
// to renew its holding, or yields: pt.holding may be nil afterwards.
func (m *Machine) learnHoldersHistory(pt *partition, p *peer, number uint64, age HistoryAge) {
	g := Generation{number, p.name, p.boot}
	if m.learnHistory(pt, g, m.beganAt(p, age)); m.resists(pt, g) {
		m.send(p.name, PledgeReply{Partition: pt.id, Number: number, Outranked: true})
	}
}

// handleOutranked withdraws a holder's permit for FailoverTimeout, as r says that another state outranks its own. The caller must
// have checked r.Outranked. It does nothing unless this node holds pt in the generation that r names.
func (m *Machine) handleOutranked(pt *partition, r *PledgeReply) {
	if pt.holding != nil && r.Number == pt.gen.Number && r.Asked <= m.now {
		m.histories[pt.id].outrankedUntil = m.now.Add(FailoverTimeout)
		m.updatePermit(pt)
	}
}

// isOutranked reports whether this node, which holds a partition, has heard lately of a state that outranks its own.
func (m *Machine) isOutranked(pt *partition) bool { return m.histories[pt.id].outrankedUntil > m.now }

// holderIsGone reports whether the holder whose changes this node's copy follows has ended, or has not asked for a
// pledge with that copy for PledgeDuration. It is also true if this node was that holder.
func (m *Machine) holderIsGone(pt *partition) bool {
	g := pt.position.Gen
	return g.Name == m.Name || !m.sameProcess(g.Name, g.Boot) || m.now.Sub(max(pt.lastAsked, m.lastWake)) > PledgeDuration
}

// isRenewing reports whether this node has frozen a partition to go on with a generation above one that it outranks, or
// whose stored state it has merged.
func (m *Machine) isRenewing(pt *partition) bool {
	return pt.holding != nil && pt.holding.handoff != nil && pt.holding.handoff.to == m.Name
}

// advanceRenewal begins the later generation once every registered copy has the last change, or when maxFreeze has
// passed. pt.holding is a new one then. Those copies stay registered. One that lacks changes must get them before
// this node decides again. isRenewing must be true.
//
// Without the wait a copy could not follow the new generation, and would need a snapshot. If this node died before that
// arrived, the shorter history could go on, and keys would get their limit once more.
func (m *Machine) advanceRenewal(pt *partition) {
	h := pt.holding
	if !h.copiesHaveAll() && m.now.Sub(h.handoff.frozenAt) <= maxFreeze {
		return
	}
	if pt.round != nil {
		m.withdrawRound(pt)
	}
	number := max(pt.latestGen.Number, m.disk.parts[pt.id].mergedNumber) + 1
	m.becomeHolder(pt, number, Position{pt.gen, h.log.last}, true, pt.epoch)
	renewed := pt.holding
	renewed.anyPledged = h.anyPledged
	for _, c := range h.copies {
		m.endSnapshotTransfer(c)
		if !c.registered {
			continue
		}
		next := &copyProgress{name: c.name, boot: c.boot, registered: true, lastProgress: m.now}
		if c.state == copyFollowing && c.acked == h.log.last {
			next.state, next.pledged = copyFollowing, c.pledged
		}
		renewed.copies = append(renewed.copies, next)
	}
	m.updatePermit(pt)
}
