package ownership

import (
	"slices"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/limiter"
)

// A Machine decides, for one node, which partitions that node may decide for. It has no lock: the driver calls its
// methods one at a time. No method starts a goroutine or waits for another node. But many call the [Store], which may
// take locks of its own.
//
// The driver reports each event to it, with the present instant: Tick, SetView, Receive, ReceiveReplication,
// Replicate, LinkReset, ProcessEnded, Suspended, Stop. After an event it fetches what follows, with TakeChangedRoutes,
// TakeReplicated and TakeMessages. Of the other methods only RequestAcks changes anything. What the others return is
// as of the latest event.
type Machine struct {
	core

	// The parts beside the core. Their slices are by partition.
	histories []history
	merges    merges
	splits    splits
	disk      disk
	losses    losses
	minority  minority
}

// New returns the machine of a node that has not joined a cluster yet. Before the first SetView the machine answers
// other nodes, but takes no step of its own: it holds nothing and starts no round.
func New(c Config) *Machine {
	m := &Machine{
		Config: c, peers: make(map[string]*peer), alwaysRecords: c.Files != nil,
		parts: make([]partition, c.Partitions), steady: make([]steadyState, c.Partitions),
		now: c.Start, lastTick: c.Start, notAloneBefore: c.Start, outbox: newOutbox(c.NewFrame, c.NewReplicationBatch),
		histories: make([]history, c.Partitions),
		merges:    merges{parts: make([]mergeState, c.Partitions)},
		splits:    splits{parts: make([]splitState, c.Partitions), heardSince: make(map[string]limiter.Instant)},
		disk:      disk{parts: make([]diskState, c.Partitions), offers: make(map[limiter.PartitionID]*offer)},
		losses:    losses{closedUntil: make([]limiter.Instant, c.Partitions), lostAt: make([]limiter.Instant, c.Partitions)},
	}
	m.hooks = beside{m}
	m.splits.store, _ = c.Store.(splitKeeper)
	m.reviewLogRoom()
	for i := range m.parts {
		m.parts[i].id = limiter.PartitionID(i)
	}
	m.readFiles()
	return m
}

// Tick does what is due by time: heartbeats, pledges, timeouts, the next batches of merges. The driver calls it every
// TickInterval, and then takes the messages. At an event that comes more than 250 ms after the last tick, the machine concludes
// that the process was paused, and withdraws its permits.
func (m *Machine) Tick(now limiter.Instant) {
	m.merges.savedBytes = 0
	m.reviewMembers()
	m.advanceClock(now)
	m.reviewSplits()
	m.reviewLogRoom()
	m.core.Tick(now)
	m.mergeNextBatches()
	m.reviewView()
	m.reviewAwaited()
	if m.seesEnoughMembers() {
		m.minority.lastEnough = m.now
	}
}

// SetView replaces the view, which says who are members and which node should hold each partition. For 2 s after a pause
// of this node it only adds members.
func (m *Machine) SetView(now limiter.Instant, v *ring.View) {
	m.core.SetView(now, v)
	m.reviewView()
}

// beside connects the core's hooks to the parts beside it. Type hooks explains its methods.
type beside struct{ *Machine }

func (m beside) allowsPermit(pt *partition) bool {
	return !m.disk.stopped && !m.isClosed(pt) && !m.isOutranked(pt) &&
		m.seesEnoughMembers() && (m.MinMembers <= 1 || pt.holding.hasRegisteredCopy())
}

func (m beside) allowsPledgeRequests(pt *partition) bool { return !m.isOutranked(pt) }

func (m beside) allowsRound(pt *partition, purpose Purpose) bool {
	if purpose == Begin {
		return !m.disk.stopped && m.seesEnoughMembers() && !m.awaitsMembers()
	}
	return !m.disk.stopped && (m.seesEnoughMembers() || m.minorityTarget(pt) != "")
}

// allowsVote reports whether the states on disk let this node vote for candidate p. That is always so unless the round is to
// Begin. For such a round it also sets reply.Stored, whatever the result.
func (m beside) allowsVote(pt *partition, p *peer, r *VoteRequest, reply *VoteReply) bool {
	if r.Purpose != Begin {
		return true
	}
	reply.Stored = m.exactnessWith(pt, p, r)
	return !m.refusesBeginning(pt, p, r)
}

