package limiter

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"unsafe"
)

// A Capture is the state of a partition at one moment, not encoded yet. It is the one way for a state to leave a table. It is
// immutable, and needs no lock and no release. Only nodes need it.
type Capture struct {
	scope   Scope
	base    Instant       // the moment: encoded instants are differences to it
	head    []byte        // the encoded beginning of the snapshot; of CaptureOf all of it
	records []record      // in the order of their hashes; nil for CaptureOf
	chunks  chunkCopy     // of the records
	sets    []capturedSet // by the numbers that the records have
	marks   []markedCount // in no order
	splits  splits
	size    int
}

// A capturedSet is a leaseSet at one moment. It shares the leases with the table, which replaces them but never changes them.
type capturedSet struct {
	live       []sharedLease
	tombstones []tombstone
	ended      map[RunHash]endedLease
	resetAt    Instant
}

// share returns the leases of s that expire after now: first those with a slot, then the reservations.
func (s *leaseSet) share(now Instant) []sharedLease {
	return s.reservations.ordered().appendLive(s.live.ordered().appendLive(nil, now), now)
}

// A Scope says what a Capture has of a state. The zero Scope is all of it. Only nodes need it.
type Scope struct {
	// Since leaves out the units that were admitted up to this instant, but for those of the same tick; 0: none. Doubts, leases and
	// limits are complete all the same.
	Since Instant
	// OnlyNew also leaves out the leases and releases that came with a Replace, unless they were granted, renewed or released
	// after Since. It is for a state that came from a disk at Since.
	OnlyNew bool
	// Restored is when the state came from a disk, on this node or another; 0: it did not. The leases from there that were renewed or
	// released since get a mark, so that the receiver's Capture with OnlyNew has them too.
	Restored Instant
}

// CaptureOf returns the Capture of a snapshot that is encoded already. It keeps state, which must not change any more.
func CaptureOf(state []byte) *Capture { return &Capture{head: state, size: len(state)} }

// Capture returns the state of p as it is now. It locks p while it copies its memory, and needs no permit. Only nodes call it.
//
// last is the sequence of the last recorded change of p, 0 if there is none. The state includes all changes up to that one,
// also those that were not taken yet: a copy that gets both must skip these changes.
func (t *Table) Capture(p PartitionID, scope Scope) (c *Capture, last uint64) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	return part.capture(scope, part.clock), part.lastChange()
}

// capture returns a Capture of s that later changes of s do not affect. scope says what its AppendTo leaves out. base is the
// partition's clock: instants are encoded as differences to it. The partition must be locked.
func (s *state) capture(scope Scope, base Instant) *Capture {
	c := &Capture{
		scope: scope, base: base, head: s.encodeHead(base),
		records: make([]record, 0, s.records.n), chunks: s.chunks.copy(), sets: make([]capturedSet, len(s.sets.sets)),
		marks: s.marks.list(), splits: s.splits.clone(),
	}
	s.forEach(func(r *record) { c.records = append(c.records, *r) })
	const perKey, perChunk = 80, 96
	c.size = len(c.head) + len(c.records)*perKey + int(s.chunks.used)*perChunk + len(c.marks)*maxMarkSize + 1
	c.size += c.splits.size()
	for i, set := range s.sets.sets {
		if set == nil {
			continue
		}
		c.sets[i] = capturedSet{set.share(beforeAll), slices.Clone(set.tombstones.all), maps.Clone(set.ended), set.resetAt}
		c.size += int(set.live.ordered().bytes+set.reservations.ordered().bytes) + (len(set.tombstones.all)+len(set.ended))*maxTombstoneSize
	}
	return c
}

// encodeHead returns, in a new slice, what a snapshot has before its keys: the format, base, the largest limit, the doubts and
// the sections. Instants are encoded as differences to base. The partition must be locked.
func (s *state) encodeHead(base Instant) []byte {
	b := binary.AppendUvarint([]byte{formatSnapshot}, uint64(base))
	b = binary.AppendUvarint(b, uint64(s.largest))
	if s.doubts != nil {
		for _, d := range s.doubts {
			if d.exactness != 0 {
				b = d.append(append(b, 1), base)
			}
		}
	}
	b = s.sections.appendAsKey(append(b, 0), base)
	if accepted := s.doubts.acceptedSet(); accepted != 0 {
		b = accepted.appendField(append(b, snapSkippable))
	}
	return b
}

// Size returns about how many bytes AppendTo appends: as a rule more.
func (c *Capture) Size() int { return c.size }

