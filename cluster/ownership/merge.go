package ownership

import (
	"math"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// During a split each side may admit the whole limit. When the sides meet, the holder that yields keeps what it admitted
// until the other one has merged it. Each change is merged once. If it is not known whether the other one has counted a
// request, it keeps the higher count: see overlap.go.

// merges is what this node knows for merging.
type merges struct {
	parts        []mergeState
	queue        []*merging      // under way, the oldest first
	work         int             // of batches since the last Tick or ContinueMerges
	savedBytes   int             // of unmerged states that were captured since the last tick
	maxLog       int             // see reviewLogRoom
	logSizes     []int           // its scratch
	lastOverflow limiter.Instant // see LastLogOverflow
}

// mergeState is the same for one partition.
type mergeState struct {
	versions versions // what the state includes of generations before the present one
	// unlistedUntil is until when the state may have merged requests that the versions don't list; 0: it has none.
	unlistedUntil limiter.Instant
	fork          fork            // of this node's present or last holding
	dropped       *droppedCopy    // of this node's present or last holding; or nil
	unmerged      *unmergedWrites // or nil
	merging       *merging        // or nil. Only a holder has one
}

// mergeLoad describes the merge requests for one node.
type mergeLoad struct {
	bytes    int  // of those on their way
	full     bool // one had no room
	minTries int  // of those that are due, how often the least tried one was sent
}

// unmergedWrites are requests that this node admitted in an earlier holding, and that the present holder may
// lack, as after a split. This node keeps them until that holder has merged them. The docs and the metrics
// call them a remainder.
//
// Only changes can be added exactly, so it first sends those that were not replicated. If the holder lacks earlier ones
// too, it sends its whole state, which the holder compares with its own. States stay in the store until they change
// there, as they are large and seldom needed.
type unmergedWrites struct {
	log         GenerationLog   // the changes of the earlier holding that the holder may lack
	before      []GenerationLog // those of the holdings that led to it: see fork.go
	versions    versions        // what the whole state includes of other generations
	hasUnlisted bool            // it may include more

	state *limiter.Capture // the whole state, without what came from a disk; nil while it is in the store
	whole *limiter.Capture // the same, with what came from a disk

	sendsState bool // the next request carries the state instead of the changes
	withWhole  bool // the holder has asked for the whole state together with the changes
	delivery
	standbyUntil limiter.Instant // see keepOrphan; 0: the writes are to be sent

	// earlier are the writes of an earlier holding that this node's own store refused to merge, or nil. They
	// are sent once these are merged.
	earlier *unmergedWrites
}

// A delivery describes the last merge request that was sent for a partition.
type delivery struct {
	to    string
	sent  limiter.Instant
	bytes int
	tries int // how many requests were sent in the same form
}

func (d *delivery) noteSent(to string, now limiter.Instant, bytes int) {
	d.to, d.sent, d.bytes = to, now, bytes
	d.tries++
}

// isUnderWay reports whether the request counts against maxMergeBytes.
func (d *delivery) isUnderWay(now limiter.Instant) bool {
	return d.tries > 0 && now.Sub(d.sent) < mergeResend
}

// due reports whether a request should go to a node now: it got none yet, or did not answer the last one in time.
func (d *delivery) due(to string, now limiter.Instant) bool {
	return d.to != to || d.tries == 0 || now.Sub(d.sent) >= min(mergeResend<<min(d.tries-1, 8), maxMergeResend)
}

// forgetUnmerged forgets a partition's latest unmerged writes, which must exist, because the present holder has
// them. Earlier ones take their place, or nil if there are none.
func (s *mergeState) forgetUnmerged() { s.unmerged = s.unmerged.earlier }

const (
	// maxMergeBytes limits the merge requests on their way to one node, which does little else while it
	// merges. A larger one goes alone.
	maxMergeBytes = 1 << 20
	// maxSavedBytes is how much of unmerged states a node copies out of its store between two ticks to delete copies.
	// After a split hundreds are due at once, and the machine does nothing else meanwhile.
	maxSavedBytes = 4 << 20
	// mergeResend is when a request is sent again. It doubles each time, up to maxMergeResend: the other node
	// may be slow, or unable to merge it.
	mergeResend    = time.Second
	maxMergeResend = 4 * time.Second
)

// keepUnmerged keeps what a holder that is about to yield has admitted, until the next holder has merged that. pt.holding must
// still be set, and its permit withdrawn. A merge that is under way is given up. It logs the last changes itself. The state must
// stay in the store until saveUnmergedState has copied it.
func (m *Machine) keepUnmerged(pt *partition) {
	s := &m.merges.parts[pt.id]
	if s.unmerged != nil {
		m.mergeOwnWrites(pt)
	}
	s.merging = nil // the next holder gets all of the request
	m.logChanges(pt)
	u := &unmergedWrites{log: pt.generationLog(), versions: m.unmergedVersions(pt), hasUnlisted: s.unlistedUntil > 0, earlier: s.unmerged}
	if m.mayBeForked(pt) {
		u.before = s.fork.logs
	}
	if u.log.Last == 0 && pt.parent.Gen != (Generation{}) && len(u.before) == 0 {
		// It admitted nothing, so its whole state is that of its parent, which the other node mostly has.
		u.log, u.sendsState = GenerationLog{Gen: pt.parent.Gen, Last: pt.parent.Seq}, true
	}
	s.unmerged = u
}

// inherit records that this node's state, which was at parent, has become that of generation g. It forgets unmerged writes that g
// has begun with, unless a later generation may lack them, and saves the state of those that stay. Call it once pt has its new
// role, and before the state changes in the store.
func (m *Machine) inherit(pt *partition, parent Position, g Generation) {
	s, holds := &m.merges.parts[pt.id], pt.holding != nil
	if u := s.unmerged; u != nil && (holds && u.log.Gen == parent.Gen || !holds && u.state == nil && g == pt.latestGen) {
		s.forgetUnmerged()
	}
	m.saveUnmergedState(pt)
	s.versions.add(parent)
	s.dropped, s.fork = nil, fork{}
	if holds && !pt.handedOver && parent != (Position{}) {
		s.fork = fork{away: m.silentPeers(), lastAway: m.now}
	}
}

// unmergedVersions returns what the whole state of pt includes of other generations, as far as others are sent it: of a
// state that came from a disk only what was admitted since.
func (m *Machine) unmergedVersions(pt *partition) versions {
	if m.disk.parts[pt.id].restored > 0 {
		return nil
	}
	return slices.Clone(m.merges.parts[pt.id].versions)
}

// sendMergeRequest sends a partition's unmerged writes to its holder, if it is time to and there is room. If this node is the
// holder, it merges them itself, unless the partition is frozen. There must be such writes. load describes the requests for that
// holder, and is updated.
func (m *Machine) sendMergeRequest(pt *partition, load *mergeLoad) {
	switch pt.role() {
	case roleFrozen:
		return
	case roleHolder:
		m.mergeOwnWrites(pt)
		return
	}
	u, to := m.merges.parts[pt.id].unmerged, pt.holder.name
	if !m.reachable(to) || !u.due(to, m.now) || u.tries > load.minTries {
		return
	}
	if (u.sendsState || u.withWhole) && u.state == nil {
		if load.full {
			return // the state stays in the store until there is room
		}
		m.saveUnmergedState(pt)
	}
	r := u.request(pt.id)
	bytes := r.size()
	if load.bytes > 0 && load.bytes+bytes > maxMergeBytes {
		load.full = true
		return
	}
	u.noteSent(to, m.now, bytes)
	load.bytes += bytes
	m.send(to, *r)
}

// sendMergeRequests sends the unmerged writes of all partitions to their holders, where a request is due and about maxMergeBytes
// for each holder leave room. Those with the fewest tries go first, so that none blocks the others. If this node is the holder,
// it merges the writes itself.
func (m *Machine) sendMergeRequests() {
	var unmerged []*partition
	loads := map[string]*mergeLoad{} // by node
	loadOf := func(name string) *mergeLoad {
		if loads[name] == nil {
			loads[name] = &mergeLoad{minTries: math.MaxInt}
		}
		return loads[name]
	}
	for pt := range m.unsteady {
		u := m.merges.parts[pt.id].unmerged
		if u == nil || m.reviewStandby(pt) {
			continue
		}
		unmerged = append(unmerged, pt)
		if u.isUnderWay(m.now) {
			loadOf(u.to).bytes += u.bytes
		}
		if load := loadOf(pt.holder.name); u.due(pt.holder.name, m.now) {
			load.minTries = min(load.minTries, u.tries)
		}
	}
	for _, pt := range unmerged {
		m.sendMergeRequest(pt, loadOf(pt.holder.name))
	}
}

// saveUnmergedState copies the state that unmerged writes may need out of the store, into memory of their own. It must be
// called before that state is changed, replaced or deleted there. It does nothing if there are no unmerged writes,
// or their state was saved.
func (m *Machine) saveUnmergedState(pt *partition) {
	u := m.merges.parts[pt.id].unmerged
	if u == nil || u.state != nil {
		return
	}
	u.whole = m.captureUnmerged(pt, limiter.Scope{})
	u.state = u.whole
	// A side that lived on has what came from a disk, and may have released its leases.
	if restored := m.disk.parts[pt.id].restored; restored > 0 {
		u.state = m.captureUnmerged(pt, limiter.Scope{Since: restored, OnlyNew: true})
	}
}

func (m *Machine) captureUnmerged(pt *partition, scope limiter.Scope) *limiter.Capture {
	c, _ := m.Store.Capture(pt.id, scope)
	m.merges.savedBytes += c.Size()
	return c
}

// mergeOwnWrites merges the latest unmerged writes of pt, which must exist, into its state. This node must hold pt. It may only
// begin the merge: mergeNextBatches goes on with it, and enqueues pt at the end. The call that finds all of them merged forgets
// them.
func (m *Machine) mergeOwnWrites(pt *partition) {
	u := m.merges.parts[pt.id].unmerged
	r := u.request(pt.id)
	if m.merges.parts[pt.id].versions.lackStartOf(r) {
		u.widen()
		r = u.request(pt.id)
	}
	if m.needsWhole(pt, r, 0) {
		r.CapturedWhole = u.whole
	}
	if m.merge(pt, m.Name, r, 0) {
		m.merges.parts[pt.id].forgetUnmerged()
	}
}

// widen makes the next request carry the state, because the changes were not enough. That request
// need not wait for mergeResend.
func (u *unmergedWrites) widen() { u.sendsState, u.tries = true, 0 }

// request returns a merge request with the writes, which shares their memory. If it needs a state
// that is still in the store, the caller must call saveUnmergedState first.
func (u *unmergedWrites) request(p limiter.PartitionID) *MergeRequest {
	var r *MergeRequest
	if u.sendsState {
		r = &MergeRequest{Gen: u.log.Gen, Last: u.log.Last, Versions: u.versions, Captured: u.state}
		if u.whole != u.state {
			r.CapturedWhole = u.whole
		}
	} else {
		r = u.log.request()
		r.Earlier = u.before
		if u.withWhole {
			r.CapturedWhole = u.whole
		}
	}
	r.Partition, r.HasUnlisted = p, u.hasUnlisted
	return r
}

// handleMergeRequest merges what a former holder admitted into the state of a partition that this node holds,
// and answers when that is done. It answers that it needs more if it lacks changes before those in the request. It does not
// answer if it does not hold the partition, has frozen it, is busy with another merge of it, or its store refuses the data: the
// request is sent again.
func (m *Machine) handleMergeRequest(pt *partition, p *peer, r *MergeRequest) {
	s := &m.merges.parts[pt.id]
	if pt.role() != roleHolder || s.merging != nil {
		return
	}
	if r.Offer != nil {
		m.handleOffer(pt, p, r)
		return
	}
	reply, offset := r.reply(s.versions.lackStartOf(r)), p.clockOffset.upperBound()
	reply.NeedsWhole = !reply.NeedsMore && m.needsWhole(pt, r, offset)
	if reply.NeedsMore || reply.NeedsWhole || m.merge(pt, p.name, r, offset) {
		m.send(p.name, reply)
	}
}

// A missingSegment has changes that a state lacks.
type missingSegment struct {
	LogSegment
	gen   Generation    // whose log it is from
	has   uint64        // the last change of gen that the state has
	shift time.Duration // see GenerationLog
}

func (s missingSegment) isMerged() bool { return s.Merged != Position{} }

// missingSegments returns the segments of r with changes that the versions of pt lack.
func (m *Machine) missingSegments(pt *partition, r *MergeRequest) (missing []missingSegment) {
	included := slices.Clone(m.merges.parts[pt.id].versions)
	logs := r.logs()
	for len(logs) > 1 && slices.ContainsFunc(logs[1:], func(l GenerationLog) bool { _, known := included.of(l.Gen); return known }) {
		logs = logs[1:] // a generation includes those that led to it
	}
	for _, l := range logs {
		has, _ := included.of(l.Gen)
		for i, s := range l.Changes {
			of := mergedBy(l.Changes[i:])
			if n, known := included.of(of.Gen); s.Last <= has || of == storedMerged || known && n >= of.Seq {
				continue // also if it was merged from another node
			}
			included.add(s.Merged)
			missing = append(missing, missingSegment{s, l.Gen, has, l.Shift})
		}
	}
	return missing
}

// handleMergeReply forgets a partition's unmerged writes once the present holder has them. If that holder
// needs more, the next request carries more. A reply about other writes is ignored, and so is a duplicate.
func (m *Machine) handleMergeReply(pt *partition, p *peer, r *MergeReply) {
	u := m.merges.parts[pt.id].unmerged
	switch {
	case r.Gen == Generation{}:
		m.handleVerdict(pt, p, r.Verdict)
		m.capacityFreed = true
	case u == nil || u.log.Gen != r.Gen:
	case r.NeedsMore:
		if r.First == u.request(pt.id).First { // a reply that comes twice must not count twice
			u.widen()
		}
	case r.NeedsWhole:
		if !u.withWhole {
			u.withWhole, u.tries = true, 0
		}
	case r.Last >= u.log.Last:
		m.merges.parts[pt.id].forgetUnmerged()
		m.capacityFreed = true // for another merge request
	}
}
