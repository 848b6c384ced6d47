package ownership

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A merge goes in batches of whole keys, which copies get as ordinary changes. In one step a large one
// would let all calls of holder and copy wait for up to seconds, and other nodes would take over. Only
// the last batch adds to the versions: if the holder fails or yields before that, the next one merges
// all of the request. It may have the first batches, so it compares the counts.

const (
	mergeBudget = 40_000 // the work of a batch: about 2 ms. An event begins no further batch after as much
	maxDecoded  = 4      // how many merges of the queue are decoded ahead
)

// partlyMerged is the Merged of all batches but the last. It names no generation, so it adds nothing to versions.
var partlyMerged = Position{Seq: 1}

// storedMerged is the Merged of all batches of a state from a disk. Another holder must not add them, as it may have that state too.
var storedMerged = Position{Seq: 2}

// A merging is a merge under way. It is given up when it is no longer that of its partition's mergeState.
type merging struct {
	from     string     // the node that asked for it, which may be this one
	reply    MergeReply // for that node
	versions []Position // what the state includes after the last batch; copies are told of the last one
	offer    *Offer     // nil unless the state comes from a disk
	overlap

	bytes   int
	decode  func()      // sets other and err, maybe in another goroutine; nil once it was passed on
	decoded func() bool // reports whether decode has returned; nil before it was passed on
	other   *limiter.Decoded
	whole   *limiter.Decoded // of MergeRequest.Whole, or nil
	err     error
}

func (g *merging) release() {
	g.other.Release()
	g.whole.Release()
}

// IsMerging reports whether merges are under way. The driver should then call ContinueMerges every few milliseconds.
func (m *Machine) IsMerging() bool { return len(m.merges.queue) > 0 }

// ContinueMerges puts recorded changes into messages to the copies, by Replicate, and merges the next batches. It is an event:
// the driver then takes the messages. Each call may take about 2 ms, so the driver must leave a pause between two calls.
func (m *Machine) ContinueMerges(now limiter.Instant) {
	m.Replicate(now)
	m.mergeNextBatches()
}

// merge begins to add what r has and the state of a partition lacks, and reports whether the state has all of r now. If not,
// mergeNextBatches answers node from later: but not if that is this node, if the store refuses r, or if another merge of the
// partition was under way, in which case merge begins nothing. This node must hold the partition, and must not lack changes of
// r.Gen before r.First. offset is what to add to the sender's instants to make them this node's. After true the caller
// answers. The merge keeps the bytes of r, which must not change.
func (m *Machine) merge(pt *partition, from string, r *MergeRequest, offset time.Duration) (done bool) {
	s := &m.merges.parts[pt.id]
	has, known := s.versions.of(r.Gen)
	if all := known && has >= r.Last; all || s.merging != nil {
		return all
	}
	m.trace(pt, "merges changes %d to %d of %v, and had %d", r.First, r.Last, r.Gen, has)
	if r.hasWhole() && !r.hasState() && m.lacksAllChanges(pt, r, offset) { // an earlier holder has asked for it
		r = r.withoutWhole()
	}
	g := &merging{from: from, reply: r.reply(false), versions: slices.Clone(r.Versions), overlap: m.overlapOf(pt, r)}
	var pieces []limiter.Piece
	for _, segment := range m.missingSegments(pt, r) {
		pieces = append(pieces, limiter.Piece{Bytes: segment.Bytes, From: segment.First, First: segment.has + 1, Shift: segment.shift})
		g.versions = append(g.versions, segment.Merged)
	}
	for _, l := range r.logs() {
		g.versions = append(g.versions, Position{l.Gen, l.Last})
	}
	if !r.hasState() && len(pieces) == 0 {
		s.versions.add(g.versions...)
		return true
	}
	return m.beginMerge(pt, g, r, pieces, offset)
}

// beginMerge makes g the merge of pt, with the states in r and the pieces, and reports whether it is done already.
func (m *Machine) beginMerge(pt *partition, g *merging, r *MergeRequest, pieces []limiter.Piece, offset time.Duration) (done bool) {
	request, store, now := *r, m.Store, m.now
	g.bytes = r.size()
	g.decode = func() {
		request.Encode()
		if g.other, g.err = store.Decode(request.State, pieces, offset, now); g.err == nil && request.Whole != nil {
			g.whole, g.err = store.Decode(request.Whole, nil, offset, now)
		}
	}
	if m.merges.parts[pt.id].merging = g; len(m.merges.queue) < maxDecoded && m.mergeBatch(g) {
		return g.err == nil
	}
	m.merges.queue = append(m.merges.queue, g)
	return false
}

