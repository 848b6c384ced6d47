package ownership

import (
	"fmt"
	"slices"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/limiter"
)

// core is what one node knows of all partitions and of the other nodes. Each event sets the clock, records what
// happened, and ends with evaluateQueued, which does what follows.
type core struct {
	Config
	hooks          hooks
	alwaysRecords  bool // the Store records a holder's changes also while there is no copy
	peers          map[string]*peer
	parts          []partition     // by PartitionID
	steady         []steadyState   // likewise
	allSteadyUntil limiter.Instant // every partition is steady at least until then

	view           *ring.View      // nil until the node has joined: till then it only answers others
	pendingView    *ring.View      // a newer view that waits after a pause; or nil
	pendingSince   limiter.Instant // since when some view has waited
	viewsHeldUntil limiter.Instant // new views wait until then

	now            limiter.Instant // of the latest event; never goes back
	lastTick       limiter.Instant
	lastHeartbeat  limiter.Instant // the last that was due by time
	lastWake       limiter.Instant // when the node last noticed that it had been paused
	notAloneBefore limiter.Instant // until then the node must not conclude that it is the only one
	lastRound      uint64          // id of the latest round
	roundCounts    RoundCounts

	// What evaluateQueued looks at next.
	queue         []*partition // these changed
	evaluateAll   bool         // all partitions that aren't steady: it is time, or any of them may be concerned
	capacityFreed bool         // a transfer has ended: another one may start
	handoffs      int          // how many partitions are being handed over, by the last count
	heartbeatDue  bool         // other nodes should learn at once what changed

	outbox    outbox
	dirty     []limiter.PartitionID // scratch of Replicate
	logBuffer []byte                // free memory for changes to come
}

// Tick does what is due by time: heartbeats, requests for pledges, timeouts, resending. The driver calls it every
// TickInterval.
func (m *core) Tick(now limiter.Instant) {
	m.advanceClock(now)
	m.lastTick = m.now
	if m.pendingView != nil && (now >= m.viewsHeldUntil || now.Sub(m.pendingSince) > 2*viewDelay) {
		m.applyView()
	}
	m.evaluateAll = true
	isHeartbeat := now.Sub(m.lastHeartbeat) >= HeartbeatInterval
	if isHeartbeat {
		m.forgetPeers()
		m.lastHeartbeat, m.heartbeatDue = now, true
		for pt := range m.unsteady {
			pt.pledgesDue = true
		}
	}
	m.tickSteady(isHeartbeat)
	for _, p := range m.peers {
		m.sendAcksNow(p)
	}
	m.evaluateQueued()
}

// SetView replaces the view. For 2 s after a pause of this node the new view only adds members, and a later Tick
// applies the rest: what gossip knows at that time is old. A view in which nodes are only set aside,
// return or begin to drain applies at once, or a node that pauses often would keep its partitions.
func (m *core) SetView(now limiter.Instant, v *ring.View) {
	m.advanceClock(now)
	if m.pendingView == nil {
		m.pendingSince = m.now
	}
	m.pendingView = v
	m.disturbAll()
	if now >= m.viewsHeldUntil || differsOnlyInRoles(m.view, v) {
		m.applyView()
	} else {
		m.addMembers(v)
	}
	m.evaluateQueued()
}

// differsOnlyInRoles reports whether next is a new view with the same processes as last, which may
// be nil.
func differsOnlyInRoles(last, next *ring.View) bool {
	return last != nil && last.ID() != next.ID() && slices.EqualFunc(last.Members(), next.Members(), func(a, b ring.Member) bool {
		return a.Name == b.Name && a.Boot == b.Boot
	})
}

// differsOnlyInAside reports whether next is last, which may be nil, with another node or none aside.
func differsOnlyInAside(last, next *ring.View) bool {
	return differsOnlyInRoles(last, next) && slices.EqualFunc(last.Members(), next.Members(), func(a, b ring.Member) bool {
		return a.Draining == b.Draining
	})
}

// applyView makes the pending view the view of this node. If it differs from the last one, the silence of holders is counted
// anew. m.pendingView must not be nil, and is nil afterwards. The caller must then call evaluateQueued.
func (m *core) applyView() {
	last, v := m.view, m.pendingView
	m.view, m.pendingView = v, nil
	m.enqueueAll()
	for _, p := range m.peers {
		if p.inView {
			p.inView, p.leftView = false, m.now
		}
	}
	m.addMembers(v)
	if last != nil && last.ID() == v.ID() {
		return
	}
	if last != nil && len(last.Members()) > 1 && len(v.Members()) == 1 {
		m.notAloneBefore = max(m.notAloneBefore, m.now.Add(maxTickGap))
	}
	for _, p := range m.peers {
		p.otherViewSince = 0 // it may be about to get the same view
	}
	sameMembers := differsOnlyInAside(last, v)
	for i := range m.parts {
		pt := &m.parts[i]
		pt.owned = v.Owner(i) == m.Name
		if !sameMembers || !pt.hasCopy { // setting a node aside must not delay a failover
			pt.watchedSince = m.now
		}
		m.markRouteChanged(pt)
	}
	m.heartbeatDue = true
}

