package ownership

import (
	"fmt"

	"github.com/overten/sluice/cluster/ring"
	"github.com/overten/sluice/limiter"
)

// A Machine decides, for one node, which partitions that node may decide for. It is not safe for concurrent use:
// the driver calls its methods one at a time. No method starts a goroutine or waits for another node. But many call
// the [Store], which may take locks of its own.
//
// The driver reports each event to it, with the present instant: Tick, SetView, Receive, ReceiveReplication,
// Replicate, LinkReset, ProcessEnded, Suspended. After an event it fetches what follows, with TakeChangedRoutes,
// TakeReplicated and TakeMessages. Of the other methods only RequestAcks and RankHistories change anything. What
// the others return is as of the latest event.
type Machine struct {
	Config
	view         *ring.View      // nil until the node has joined
	pendingView  *ring.View      // a newer view that waits until gossip is reliable again, after a pause; or nil
	pendingSince limiter.Instant // since when some view has waited
	peers        map[string]*peer
	parts        []partition // by PartitionID

	now            limiter.Instant // of the latest event; never goes back
	lastTick       limiter.Instant
	lastHeartbeat  limiter.Instant // the last that was due by time
	lastWake       limiter.Instant // when the node last noticed that it had been paused
	viewsHeldUntil limiter.Instant // new views wait until then
	notAloneBefore limiter.Instant // until then the node must not conclude that it is the only one
	lastEnough     limiter.Instant // the last tick at which it saw enough members
	lastRound      uint64          // id of the latest round
	roundCounts    RoundCounts     // how its rounds ended
	restoredCount  uint64          // how often it began with a state from disk, and lostCount did not count that
	bypassedCount  uint64          // how often it forgot a state on disk that the holder had begun without
	lostCount      uint64          // how often it began with no state in place of one that was lost
	heldCount      int             // how many partitions the last heartbeat listed

	// What evaluateQueued looks at next.
	queue         []*partition // these changed
	evaluateAll   bool         // something changed that may concern any partition
	capacityFreed bool         // a handoff, snapshot or merge ended: another one may start
	handoffs      int          // how many partitions are being handed over, by the last count
	savedBytes    int          // of unmerged states that were captured since the last tick
	heartbeatDue  bool         // other nodes should learn at once what changed

	// What the driver fetches.
	outbox        outbox
	changedRoutes []limiter.PartitionID
	replicated    []limiter.PartitionID

	ranksHistories bool    // see RankHistories
	lastRun        LastRun // what Files say of the last process; zero without Files
	awaitsHolders  bool    // some partition may not have begun since then
	stopped        bool    // see Stop

	delayAcks bool                  // no call waits for the changes that the present event sends
	dirty     []limiter.PartitionID // scratch of Replicate
	logBuffer []byte                // free memory for changes to come
}

// New returns the machine of a node that has not joined a cluster yet. Before the first SetView the machine answers
// other nodes, but takes no step of its own: it holds nothing and starts no round.
func New(c Config) *Machine {
	m := &Machine{Config: c, peers: make(map[string]*peer), parts: make([]partition, c.Partitions), now: c.Start}
	m.lastTick, m.notAloneBefore = c.Start, c.Start
	for i := range m.parts {
		m.parts[i].id = limiter.PartitionID(i)
	}
	m.outbox = newOutbox(c.NewFrame, c.NewReplicationBatch)
	m.readFiles()
	return m
}

// SetView replaces the view, which says who are members and which node should hold each partition. For 2 s
// after a pause of this node the new view only adds members, and a later Tick applies the rest: what gossip
// knows at that time is old.
func (m *Machine) SetView(now limiter.Instant, v *ring.View) {
	m.advanceClock(now)
	if m.pendingView == nil {
		m.pendingSince = m.now
	}
	m.pendingView = v
	if now >= m.viewsHeldUntil {
		m.applyView()
	} else {
		m.addMembers(v)
	}
	m.evaluateQueued()
}

