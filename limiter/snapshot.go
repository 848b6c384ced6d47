package limiter

import (
	"fmt"
	"time"
)

// A Decoded is what was read from another node or a disk. It is the one way for a state to enter a table: Replace makes it the
// state of a partition, and Merge adds it to that. It is not safe for concurrent use. Only nodes need it.
type Decoded struct {
	state  *state      // nil after Replace and Release
	leases []keyLeases // that Merge has not added yet. For each key: those of the snapshot, then those of changes in their order
	merged uint32      // mergeStored has added the histories before this place: see scattered
	since  Instant     // when the first change was made, if there are changes and no snapshot

	overlap *overlapMerge // see SetOverlap; or nil

	stored, prepared bool // see MarkStored and prepareMerge
}

// Decode reads a snapshot. It takes no partition's lock and changes nothing that a decision sees, so a large one is read while the
// node goes on. Release the result after its use. Only nodes call Decode. The error says that the bytes are not valid, or that
// too many keys have leases; the result is nil then.
//
// changes are only for Merge: successive changes of another holder, which follow its snapshot or, if
// that is nil, in its place.
//
// The instants in both are the sender's; now is this node's. shift is what to add to make them this node's. It is rounded up to
// whole milliseconds, so units may leave windows a little late, never early. An instant that would be before this node's
// origin is taken to be at the origin. So that this extends nothing, nodes start their clocks far above the longest period.
func (t *Table) Decode(snapshot []byte, changes []Piece, shift time.Duration, now Instant) (*Decoded, error) {
	d := &Decoded{state: new(t.newState())}
	d.state.read = true
	if snapshot != nil || len(changes) == 0 {
		r := newReader(snapshot, formatSnapshot, shift, now)
		if r.snapshot(d.state); r.err != nil {
			d.Release()
			return nil, fmt.Errorf("snapshot: %w", r.err)
		}
		d.leases = d.state.appendLeases(nil)
	}
	if snapshot == nil && len(changes) > 0 {
		first := newReader(changes[0].Bytes, formatChanges, shift+changes[0].Shift, now)
		d.state.isLog, d.since = true, first.ours(first.base)
	}
	if err := t.addPieces(d, changes, shift, now); err != nil {
		d.Release()
		return nil, fmt.Errorf("changes: %w", err)
	}
	d.leases = metersFirst(d.leases)
	return d, nil
}

// Release gives the memory of d back. It does nothing if d is nil or released, or after Replace.
func (d *Decoded) Release() {
	if d != nil && d.state != nil {
		d.state.release()
		d.state = nil
	}
}

// Replace makes d, which Decode of this table has read from a snapshot, the state of p. d is used up then, and needs no Release.
// Replace locks p, and frees its former state. With nil, p becomes empty. Replace takes all keys, even beyond MaxKeys: state that
// exists must not be lost. The permit and the recorder of p stay, its epoch becomes 0 until SetEpoch sets another, and nothing is
// recorded. Only nodes call it.
//
// began says when the history of the new state began with nothing: the instant of its latest Degraded Doubt, and at least 1. It is 0
// if there is none, or Sweep has forgotten it.
func (t *Table) Replace(p PartitionID, d *Decoded, now Instant) (began Instant) {
	if d == nil {
		d = &Decoded{state: new(t.newState())}
	}
	s := *d.state
	d.state, s.read = nil, false
	s.sets.countIn(&t.leaseMemory)
	s.marks.countIn(&t.marks)
	if s.doubts != nil && s.doubts[0].exactness == Degraded {
		began = max(s.doubts[0].since, 1)
	}
	part := &t.partitions[p]
	part.mu.Lock()
	part.advanceClock(now)
	old := part.state
	old.records.recordPages = old.records.unpublished()
	s.records.published = part.records.published
	part.state = s
	part.records.publish()
	part.mu.Unlock()
	t.keys.Add(int64(s.records.n) - int64(old.records.n))
	old.release()
	return began
}

// minKeyBytes is no more than a key takes in a snapshot.
const minKeyBytes = 16

// snapshot decodes a snapshot into s, which must be empty and belong to no partition. r must be as newReader returns it: snapshot
// reads all the rest, the largest limit included. The caller must look at r.err: after an error s has a part of the snapshot, and
// the caller must release s.
func (r *reader) snapshot(s *state) {
	then := min(r.ours(r.base), r.now) // drop only what had expired when the snapshot was taken
	s.replayed = r.ours(r.base)
	s.largest = max(s.largest, uint32(r.number(0, MaxLimit, "largest limit")))
	for r.bool() {
		if d := r.doubt(); r.err == nil {
			s.addDoubt(d)
		}
	}
	var p timeline
	for r.nextKey(s) {
		id := r.identity()
		r.timeline(&p)
		if id == notesKey {
			r.notes(s)
			continue
		}
		if r.err == nil && s.find(id) != nil {
			r.fail("key %v is there twice", id)
		}
		if r.err != nil {
			return
		}
		rec := s.records.insertInOrder(id, s.records.n+1+uint32(len(r.b)/minKeyBytes))
		h := s.history(rec)
		h.rebuild(&p)
		h.expire(then)
		r.leases(s, rec)
	}
	if r.err == nil && len(r.b) > 0 {
		r.fail("%d bytes follow the end", len(r.b))
	}
}

// nextKey reads up to the next key of a snapshot, and reports whether there is one. It adds the
// skippable records on the way to s.
func (r *reader) nextKey(s *state) bool {
	for {
		switch kind := r.byte(); kind {
		case snapKey, noMoreKeys:
			return kind == snapKey
		case snapSkippable:
			switch record := r.skippable(); record.tag {
			case tagUsageMark:
				s.marks.put(record.mark)
			case tagSplit, tagSplitEntry:
				s.applySplitRecord(record.split)
			case tagAccepted:
				s.acceptDoubts(record.accepted)
			}
		default:
			r.fail("the kind of a record is %d, must be at most %d", kind, snapSkippable)
		}
	}
}

// leases decodes the leases and tombstones of one key into the set of rec, a record of s. It makes that set if there are any. r
// must be behind the key's hits; leases also reads the closing noMoreLeases. After an error, which is in r.err, the set has a
// part of them.
func (r *reader) leases(s *state, rec *record) {
	for {
		kind := r.byte()
		if kind == noMoreLeases {
			return
		}
		if s.sets.isFull() {
			r.fail("there are too many keys with leases")
			return
		}
		l, dead, live := r.leaseOf(kind)
		if r.err != nil {
			return
		}
		set := s.sets.getOrCreate(rec)
		mark := set.tombstones.get(dead.run)
		marked := mark != nil && mark.nonce == dead.nonce // it was renewed or released since the state came from a disk
		if dead.setRead(!marked); live {
			set.replaceRun(l).granted.read = !marked
		} else {
			set.addTombstone(dead)
		}
	}
}

// leaseOf decodes a lease or, if live is false, a tombstone from a snapshot. For a lease, dead is the tombstone that it would
// leave. kind is the byte before it, which the caller has read. At noMoreLeases the caller must stop instead: that, like any
// unknown kind, sets r.err.
func (r *reader) leaseOf(kind byte) (l Lease, dead tombstone, live bool) {
	switch kind {
	case snapLease:
		l = r.lease()
	case snapCostedLease:
		l = r.costedLease()
	case snapTombstone, snapSettledLease:
		return l, r.tombstone(kind == snapSettledLease), false
	default:
		r.fail("the kind of a lease is %d, must be at most %d", kind, snapSettledLease)
	}
	return l, l.tombstone(), true
}
