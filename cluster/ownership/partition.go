package ownership

import "github.com/overten/sluice/limiter"

// partition is what this node knows of one partition.
type partition struct {
	// The first fields are all that applying a change to a copy needs, so that they share a cache line.
	id             limiter.PartitionID
	hasCopy        bool            // this node has a complete copy; false for a holder
	routeChanged   bool            // it is in outbox.changedRoutes
	replicatedMore bool            // it is in outbox.replicated
	queued         bool            // it is in core.queue
	pledgesDue     bool            // the holder asks for pledges when it is evaluated next
	owned          bool            // by the view this node should hold it
	position       Position        // how far the copy has come; zero for a holder
	holding        *holding        // what only a holder knows; nil for all others
	lastDecided    limiter.Instant // when the holder that this copy follows may have decided last, as far as known

	// Each heartbeat writes to the next three, so they are kept together too.
	lastAsked limiter.Instant // when a holder last counted on this copy, or wanted to replace it
	holder    knownHolder     // the latest holder that this node has heard of
	pledge    pledge          // whom it has promised its vote to

	// These describe the present holding of this node, or its last one.
	gen          Generation
	parent       Position        // the state that gen began with
	handedOver   bool            // the holder of parent gave the partition to this node
	epoch        limiter.Epoch   // of the leases that it grants
	holdingBegan limiter.Instant // 0: this node has never held it
	receivedFrom string          // who handed it over then; "" if nobody did

	latestGen     Generation      // the latest generation that it has heard of
	watchedSince  limiter.Instant // silence of holders counts from here: the last change of view, or the last pause
	round         *round          // the round that it runs; or nil
	noRoundBefore limiter.Instant // the pause after a round that failed
	commit        *sentCommit     // the handoff with which its last holding ended; or nil
}

// knownHolder is what a node last said about holding a partition.
type knownHolder struct {
	lastHeard limiter.Instant // when any holder was last heard of, also if name is ""
	name      string          // "" if no holder is known
	gen       Generation
	permitted bool // it said that it may decide
}

// A role is what this node is for one partition.
//
//	       snapshot         silent holder              all votes           owner has a copy
//	none ───────────▶ copy ──────────────▶ candidate ───────────▶ holder ─────────────────▶ frozen
//	                  ▲ ▲                                           │                         │
//	                  │ └──────── a later generation: yield ────────┘                         │
//	                  └─────────────────────────────── commit ────────────────────────────────┘
//
// Not drawn: the copy that receives a commit becomes the holder at once, and if no node has a state, the owner becomes a
// candidate without one.
type role string

const (
	roleNone      role = "none"
	roleCopy      role = "copy"
	roleCandidate role = "candidate"
	roleHolder    role = "holder" // also while it runs a round to go on without a copy
	roleFrozen    role = "frozen" // a holder that decides nothing, as a handoff is under way
)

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

// becomeNone deletes this node's copy, if it has one, from the store too, and forgets the commit of its last handoff. The node
// must not be the holder or a candidate. No message is sent.
func (m *core) becomeNone(pt *partition) {
	if pt.hasCopy || pt.position != (Position{}) {
		m.hooks.replacingState(pt)
		m.Store.Replace(pt.id, nil, m.now)
	}
	pt.hasCopy, pt.position, pt.commit = false, Position{}, nil
	m.hooks.stateReplaced(pt, nil, nil, 0)
	m.markRouteChanged(pt)
}

// becomeCopy makes this node, which must not be a candidate, a copy of the state in the store, which is at position.
// lastDecided is when a holder of that state may have decided last. A holder loses its permit, round and log with this.
func (m *core) becomeCopy(pt *partition, position Position, lastDecided limiter.Instant) {
	if pt.holding != nil {
		for _, c := range pt.holding.copies {
			m.endSnapshotTransfer(c)
		}
		if pt.round != nil {
			m.withdrawRound(pt)
		}
		m.setPermit(pt, 0)
		m.Store.Record(pt.id, false)
		pt.holding, pt.holder, pt.pledge = nil, knownHolder{lastHeard: m.now}, pledge{}
		m.heartbeatDue = true
		m.markRouteChanged(pt)
	}
	pt.hasCopy, pt.position = true, position
	pt.lastAsked, pt.lastDecided = m.now, lastDecided
}

// becomeHolder begins a generation from the state in the store, without a permit and without copies. number must be above
// all that this node has heard of, and no round may run. parent is how far that state has come, or zero. handedOver says
// that the parent's holder gave the partition up. epoch is that of the leases which it handed over; 0 begins a new one.
func (m *core) becomeHolder(pt *partition, number uint64, parent Position, handedOver bool, epoch limiter.Epoch) {
	pt.gen, pt.parent, pt.handedOver = Generation{number, m.Name, m.Boot}, parent, handedOver
	if pt.epoch = epoch; epoch == 0 {
		pt.epoch = pt.gen.epoch()
	}
	pt.holding, pt.holdingBegan, pt.receivedFrom = &holding{stoppedAt: m.now}, m.now, ""
	pt.hasCopy, pt.position, pt.commit, pt.pledge = false, Position{}, nil, pledge{}
	pt.latestGen, pt.holder = pt.gen, knownHolder{name: m.Name, gen: pt.gen, lastHeard: m.now}
	m.Store.Permit(pt.id, 0)
	m.Store.Record(pt.id, true)
	m.hooks.generationBegins(pt, parent, pt.gen)
	m.Store.SetEpoch(pt.id, pt.epoch)
	pt.pledgesDue, m.heartbeatDue = true, true
	m.enqueue(pt)
	m.markRouteChanged(pt)
	m.trace(pt, "begins %v from %v/%d", pt.gen, parent.Gen, parent.Seq)
}

// yield ends this node's holding in favour of another node's. This node keeps a copy. It sends no commit. pt.holding must be set,
// and is nil afterwards.
func (m *core) yield(pt *partition) {
	h := pt.holding
	m.trace(pt, "yields %v at change %d to %v", pt.gen, h.log.last, pt.latestGen)
	m.setPermit(pt, 0)
	m.hooks.yielding(pt)
	m.becomeCopy(pt, Position{pt.gen, h.log.last}, h.stoppedAt)
	m.enqueue(pt)
}