// addMembers marks the other nodes of v as members, and creates those that are new. It removes none.
func (m *Machine) addMembers(v *ring.View) {
	for _, member := range v.Members() {
		if member.Name != m.Name {
			m.ensurePeer(member.Name, member.Boot).inView = true
		}
	}
}

// applyView makes the pending view, which must not be nil, the view of this node. If it differs from the last one,
// the time for which holders have been silent is counted anew. The caller must call evaluateQueued afterwards.
func (m *Machine) applyView() {
	v := m.pendingView
	m.pendingView = nil
	shrunk := m.view != nil && len(v.Members()) < len(m.view.Members())
	same := m.view != nil && m.view.ID() == v.ID()
	m.view = v
	for _, p := range m.peers {
		if p.inView {
			p.inView, p.leftView = false, m.now
		}
	}
	m.addMembers(v)
	if same {
		m.evaluateAll = true // addMembers may have added nodes while the view waited, which are no members after all
		return
	}
	if shrunk && len(v.Members()) == 1 {
		m.notAloneBefore = max(m.notAloneBefore, m.now.Add(maxTickGap))
	}
	m.nameMembers()
	for _, p := range m.peers {
		p.otherViewSince = 0 // it may be about to get the same view
	}
	for i := range m.parts {
		pt := &m.parts[i]
		pt.owned = v.Owner(i) == m.Name
		pt.watchedSince = m.now
		m.markRouteChanged(pt)
	}
	m.evaluateAll, m.heartbeatDue = true, true
}

// forgetPeers deletes the nodes that left the view more than a minute ago and are silent. Until then they get
// heartbeats, as a split heals through them.
func (m *Machine) forgetPeers() {
	for name, p := range m.peers {
		if !p.inView && m.now.Sub(p.leftView) > forgetPeerAfter && !m.heardRecently(p) {
			delete(m.peers, name)
		}
	}
}

// advanceClock sets the machine's time, which never goes back. If the last tick was more than 250 ms ago, this node was
// paused: advanceClock then withdraws all permits and rounds, by handlePause. Every event begins with it.
func (m *Machine) advanceClock(now limiter.Instant) {
	m.now = max(m.now, now)
	m.delayAcks = false
	if m.now.Sub(m.lastTick) > maxTickGap {
		m.lastTick = m.now
		m.handlePause()
	}
}

// Tick does what is due by time: heartbeats, requests for pledges, timeouts, resending. The driver calls it every
// TickInterval. At an event that comes more than 250 ms after the last tick, the machine concludes that the process
// was paused, and withdraws its permits.
func (m *Machine) Tick(now limiter.Instant) {
	m.advanceClock(now)
	m.lastTick = m.now
	if m.pendingView != nil && (now >= m.viewsHeldUntil || now.Sub(m.pendingSince) > 2*viewDelay) {
		m.applyView()
	}
	m.evaluateAll, m.savedBytes = true, 0
	m.reviewMembers()
	if m.seesEnoughMembers() {
		m.lastEnough = m.now
	}
	if now.Sub(m.lastHeartbeat) >= HeartbeatInterval {
		m.forgetPeers()
		m.lastHeartbeat = now
		m.heartbeatDue = true
		for i := range m.parts {
			m.parts[i].pledgesDue = true
		}
	}
	for _, p := range m.peers {
		m.sendAcksNow(p)
	}
	m.evaluateQueued()
}

// RankHistories says whether a state with a longer history can outrank a later generation: see the package comment.
// Until the first call it cannot. While a member is known that does not rank histories, as it is of an earlier
// version, on must be false. The setting applies from the next event on.
func (m *Machine) RankHistories(on bool) { m.ranksHistories = on }

// Suspended reports a pause that the node's clock did not show, as when a virtual machine or a laptop was
// suspended. The machine withdraws its permits until other nodes have pledged again.
func (m *Machine) Suspended(now limiter.Instant) {
	m.advanceClock(now)
	m.lastTick = m.now
	m.handlePause()
	m.evaluateQueued()
}