// allowsHandoff reports whether this node may freeze pt, which it holds, to hand it to the node to. usual says that it has a
// permit, and room for another handoff. The answer is no during a merge; else yes if this node sees too few members; else no if
// the receiver does. A closed partition needs the pledges for a permit, but not the permit.
func (m beside) allowsHandoff(pt *partition, to string, usual bool) bool {
	if m.merges.parts[pt.id].merging != nil {
		return false // the next holder could only compare the counts
	}
	if !m.seesEnoughMembers() {
		return true // it decides for no partition anyway, so none is frozen for too long
	}
	if p := m.peers[to]; p != nil && p.heartbeat.TooFewMembers {
		return false // it would hand the partition back
	}
	return usual || m.isClosed(pt) && m.computePermit(pt) > m.now && m.hasRoomForHandoff()
}

func (m beside) allowsSteady(pt *partition) bool {
	merge := &m.merges.parts[pt.id]
	if merge.unmerged != nil || merge.merging != nil || m.disk.parts[pt.id].stored != nil || m.disk.offers[pt.id] != nil {
		return false
	}
	if pt.holding == nil {
		return true
	}
	// Without a copy, the store must stop recording changes as soon as the log is no longer kept.
	needsNoLog := len(pt.holding.copies) > 0 || pt.holding.log.paused || m.alwaysRecords
	return needsNoLog && len(merge.fork.away) == 0 && m.allowsPermit(pt)
}

func (m beside) allowsAnySteady() bool { return !m.disk.stopped && m.seesEnoughMembers() }

func (m beside) isOldNews(msg any) bool {
	switch msg := msg.(type) {
	case *HeldPartition:
		wasIdle := m.splits.parts[msg.Partition].idleGen != Generation{}
		return m.knowsHistory(msg.Partition, msg.History) && msg.Idle == wasIdle
	case *PledgeRequest:
		return m.knowsHistory(msg.Partition, msg.History)
	}
	return false
}

func (m beside) knowsHistory(id limiter.PartitionID, age HistoryAge) bool {
	mayRecoverLoss := m.losses.count > 0 && m.reach(m.losses.lostAt[id]) < m.LongestWindow // see reviewLoss
	return (age == 0 || m.histories[id].latestBegan != 0) && !mayRecoverLoss
}

func (m beside) nextHolder(pt *partition) string { return m.minorityTarget(pt) }

func (m beside) keepsState(pt *partition) bool { return m.outranksLatest(pt) }

// compareStates returns -1, 0 or 1 if this node's state, which is at own, is worse than that of candidate p, as good, or better.
// Histories count first, then positions, and in a round to Begin then the states on disk. r must be the message that is being
// handled.
func (m beside) compareStates(pt *partition, own Position, p *peer, r *VoteRequest) int {
	order := m.compareWithCandidate(pt, own, p, r)
	if order == 0 && r.Purpose == Begin {
		return m.compareStored(pt, p, r)
	}
	return order
}

func (m beside) keepsLog(pt *partition) (uint64, bool) { return m.keepsForDropped(pt) }

func (m beside) keepsCopy(pt *partition, c *copyProgress) bool { return m.isRejoining(pt, c) }

// takesStep does what is due, in place of the core, for a partition without a holding or round at this node. It may start a round
// to begin from disk or to promote a copy that outranks, offer an unused copy for a merge, or just wait. After true the core must
// do nothing for pt; after false nothing has changed.
func (m beside) takesStep(pt *partition) bool {
	switch {
	case !pt.hasCopy:
		if !m.mayBeginStored(pt) || !m.seemsUnheld(pt) {
			return false
		}
		m.startRound(pt, Begin)
	case m.allStop(pt):
	case m.outranksLatest(pt):
		if m.holderIsGone(pt) {
			m.startRound(pt, Promote)
		}
	case !m.isUnused(pt) || !m.acceptsHolder(pt):
		return false
	case m.awaitsCommonView(pt), m.merges.savedBytes >= maxSavedBytes: // the copy is deleted at a later tick
	case pt.holder.permitted && pt.position.Gen.After(pt.holder.gen):
		m.offerCopy(pt)
	default:
		return false
	}
	return true
}

