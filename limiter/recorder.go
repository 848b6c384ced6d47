package limiter

import (
	"cmp"
	"encoding/binary"
	"unsafe"
)

// A recorder encodes what changes in one partition, for the nodes that keep a copy of it. Changes are in
// order and numbered from 1. Each has what a copy cannot know from those before it: a copy that applies them
// all decides as the partition does. The partition's lock must be held for all its methods.
type recorder struct {
	// Each hit needs these fields, which share a cache line.
	last     uint64  // the sequence of the last change
	oldestAt Instant // when the first change that was not taken was decided
	lastAt   Instant // when the last change was decided: the next one is encoded as a difference to it
	buf      []byte  // the changes that were not taken
	dirty    *dirtyPartitions
	id       PartitionID

	first uint64 // the sequence of the first change that was not taken
	state *state // of the partition
	// bookkeeping is how many of the changes no request has caused.
	bookkeeping uint64
	small       [smallBytes]byte // the first memory of buf, which mostly suffices
}

// Changes are successive changes of one partition, encoded for ApplyFrom. Only nodes need them.
type Changes struct {
	First, Last uint64  // the sequences of the first and the last; Last 0: there are no changes
	Since       Instant // when the first was decided
	Bytes       []byte
}

// Record starts (on) or stops recording the changes of p. Starting, even if it is recorded already, begins a new sequence: the
// next change is number 1. Changes that were not taken are discarded, and a Pause ends. The state and the permit of p stay as
// they are. It locks p. Only nodes call it.
func (t *Table) Record(p PartitionID, on bool) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	part.recorder, part.paused = nil, nil
	if on {
		part.recorder = &recorder{id: p, dirty: &t.dirty, state: &part.state}
	}
}

// Pause stops the recording of p for a while (on), or resumes it, and returns the sequence of the last change. It locks p. It is
// for when no node keeps a copy, as recording is a good part of the time that a decision takes.
//
// All that changes in a pause counts as one change with a sequence of its own, which is never taken; changes that
// were not taken before are discarded too. So a copy needs a new snapshot after a pause. If p is not recorded Pause
// does nothing and returns 0. Only nodes call it.
func (t *Table) Pause(p PartitionID, on bool) (last uint64) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	switch {
	case on && part.recorder != nil:
		part.paused, part.recorder = part.recorder, nil
		part.paused.last++
		part.paused.buf = nil
	case !on && part.paused != nil:
		part.recorder, part.paused = part.paused, nil
	}
	return part.lastChange()
}

// Decisions returns a number that grows whenever a request or a merge changes p, and is 0 after Record. Doubts,
// prolonged leases and splits don't change it. Only nodes call it.
func (t *Table) Decisions(p PartitionID) uint64 {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	if r := cmp.Or(part.recorder, part.paused); r != nil {
		return r.last - r.bookkeeping
	}
	return 0
}

// lastChange returns the sequence of the last change of p since Record started the recording. A Pause counts as one change, and
// lastChange returns its sequence while the Pause lasts. The result is 0 if nothing has changed since Record, or if Record has
// not started the recording of p. p must be locked.
func (p *partition) lastChange() uint64 {
	switch {
	case p.recorder != nil:
		return p.recorder.last
	case p.paused != nil:
		return p.paused.last
	}
	return 0
}

// TakeInto returns the changes of p that were recorded since they were last taken. It appends their bytes to buf
// and returns that too, so that the changes of many partitions share memory. The caller must send the changes to
// the copies: the table forgets them.
//
// Changes.Bytes is a part of the returned buffer: it stays valid as long as the caller does not overwrite that. If
// there are no changes, or p is not recorded, the result is the zero Changes, and buf as it was. Only nodes call
// it.
func (t *Table) TakeInto(buf []byte, p PartitionID) (Changes, []byte) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	return part.recorder.takeInto(buf)
}

// takeInto returns the changes that were not taken yet, whose bytes it appends to buf, and the extended buf. They count as taken
// then: the caller must send them to the copies. If there are none, or r is nil, it returns the zero Changes, and buf as it was.
// The partition must be locked.
func (r *recorder) takeInto(buf []byte) (Changes, []byte) {
	if !r.hasChanges() {
		return Changes{}, buf
	}
	from := len(buf)
	buf = append(buf, r.buf...)
	c := Changes{First: r.first, Last: r.last, Since: r.oldestAt, Bytes: buf[from:len(buf):len(buf)]}
	if r.buf = r.buf[:0]; cap(r.buf) > maxKeptBytes {
		r.buf = nil
	}
	return c, buf
}

// hasChanges reports whether there is something to take. r may be nil.
func (r *recorder) hasChanges() bool { return r != nil && len(r.buf) > 0 }

