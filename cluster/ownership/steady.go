package ownership

import (
	"math"
	"slices"

	"github.com/overten/sluice/limiter"
)

// Most partitions are steady most of the time: the owner holds them, the successor has every change, and the
// same messages go back and forth. Ticks skip a steady partition, and those messages only move its timestamps.
//
//	            a tick finds nothing left to do
//	evaluated ───────────────────────────────────▶ steady ──╮ a repeated message,
//	at each   ◀───────────────────────────────────    ▲─────╯ which moves the end
//	tick        any other message, a change, news
//	            about a node or the view, or the end
//
// Permits stay safe because being steady changes neither a message nor a rule, only their cost:
//
//   - Each pledge is still requested, given and recorded for each partition. The functions below write the same
//     fields with the same values as the general handlers would.
//   - A permit is still an instant in the store, and ends by itself. Skipping a partition can't prolong it.
//   - A partition is steady only until FailoverTimeout after the last message about it. The shorter timeouts
//     are all for unfinished work, which it has none of. So a failover begins at the same tick as ever.
//   - Whatever changes a partition calls disturb, and whatever may concern them all calls disturbAll.
//
// A holder that keeps its log for a node that is away is not steady, so it costs as much as a busy one.
//
// CheckInvariants evaluates the skipped partitions, and fails if that has any effect.

// A steadyState has what is needed to recognize a repeated message. It is small and apart from the partition,
// because reading a thousand partitions from a cold CPU cache is most of what a tick would cost.
type steadyState struct {
	until  limiter.Instant // the partition is steady before this instant; 0: it isn't
	number uint64          // of the holder's generation
	peer   *peer           // the holder; for the holder, the node with the copy
	copies bool            // this node has the copy

	// Only for the holder.
	holding *holding
	copy    *copyProgress // nil if there is no other node
}

func (m *core) isSteady(id limiter.PartitionID) bool { return m.now < m.steady[id].until }

// unsteady yields the partitions that are not steady, in order.
func (m *core) unsteady(yield func(*partition) bool) {
	if m.now < m.allSteadyUntil {
		return
	}
	for i := range m.steady {
		if m.now >= m.steady[i].until && !yield(&m.parts[i]) {
			return
		}
	}
}

// firstSteadyEnd returns when the first partition stops being steady, or the present if one already isn't.
func (m *core) firstSteadyEnd() limiter.Instant {
	first := limiter.Instant(math.MaxInt64)
	for i := 0; i < len(m.steady) && first > m.now; i++ {
		first = min(first, m.steady[i].until)
	}
	return max(first, m.now)
}

// disturb has the next tick evaluate pt, and sends its messages to the general handlers.
func (m *core) disturb(pt *partition) { m.steady[pt.id].until, m.allSteadyUntil = 0, 0 }

func (m *core) disturbAll() {
	clear(m.steady)
	m.allSteadyUntil = 0
}

// steadyStateOf returns the state in which pt is steady, or the zero value if it isn't. It changes nothing.
func (m *core) steadyStateOf(pt *partition) steadyState {
	switch {
	case pt.queued || pt.round != nil || pt.commit != nil:
		return steadyState{}
	case pt.holding != nil:
		return m.steadyHolding(pt)
	}
	return m.steadyFollowing(pt)
}

// steadyHolding is steadyStateOf for the holder. Its steady state ends with its permit.
func (m *core) steadyHolding(pt *partition) steadyState {
	h := pt.holding
	if len(h.log.segments) > 0 || !pt.owned || pt.pledgesDue || h.handoff != nil || h.permittedUntil <= m.now ||
		slices.ContainsFunc(h.dropped, m.reachable) || !m.hooks.allowsSteady(pt) {
		return steadyState{}
	}
	s := steadyState{until: h.permittedUntil, number: pt.gen.Number, holding: h}
	if len(m.peers) == 0 && len(h.copies) == 0 && m.Alone() {
		return s
	}
	if len(h.copies) != 1 {
		return steadyState{}
	}
	c := h.copies[0]
	isComplete := c.registered && c.knowsGeneration && !c.leaving && c.state == copyFollowing && c.acked == h.log.last
	if !isComplete || c.name != m.view.Successor(int(pt.id)) || m.isLost(c) || s.until != c.pledged.Add(FailoverTimeout) {
		return steadyState{}
	}
	s.peer, s.copy = m.peers[c.name], c
	s.until = min(s.until, s.peer.lastHeard.Add(FailoverTimeout))
	return s
}