func (m beside) allowsSnapshot(pt *partition, s *Snapshot, state *limiter.Decoded) bool {
	return m.acceptsState(pt, s, state)
}

func (m beside) snapshotScope(pt *partition) limiter.Scope {
	if m.restoredAge(pt) == 0 {
		return limiter.Scope{}
	}
	return limiter.Scope{Restored: m.disk.parts[pt.id].restored} // for captureUnmerged at the copy
}

// sending fills in the fields of an outgoing message that the core does not know: histories, states on disk, members. msg is a
// pointer to the message, and other types are ignored. to names the receiver; it is "" for a heartbeat.
func (m beside) sending(to string, msg any) {
	switch msg := msg.(type) {
	case *Heartbeat:
		enough := m.seesEnoughMembers()
		msg.TooFewMembers, msg.EnoughMembers, msg.HasFiles = !enough, enough, m.disk.lastRun.Members != nil
		for i, held := range msg.Held {
			msg.Held[i].History = m.historyAge(m.histories[held.Partition].began)
			msg.Held[i].Idle = m.isIdle(&m.parts[held.Partition])
		}
	case *PledgeRequest:
		if !m.heartbeatDue { // which says it too
			msg.History = m.historyAge(m.histories[msg.Partition].began)
		}
	case *PledgeReply:
		if msg.Latest.After(Generation{msg.Number, to, msg.Latest.Boot}) {
			msg.LatestHistory = m.historyAge(m.histories[msg.Partition].latestBegan)
			msg.LatestIdle = m.latestIsIdle(&m.parts[msg.Partition])
		}
	case *VoteRequest:
		pt := &m.parts[msg.Partition]
		msg.History, msg.DecidedLately = m.historyAge(m.histories[pt.id].began), msg.Position != (Position{}) && m.decidedLately(pt)
		if s := m.disk.parts[pt.id].stored; s != nil && msg.Purpose == Begin {
			msg.Stored = *s
		}
	case *VoteReply:
		if msg.LatestHistory = m.historyAge(m.histories[msg.Partition].latestBegan); !msg.Granted {
			msg.Stored = limiter.Undecided
		}
	case *Snapshot:
		pt := &m.parts[msg.Partition]
		msg.Versions, msg.Restored = slices.Clone(m.merges.parts[pt.id].versions), m.restoredAge(pt)
		msg.UnlistedUntil = m.merges.parts[pt.id].unlistedUntil
		msg.ClosedFor = max(m.losses.closedUntil[pt.id].Sub(m.now), 0)
	}
}

// receiving shows a message of p to the parts beside the core before the core handles it. msg is a pointer, and its partition
// must exist. A holder may yield or freeze by it. A *Frame comes after its messages, and has its merge requests and replies
// handled. The result is false, and the core must skip the message, only for a PledgeReply that says Outranked.
func (m beside) receiving(p *peer, msg any) bool {
	switch msg := msg.(type) {
	case *HeldPartition:
		m.learnIdle(&m.parts[msg.Partition], Generation{msg.Number, p.name, p.boot}, msg.Idle)
		m.learnHoldersHistory(&m.parts[msg.Partition], p, msg.Number, msg.History)
		m.reviewLoss(p, msg)
		m.reviewStored(&m.parts[msg.Partition])
	case *PledgeRequest:
		m.learnHoldersHistory(&m.parts[msg.Partition], p, msg.Number, msg.History)
		m.reviewStored(&m.parts[msg.Partition])
	case *PledgeReply:
		if msg.LatestIdle {
			m.learnIdle(&m.parts[msg.Partition], msg.Latest, true)
		}
		m.learnHistory(&m.parts[msg.Partition], msg.Latest, m.beganAt(p, msg.LatestHistory))
		if msg.Outranked {
			m.handleOutranked(&m.parts[msg.Partition], msg)
			return false
		}
	case *VoteRequest:
		if pt := &m.parts[msg.Partition]; pt.holding != nil && m.isOutrankedBy(pt, p, msg) {
			m.yield(pt)
		}
	case *VoteReply:
		m.learnHistory(&m.parts[msg.Partition], msg.Latest, m.beganAt(p, msg.LatestHistory))
		m.noteExactness(&m.parts[msg.Partition], p, msg)
	case *Frame: // a merge is right at any age, and a large request may take long each time that it is sent
		each(&m.core, p, msg.MergeRequests, m.handleMergeRequest)
		each(&m.core, p, msg.MergeReplies, m.handleMergeReply)
	}
	return true
}