const (
	smallBytes   = 112  // three hits: more are rarely taken at a time
	maxKeptBytes = 4096 // the largest buffer that a recorder keeps after a take, as there are many recorders
)

// begin starts a change of the given kind, such as changeHit, decided at now. It numbers the change and appends kind and time to
// r.buf, after the header if r.buf is empty. The caller then appends what belongs to that kind. begin marks the partition as
// dirty, which may call Config.Wake. The partition must be locked.
func (r *recorder) begin(kind byte, now Instant) {
	r.last++
	if len(r.buf) == 0 {
		if r.buf == nil {
			r.buf = r.small[:0]
		}
		r.buf = append(r.buf, formatChanges)
		r.buf = binary.AppendUvarint(r.buf, uint64(now))
		r.buf = binary.AppendUvarint(r.buf, uint64(r.state.largest))
		r.first, r.oldestAt, r.lastAt = r.last, now, now
	}
	r.buf = append(r.buf, kind)
	r.buf = binary.AppendVarint(r.buf, int64(now-r.lastAt))
	r.lastAt = now
	r.dirty.mark(r.id)
}

// prefetch starts to fetch the memory that the next hit will need.
func (r *recorder) prefetch() {
	prefetch(unsafe.Pointer(r))
	if n := len(r.buf); n < cap(r.buf) {
		prefetch(unsafe.Pointer(&r.buf[:n+1][n]))
	}
}

// uint appends a number to the change that begin has started.
func (r *recorder) uint(n uint64) { r.buf = binary.AppendUvarint(r.buf, n) }

// hit records for the copies that units were admitted for the key id, by a tier with that quantum and that longest
// window, in milliseconds. It does not count them.
func (r *recorder) hit(id Identity, units uint32, quantum, longest int64, now Instant) {
	r.begin(changeHit, now)
	r.buf = appendIdentity(r.buf, id)
	r.uint(uint64(units))
	r.uint(uint64(quantum))
	r.uint(uint64(longest))
}

// retention records for how many milliseconds the history of the key id is kept from now on. A hit says the same, so
// this is for requests that counted nothing.
func (r *recorder) retention(id Identity, retention uint32, now Instant) {
	r.begin(changeRetention, now)
	r.buf = appendIdentity(r.buf, id)
	r.uint(uint64(retention))
}

// largest records that the partition was asked for a tier with a larger limit than ever before. The caller has set
// state.largest to it.
func (r *recorder) largest(limit uint32, now Instant) {
	r.begin(changeLargest, now)
	r.uint(uint64(limit))
}

// merged records that the hits of another holder were added to the history of the key id.
func (r *recorder) merged(id Identity, hits *timeline, now Instant) {
	r.begin(changeMerged, now)
	r.buf = hits.append(appendIdentity(r.buf, id), now)
}

// renewed records a lease that was renewed, renamed or merged, as it is now. Whoever merges this change may lack the
// units of the lease, so it must not return them: a copy that knows the lease keeps what it knows of them.
func (r *recorder) renewed(id Identity, l Lease, now Instant) {
	l.Taken.Kept = l.Taken.Units > 0
	r.lease(id, &l, now)
}

// lease records l, a live lease of the key id, for the copies, with what it has taken. Call it just before the units
// of l are counted or merged. Later, call renewed.
func (r *recorder) lease(id Identity, l *Lease, now Instant) {
	kind := byte(changeLease)
	if l.hasCost() {
		kind = changeCostedLease
	}
	r.begin(kind, now)
	r.buf = l.append(appendIdentity(r.buf, id), now)
	if l.hasCost() {
		r.buf = l.appendTaken(r.buf)
	}
}

// tombstone records for the copies that a lease of the key id was released at now.
func (r *recorder) tombstone(id Identity, dead *tombstone, now Instant) {
	kind := byte(changeTombstone)
	if dead.settled() {
		kind = changeSettled
	}
	if dead.amount() != unknownAmount {
		r.amount(dead.amount(), now)
	}
	r.begin(kind, now)
	r.buf = dead.append(appendIdentity(r.buf, id), now)
}

// extended records that all leases and tombstones of the partition expire later by the given time.
func (r *recorder) extended(by Instant, now Instant) {
	r.begin(changeExtended, now)
	r.bookkeeping++
	r.uint(uint64(by))
}

// reset records that a key's history was forgotten; its leases stay.
func (r *recorder) reset(id Identity, now Instant) {
	r.begin(changeReset, now)
	r.buf = appendIdentity(r.buf, id)
}

// doubt records a new doubt.
func (r *recorder) doubt(d doubt, now Instant) {
	r.begin(changeDoubt, now)
	r.bookkeeping++
	r.buf = d.append(r.buf, now)
}