// steadyFollowing is steadyStateOf for the other nodes.
func (m *core) steadyFollowing(pt *partition) steadyState {
	h := &pt.holder
	p := m.peers[h.name]
	if p == nil || p.ended || p.boot != h.gen.Boot || !h.permitted || h.gen != pt.latestGen || !m.hooks.allowsSteady(pt) {
		return steadyState{}
	}
	s := steadyState{until: h.lastHeard.Add(FailoverTimeout), number: h.gen.Number, peer: p, copies: pt.hasCopy}
	if pt.hasCopy {
		if pt.position.Gen != h.gen || pt.pledge.gen != h.gen {
			return steadyState{}
		}
		s.until = min(s.until, pt.lastAsked.Add(FailoverTimeout))
	}
	return s
}

// tickSteady does what a tick has to do for the steady partitions. It asks their copies for pledges if those
// are due. A node that is alone renews its permits itself.
func (m *core) tickSteady(pledgesDue bool) {
	if !pledgesDue && len(m.peers) > 0 {
		return
	}
	for i := range m.steady {
		if s := &m.steady[i]; s.holding != nil && m.now < s.until {
			m.renewSteady(limiter.PartitionID(i), s)
		}
	}
}

func (m *core) renewSteady(id limiter.PartitionID, s *steadyState) {
	if s.copy == nil {
		m.extendPermit(id, s, m.lastTick.Add(lonePermit))
		return
	}
	m.send(s.peer.name, PledgeRequest{Partition: id, Number: s.number, Copy: true})
}

// extendPermit is setPermit for a steady partition, whose permit is still valid.
func (m *core) extendPermit(id limiter.PartitionID, s *steadyState, until limiter.Instant) {
	s.until, s.holding.permittedUntil = until, until
	m.Store.Permit(id, until)
}

// steadyWith returns the steady state of a partition, if that is with p and in the generation with the given
// number. Otherwise it returns nil.
func (m *core) steadyWith(p *peer, id limiter.PartitionID, number uint64) *steadyState {
	if int(id) < len(m.steady) {
		if s := &m.steady[id]; m.now < s.until && s.peer == p && s.number == number {
			return s
		}
	}
	return nil
}

// repeatHeld handles an item of a heartbeat that says nothing new. For any other it returns false, and does nothing.
func (m *core) repeatHeld(p *peer, held *HeldPartition) bool {
	s := m.steadyWith(p, held.Partition, held.Number)
	if s == nil || s.holding != nil || !held.Permitted || !m.hooks.isOldNews(held) {
		return false
	}
	m.parts[held.Partition].holder.lastHeard = m.now
	if !s.copies { // a copy also has to be asked for its pledge
		s.until = m.now.Add(FailoverTimeout)
	}
	return true
}

// repeatPledgeRequest is like repeatHeld, for a request to renew the pledge of a copy.
func (m *core) repeatPledgeRequest(p *peer, r *PledgeRequest) bool {
	s := m.steadyWith(p, r.Partition, r.Number)
	if s == nil || !s.copies || !r.Copy || !m.hooks.isOldNews(r) {
		return false
	}
	pt := &m.parts[r.Partition]
	pt.holder.lastHeard, pt.lastAsked, pt.lastDecided = m.now, m.now, m.now
	pt.pledge.holderUntil, s.until = m.now.Add(PledgeDuration), m.now.Add(FailoverTimeout)
	push(&m.outbox.frame(p.name).PledgeReplies, PledgeReply{
		Partition: r.Partition, Asked: p.lastStamp, Number: r.Number, Granted: true, Complete: true, Seq: pt.position.Seq,
	})
	return true
}

// repeatPledgeReply is like repeatHeld, for the renewed pledge of a copy that has every change.
func (m *core) repeatPledgeReply(p *peer, r *PledgeReply) bool {
	s := m.steadyWith(p, r.Partition, r.Number)
	if s == nil || s.holding == nil || r.Asked > m.now {
		return false
	}
	h, c := s.holding, s.copy
	if *r != (PledgeReply{Partition: r.Partition, Asked: r.Asked, Number: r.Number, Granted: true, Complete: true, Seq: c.acked}) {
		return false
	}
	h.anyPledged, c.pledged, c.lastProgress = max(h.anyPledged, r.Asked), max(c.pledged, r.Asked), m.now
	m.extendPermit(r.Partition, s, c.pledged.Add(FailoverTimeout))
	return true
}