func (m beside) begin(pt *partition, r *round) {
	if m.disk.parts[pt.id].stored != nil {
		m.beginStored(pt, r)
	} else {
		m.beginEmpty(pt, r)
	}
}

// generationBegins records that this node's state, which was at parent, has become that of g, as holder or as copy. Call it once
// pt has its new role, and before the state changes in the store.
func (m beside) generationBegins(pt *partition, parent Position, g Generation) {
	if h := &m.histories[pt.id]; pt.holding != nil {
		h.latestBegan, h.outrankedUntil = h.began, 0
		m.reopenIfAccepted(pt)
	}
	m.inherit(pt, parent, g)
	m.setPosition(pt, Position{Gen: g})
	if pt.holding != nil {
		m.beginSplitOfHolding(pt)
	} else {
		m.splits.parts[pt.id].copySince = m.now
	}
}

func (m beside) replacingState(pt *partition) {
	m.keepOrphan(pt)
	m.saveUnmergedState(pt)
	m.saveOffered(pt)
}

// stateReplaced resets what the parts beside the core know of this node's state of pt, after the snapshot s of the peer from has
// replaced it. s and from are nil if the copy was deleted. began is what Store.Replace has returned: when the state's history
// began with nothing.
func (m beside) stateReplaced(pt *partition, from *peer, s *Snapshot, began limiter.Instant) {
	h, d, merge, closedUntil := &m.histories[pt.id], &m.disk.parts[pt.id], &m.merges.parts[pt.id], &m.losses.closedUntil[pt.id]
	if h.began, d.restored, merge.versions, merge.unlistedUntil, *closedUntil = 0, 0, nil, 0, 0; s == nil {
		return
	}
	d.stored, d.restored = nil, m.instantOf(from, s.Restored)
	m.setPosition(pt, s.Position)
	m.splits.parts[pt.id].copySince = m.now
	h.began = max(began, d.restored)
	m.learnHistory(pt, s.Position.Gen, h.began)
	merge.versions, merge.unlistedUntil = slices.Clone(s.Versions), from.convert(s.UnlistedUntil)
	if s.ClosedFor > 0 {
		*closedUntil = m.now.Add(min(s.ClosedFor, m.LongestWindow))
	}
}

func (m beside) changesApplied(pt *partition, from *peer, d *Delta) {
	m.setPosition(pt, pt.position)
	if !d.decidedBySender() {
		m.merges.parts[pt.id].versions.add(d.Merged)
		m.merges.parts[pt.id].unlistedUntil = from.convert(d.UnlistedUntil)
	}
	if d.Merged == storedMerged {
		m.noteStoredMerge(pt)
	}
}

func (m beside) copyDropped(pt *partition, c *copyProgress) { m.rememberDropped(pt, c) }

func (m beside) handingOver(pt *partition, c *HandoffCommit) {
	m.passOnFork(pt, c)
	c.Idle = m.isIdle(pt)
}

func (m beside) handedOver(pt *partition, from *peer, c *HandoffCommit) {
	m.takeOverFork(pt, from, c)
	m.takeOverIdle(pt, c.Idle)
}

func (m beside) yielding(pt *partition) {
	m.keepUnmerged(pt)
	m.offerRestored(pt)
}

// evaluated advances the renewals of holdings, and sends the merge requests and offers that are due. The core calls it after each pass over
// its partitions, and evaluates those that it enqueues.
func (m beside) evaluated() {
	for i := 0; m.handoffs > 0 && i < len(m.parts); i++ {
		if pt := &m.parts[i]; m.isRenewing(pt) {
			m.advanceRenewal(pt)
		}
	}
	m.sendMergeRequests()
	m.sendOffers()
}