// AppendTo appends the snapshot, which Decode reads, and returns the extended buffer. For a large state that takes long. It needs
// no lock, and may be called again.
func (c *Capture) AppendTo(b []byte) []byte {
	b = append(slices.Grow(b, c.size), c.head...)
	if c.records == nil {
		return b
	}
	marks := slices.Clone(c.marks)
	sortMarks(marks)
	for i := range marks {
		b = marks[i].appendField(append(b, snapSkippable), tagUsageMark, c.base)
	}
	b = c.splits.appendToSnapshot(b, c.base)
	chunks := c.chunks.pool()
	var hits timeline
	for i := range c.records {
		r := &c.records[i]
		h := openHistory(r, &chunks)
		if h.copyTo(&hits, c.scope.Since); len(hits.entries) == 0 && r.leaseSet() == 0 {
			continue
		}
		if n := r.leaseSet(); n > 0 {
			b = c.appendAmounts(b, c.sets[n-1].tombstones)
		}
		b = hits.append(appendIdentity(append(b, snapKey), r.id), c.base)
		if n := r.leaseSet(); n > 0 {
			b = c.appendLeases(b, &c.sets[n-1])
		}
		b = append(b, noMoreLeases)
	}
	return append(b, noMoreKeys)
}

// appendLeases appends the leases and tombstones of one key to the snapshot b, and returns the extended buffer. It leaves out
// those that c.scope.OnlyNew excludes. The caller appends the key's identity and hits before, and noMoreLeases after.
func (c *Capture) appendLeases(b []byte, set *capturedSet) []byte {
	if !c.scope.OnlyNew {
		b = appendEnded(b, set.ended, c.base)
	}
	for _, e := range set.live {
		l := e.lease()
		if c.scope.OnlyNew && l.read && l.Acquired <= c.scope.Since {
			continue
		}
		if l.Acquired > 0 && l.Acquired <= c.scope.Restored && !l.read {
			b = l.tombstone().appendMark(b, c.base)
		}
		l.Taken.Kept = l.Taken.Kept || l.Acquired <= set.resetAt
		b = l.appendToSnapshot(b, c.base)
	}
	for _, dead := range set.tombstones {
		if !c.hasTombstone(&dead) {
			continue
		}
		if c.scope.Restored > 0 && !dead.read() {
			b = dead.appendMark(b, c.base)
		}
		b = dead.appendToSnapshot(b, c.base)
	}
	return b
}

// appendEnded appends the notes as leases or tombstones that have expired, so that the reader remembers their end as well.
func appendEnded(b []byte, ended map[RunHash]endedLease, base Instant) []byte {
	if len(ended) == 0 {
		return b
	}
	byExpiry := func(a, b RunHash) int { return cmp.Or(cmp.Compare(ended[a].expiry, ended[b].expiry), a.compare(b)) }
	for _, run := range slices.SortedFunc(maps.Keys(ended), byExpiry) {
		note := ended[run]
		l := Lease{Run: run, Nonce: note.nonce, Expiry: min(note.expiry, base)}
		if note.final { // Prolong does not bring a tombstone back
			b = l.tombstone().appendToSnapshot(b, base)
		} else {
			b = l.appendToSnapshot(b, base)
		}
	}
	return b
}

// appendMark appends the mark of Scope.Restored. The lease or its tombstone must follow.
func (t tombstone) appendMark(b []byte, base Instant) []byte {
	t.bits = 0 // a mark is never settled
	return t.appendToSnapshot(b, base)
}

// appendToSnapshot appends a byte for the kind, and then l. base is the snapshot's.
func (l *Lease) appendToSnapshot(b []byte, base Instant) []byte {
	if l.hasCost() {
		return l.appendTaken(l.append(append(b, snapCostedLease), base))
	}
	return l.append(append(b, snapLease), base)
}

func (t tombstone) appendToSnapshot(b []byte, base Instant) []byte {
	if t.settled() {
		return t.append(append(b, snapSettledLease), base)
	}
	return t.append(append(b, snapTombstone), base)
}

// A chunkCopy has the pages of a chunkPool, whatever is in them.
type chunkCopy struct {
	pages  []uint32 // as in the pool
	chunks []chunk  // those of all pages, in their order
}

// copy returns a copy of all chunks.
func (p *chunkPool) copy() chunkCopy {
	c := chunkCopy{slices.Clone(p.pages), make([]chunk, 0, len(p.pages)*pageChunks)}
	for _, first := range p.pages {
		c.chunks = append(c.chunks, unsafe.Slice(p.at(first), pageChunks)...)
	}
	return c
}

// pool returns a pool in which each chunk has the number that it had. It is only to be read.
func (c *chunkCopy) pool() chunkPool {
	p := chunkPool{copied: make(map[uint32]*[pageChunks]chunk, len(c.pages))}
	for i, first := range c.pages {
		p.copied[first/pageChunks] = (*[pageChunks]chunk)(c.chunks[i*pageChunks:])
	}
	return p
}