// handlePause withdraws all permits and rounds after a pause of this node, as others may have taken over. Holdings
// stay, but need new pledges. Nodes that were heard before and have not ended count as heard just now: messages that
// they sent meanwhile may still arrive.
func (m *Machine) handlePause() {
	m.lastWake = m.now
	m.viewsHeldUntil = m.now.Add(viewDelay)
	m.notAloneBefore = m.now.Add(PledgeDuration)
	for _, p := range m.peers {
		if p.lastHeard > 0 && !p.ended {
			p.lastHeard = m.now
		}
		p.firstSeen = m.now // so that receivesNothingFrom counts from here
	}
	for i := range m.parts {
		pt := &m.parts[i]
		pt.holder.lastHeard = m.now
		pt.watchedSince = m.now
		if pt.round != nil {
			m.withdrawRound(pt)
		}
		if pt.holding != nil {
			pt.holding.clearPledges()
			m.setPermit(pt, 0)
		}
	}
}

// ProcessEnded reports that a node's process has provably ended, as all its connections ended and a new one was
// refused. Where this node has a copy, it then tries to take over from that process without waiting for a timeout;
// as a holder it tries to go on without the copies there. If boot is not the latest known one of the node, the
// report is ignored. If a message of that process arrives later, it counts as running again.
func (m *Machine) ProcessEnded(now limiter.Instant, name string, boot uint64) {
	m.advanceClock(now)
	if p := m.peers[name]; p != nil && p.boot == boot {
		p.ended = true
		m.evaluateAll = true
	}
	m.evaluateQueued()
}

// LinkReset reports that replication batches to a node may have been lost, as their stream was started anew. For each
// partition that this node holds with a copy there, the machine asks how far that copy has come, and sends what is
// missing.
func (m *Machine) LinkReset(now limiter.Instant, name string) {
	m.advanceClock(now)
	for i := range m.parts {
		if h := m.parts[i].holding; h != nil {
			if c := h.findCopy(name); c != nil {
				m.resetProgress(c)
				m.parts[i].pledgesDue = true
			}
		}
	}
	m.evaluateAll = true
	m.evaluateQueued()
}

// Replicate puts all changes that the store has recorded since the last call into messages to the copies, which
// TakeMessages sends. The driver calls it a few milliseconds after the store reports that there are some. All else
// that is due waits for the next event of another kind.
func (m *Machine) Replicate(now limiter.Instant) {
	m.advanceClock(now)
	m.delayAcks = true
	m.dirty = m.Store.Dirty(m.dirty[:0])
	for _, id := range m.dirty {
		if pt := &m.parts[id]; pt.holding != nil {
			m.logChanges(pt)
			m.sendToCopies(pt)
		}
	}
}

// RequestAcks asks the copies of a partition to acknowledge at once what they have, because a call waits for that.
// The driver calls it after Replicate and before TakeMessages, which sends the request. It does nothing if this
// node does not hold the partition.
func (m *Machine) RequestAcks(p limiter.PartitionID) {
	if h := m.parts[p].holding; h != nil {
		for _, c := range h.copies {
			if c.state >= copyInstalling {
				m.outbox.batch(c.name).DelayAcks = false
			}
		}
	}
}

// justStarted reports whether an earlier process of this node may still be bound by a pledge: it is true for the
// first 550 ms of this process, which gives no pledges until then.
func (m *Machine) justStarted() bool { return m.now.Sub(m.Start) < PledgeDuration }

// Alone reports whether no other node is there that could hold a partition or give a pledge. It is false for
// 550 ms after a pause, and for 250 ms after the last other member has left the view: messages of others may
// be on their way.
func (m *Machine) Alone() bool {
	if m.now < m.notAloneBefore {
		return false
	}
	for _, p := range m.peers {
		if m.isLive(p) && !p.justStarted {
			return false
		}
	}
	return true
}

// trace passes a description of what happened to a partition to Config.Trace, if there is one.
func (m *Machine) trace(pt *partition, format string, args ...any) {
	if m.Trace != nil {
		m.Trace(pt.id, fmt.Sprintf(format, args...))
	}
}