// mergeNextBatches does the next batches, and answers the requests that are merged then. It leaves out frozen partitions. It
// starts a new mergeBudget, and looks at the first maxDecoded merges of the queue. It sends no answer if the store refuses a
// merge.
func (m *Machine) mergeNextBatches() {
	m.merges.work = 0
	for i := 0; i < min(len(m.merges.queue), maxDecoded); {
		g := m.merges.queue[i]
		pt := &m.parts[g.reply.Partition]
		wanted := m.merges.parts[pt.id].merging == g
		switch {
		case !wanted && (g.decode != nil || g.decoded()):
			g.release()
		case !wanted || pt.role() == roleFrozen || !m.mergeBatch(g):
			i++
			continue
		case g.from == m.Name:
			m.enqueue(pt) // for mergeOwnWrites
		case g.err == nil:
			m.send(g.from, g.reply)
		}
		m.merges.queue = slices.Delete(m.merges.queue, i, i+1)
	}
}

// mergeBatch has g decoded, and once that is done merges its next batch and sends it to the copies. It does nothing if the budget
// is used up. It reports whether g has ended; then g.err says whether the store has refused it. This node must hold the
// partition, and g must be its present merge. After true the caller takes g off the queue, and answers the request unless g.err
// is set. After false it must call again later.
func (m *Machine) mergeBatch(g *merging) (ended bool) {
	if m.merges.work >= mergeBudget {
		return false
	}
	if decode := g.decode; decode != nil {
		if g.decode = nil; m.Aside != nil {
			g.decoded = m.Aside(g.bytes, decode)
		} else {
			decode()
			g.decoded = func() bool { return true }
		}
		if g.decoded() { // in this event
			m.merges.work += g.bytes
		}
	}
	if !g.decoded() {
		return false
	}
	pt := &m.parts[g.reply.Partition]
	if g.err == nil && !m.applyBatch(pt, g) {
		return false
	}
	g.release()
	m.merges.parts[pt.id].merging = nil
	if g.err != nil {
		m.reportRejected(pt, g.from, g.err)
	} else if g.offer != nil {
		m.disk.lateCounts.Merged++
		m.outnumber(pt, g.offer.Position.Gen)
	}
	return true
}

// applyBatch merges the next batch of g, which is decoded, and sends it to the copies. It reports whether g has ended.
func (m *Machine) applyBatch(pt *partition, g *merging) (ended bool) {
	s := &m.merges.parts[pt.id]
	if !g.hasBegun {
		m.describeOverlap(pt, g)
	}
	m.logChanges(pt)
	var batch limiter.Merged
	batch, g.err = m.Store.Merge(pt.id, g.other, mergeBudget, m.now)
	m.merges.work += batch.Work
	isOutdatedDisk := g.offer != nil && !batch.Replaces // it has added no hits
	if s.unlistedUntil = m.now; batch.Done && (g.isListed || g.takesSections || isOutdatedDisk) {
		s.unlistedUntil = g.unlistedBefore
	}
	merged := partlyMerged
	switch {
	case g.takesSections:
		merged = storedMerged
		m.noteStoredMerge(pt)
	case batch.Done:
		merged = g.versions[len(g.versions)-1]
		s.versions.add(g.versions...)
	}
	m.logMerged(pt, batch, merged)
	return batch.Done || g.err != nil
}

// logMerged logs the changes that one call of Store.Merge has returned, and sends them to the copies. merged is partlyMerged,
// storedMerged, or for the last batch the position that the merge has reached. This node must hold pt, and the caller must have called logChanges
// before Store.Merge.
func (m *Machine) logMerged(pt *partition, result limiter.Merged, merged Position) {
	batch := LogSegment{Changes: result.Batch, Merged: merged, Replaces: result.Replaces, UnlistedUntil: m.merges.parts[pt.id].unlistedUntil}
	for _, s := range [...]LogSegment{{Changes: result.Before}, batch} {
		if s.Last > 0 {
			pt.holding.log.append(s)
		}
	}
	m.sendToCopies(pt)
}

// mergedBy returns what the merge has added to which the first of the segments belongs: the Merged of its last batch. The result
// names no generation if that segment is of no merge, or of one that did not end. segments must not be empty.
func mergedBy(segments []LogSegment) Position {
	if segments[0].Merged == partlyMerged {
		for _, s := range segments {
			if s.Merged.Gen != (Generation{}) {
				return s.Merged
			}
		}
	}
	return segments[0].Merged
}