// ProcessEnded reports that a node's process has provably ended, so that no round waits for a timeout. It is ignored
// unless boot is the node's latest. If a message of that process arrives later, it counts as running again.
func (m *core) ProcessEnded(now limiter.Instant, name string, boot uint64) {
	m.advanceClock(now)
	if p := m.peers[name]; p != nil && p.boot == boot {
		p.ended = true
		m.enqueueAll()
	}
	m.evaluateQueued()
}

// Suspended reports a pause that the node's clock did not show, as when a virtual machine was suspended.
func (m *core) Suspended(now limiter.Instant) {
	m.advanceClock(now)
	m.handlePause()
	m.evaluateQueued()
}

// advanceClock begins an event: it raises m.now to now. If the last tick was over 250 ms ago, it calls handlePause.
func (m *core) advanceClock(now limiter.Instant) {
	m.now = max(m.now, now)
	m.outbox.delayAcks = false
	if m.now.Sub(m.lastTick) > maxTickGap {
		m.handlePause()
	}
	if !m.hooks.allowsAnySteady() {
		m.disturbAll()
	}
}

// handlePause withdraws all permits and rounds, as others may have taken over. Holdings stay, but need new pledges. Other nodes
// count as heard just now: what they sent meanwhile may still arrive. New views wait for 2 s.
func (m *core) handlePause() {
	pause := m.now.Sub(m.lastTick)
	m.lastTick, m.lastWake = m.now, m.now
	m.disturbAll()
	m.viewsHeldUntil, m.notAloneBefore = m.now.Add(viewDelay), m.now.Add(PledgeDuration)
	for _, p := range m.peers {
		if p.lastHeard > 0 && !p.ended {
			p.lastHeard = m.now
		}
		p.firstSeen = m.now
		p.clockOffset.skipPause(pause)
	}
	for i := range m.parts {
		pt := &m.parts[i]
		pt.holder.lastHeard, pt.watchedSince = m.now, m.now
		if pt.round != nil {
			m.withdrawRound(pt)
		}
		if h := pt.holding; h != nil {
			h.anyPledged = 0
			for _, c := range h.copies {
				c.pledged = 0
			}
			m.setPermit(pt, 0)
		}
	}
}

// enqueue has the partition evaluated before the present event ends; after a Replicate, at the next other event.
func (m *core) enqueue(pt *partition) {
	m.disturb(pt)
	if !pt.queued {
		pt.queued = true
		m.queue = append(m.queue, pt)
	}
}

// enqueueAll is enqueue for every partition.
func (m *core) enqueueAll() {
	m.disturbAll()
	m.evaluateAll = true
}

// evaluateQueued evaluates each partition that an event may concern, until nothing changes any more. Then it sends a heartbeat if
// one is due. Before the first view it does nothing. Call it last in an event, and never from within evaluate.
func (m *core) evaluateQueued() {
	if m.view == nil {
		return
	}
	for m.evaluateAll || m.capacityFreed || len(m.queue) > 0 {
		m.countHandoffs()
		queue := m.queue
		m.queue = nil
		for _, pt := range queue {
			pt.queued = false
			m.evaluate(pt)
		}
		all, freed := m.evaluateAll, m.capacityFreed
		m.evaluateAll, m.capacityFreed = false, false
		switch {
		case all:
			m.evaluateUnsteady()
		case freed:
			m.evaluateTransfers()
		}
		m.hooks.evaluated()
	}
	if m.heartbeatDue {
		m.heartbeatDue = false
		m.sendHeartbeats()
	}
}

// evaluateUnsteady evaluates the partitions that are not steady, and notes which of them are steady afterwards.
func (m *core) evaluateUnsteady() {
	if m.now < m.allSteadyUntil {
		return
	}
	maySteady := m.hooks.allowsAnySteady()
	for pt := range m.unsteady {
		m.evaluate(pt)
		if maySteady {
			m.steady[pt.id] = m.steadyStateOf(pt)
		}
	}
	m.allSteadyUntil = m.firstSteadyEnd()
}

// evaluateTransfers evaluates the partitions that wait for their turn to be handed over, or to send a snapshot.
func (m *core) evaluateTransfers() {
	needsSnapshot := func(c *copyProgress) bool { return c.state == copyNeedsSnapshot }
	for pt := range m.unsteady {
		if pt.holding != nil && (!pt.owned || slices.ContainsFunc(pt.holding.copies, needsSnapshot)) {
			m.evaluate(pt)
		}
	}
}

// evaluate does what is due for pt, by this node's role, which may change. It is only for evaluateQueued: others call enqueue.
func (m *core) evaluate(pt *partition) {
	switch {
	case pt.round != nil:
		m.checkRound(pt)
	case pt.holding != nil || m.hooks.takesStep(pt):
	case pt.hasCopy:
		m.considerPromotion(pt)
	case m.shouldBegin(pt) && m.seemsUnheld(pt):
		m.startRound(pt, Begin)
	}
	if pt.holding != nil {
		m.maintainHolding(pt)
	}
	if pt.commit != nil {
		m.reviewCommit(pt)
	}
}

// trace passes a description of what happened to a partition to Config.Trace, if there is one.
func (m *core) trace(pt *partition, format string, args ...any) {
	if m.Trace != nil {
		m.Trace(pt.id, fmt.Sprintf(format, args...))
	}
}
