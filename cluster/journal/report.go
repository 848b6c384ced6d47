package journal

import (
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// reports are what happened to the partitions of this node and is not written yet.
type reports struct {
	on      bool    // Start was called, and Finish was not
	parts   []part  // by partition
	places  []place // the same
	members []string
	pending []byte                // a block of records
	since   limiter.Instant       // when the first of them was reported
	writing limiter.Instant       // the same of the block that is being written; 0: there is none
	minute  int64                 // since 1970, by the wall clock
	wanted  []limiter.PartitionID // whose whole states are to be written, in this order; some may not need it any more

	// The partition whose state is being encoded, and the records about it that come after that state. -1: there is none.
	capturing int
	held      []byte
}

// A part is what the journal knows of a partition. It fills a cache line: each decision needs one.
type part struct {
	follows  bool               // the log has the state, so changes are written
	wanted   bool               // it is in reports.wanted
	changed  int64              // when the state last changed, in minutes since 1970
	has      uint64             // the state in the log has all changes up to this number that this node has recorded
	position ownership.Position // of the state in the table
}

// A place is where the log has the state of a partition.
type place struct {
	segment uint64 // 0: the log need not keep it
	size    int64  // of the state
}

const (
	maxPending = 32 << 20  // bytes that wait for the disk: beyond that they are dropped, and whole states are written later
	maxChanges = 256 << 10 // of a partition at a time: instead of more the whole state is written
)

// SetMembers says who the members of the cluster are. The caller must not change names afterwards.
func (j *Journal) SetMembers(names []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.reports.members = names
	j.add(&record{kind: recordMembers, members: names})
}

// Recorded queues changes that this node, which holds p, has recorded, to be written. It skips those that the state in the log
// has already. Changes must be reported in order, and none left out. It does not wait for the disk, and keeps no reference to c.
// It locks j.mu. c must have at least one change.
func (j *Journal) Recorded(p limiter.PartitionID, c *limiter.Changes) {
	j.mu.Lock()
	defer j.mu.Unlock()
	part := &j.reports.parts[p]
	part.position.Seq = c.Last
	if c.Last > part.has {
		j.addChanges(&record{kind: recordChanges, partition: p, from: c.First, skip: max(part.has+1, c.First) - c.First, data: c.Bytes})
	}
}

// Applied says that changes of another node were applied to the copy of p. The first has sequence from, and those before first were
// skipped. shift is what to add to their instants to make them this node's. It keeps no reference to changes.
func (j *Journal) Applied(p limiter.PartitionID, changes []byte, from, first uint64, shift time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.addChanges(&record{kind: recordChanges, partition: p, from: from, skip: max(first, from) - from, shift: shift, data: changes})
}

// SetPosition notes that p's state in the table is at this position; zero means that it has none. Call it after each change of
// the state that Recorded does not report. Only a new generation causes a write: of the position, or of the whole state if the
// log lacks it. SetPosition locks j.mu, and does not wait for the disk. It is part of [ownership.Files].
func (j *Journal) SetPosition(p limiter.PartitionID, at ownership.Position) {
	j.mu.Lock()
	defer j.mu.Unlock()
	part := &j.reports.parts[p]
	began := part.position.Gen != at.Gen
	part.position = at
	switch {
	case at == ownership.Position{} || !began: // a reader counts changes by itself
	case part.follows:
		part.has, part.changed = 0, j.reports.minute
		j.add(&record{kind: recordPosition, partition: p, position: at})
	default:
		j.replace(p)
	}
}

// Replaced says that p has another state, not only reported changes. The journal asks for it soon.
func (j *Journal) Replaced(p limiter.PartitionID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.reports.parts[p].changed = j.reports.minute
	j.replace(p)
}

// Restored tells the journal that the caller has put the state that Read has found of p into use. If the log cannot continue that
// state, it is written anew. idle is for how long no node could renew a lease, as far as the files show: from the last write of
// the last process that wrote a state or changes of p, until Read. The caller extends the leases by that time. Restored locks
// j.mu, and does not wait for the disk.
func (j *Journal) Restored(p limiter.PartitionID) (idle time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	part, found := &j.reports.parts[p], &j.found[p]
	if part.follows = found.open && j.reports.places[p].segment == found.segment; !part.follows {
		j.replace(p)
	}
	return j.idle[p]
}

// Left says that this node has p no more. The log keeps the state for a while: until the other nodes have written theirs it may
// be all there is. Left locks j.mu, writes nothing, and does nothing if the journal does not write p.
func (j *Journal) Left(p limiter.PartitionID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if part := &j.reports.parts[p]; part.follows || part.wanted {
		j.leave(p)
	}
}

// Forget says that another node holds p, so that what Read has found is outdated. The journal writes an empty state without a
// position in its place: the segment with the old one may stay for long, and the next process must not begin with it. Forget does
// nothing if the journal writes p, or is about to: for that there is Left. It locks j.mu, and does not wait for the disk.
func (j *Journal) Forget(p limiter.PartitionID) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if part := &j.reports.parts[p]; !part.follows && !part.wanted {
		j.leave(p)
		j.want(p)
	}
}

// leave stops writing p, and lets reclaim delete the segment with its state. The caller must hold j.mu.
func (j *Journal) leave(p limiter.PartitionID) {
	j.cancelCapture(p)
	j.reports.parts[p], j.reports.places[p] = part{}, place{}
	delete(j.fault.places, p)
}

// addChanges queues r, a recordChanges, and notes that its partition has changed. It drops r if the log has no state that r
// continues. If r has more than maxChanges bytes, the whole state is written instead. The caller must hold j.mu.
func (j *Journal) addChanges(r *record) {
	part := &j.reports.parts[r.partition]
	part.changed = j.reports.minute
	switch {
	case !part.follows:
	case len(r.data) > maxChanges:
		j.replace(r.partition)
	default:
		j.add(r)
	}
}

// add encodes r and queues it for the writer; before Start and after Finish it does nothing. A record about the partition whose
// state is being encoded is held back until that is written. Beyond maxPending bytes the waiting records are dropped, and whole
// states are written instead. r must not be a recordState. The caller must hold j.mu.
func (j *Journal) add(r *record) {
	q := &j.reports
	switch {
	case !q.on:
		return
	case r.kind != recordMembers && int(r.partition) == q.capturing:
		if q.held = r.append(q.held); len(q.held) > maxPending {
			j.replace(r.partition)
		}
		return
	case len(q.pending) == blockHeader:
		q.since = j.now().instant
	}
	if q.pending = r.append(q.pending); len(q.pending) > maxPending {
		j.drop()
	}
}

// replace has the whole state of p written, and no changes before that. The caller must hold j.mu.
func (j *Journal) replace(p limiter.PartitionID) {
	j.cancelCapture(p)
	j.reports.parts[p].follows = false
	j.want(p)
}

// want has the whole state of p written. The caller must hold j.mu.
func (j *Journal) want(p limiter.PartitionID) {
	if part := &j.reports.parts[p]; !part.wanted {
		part.wanted = true
		j.reports.wanted = append(j.reports.wanted, p)
	}
}

// cancelCapture prevents that the writer writes the state of p that it may be encoding. The caller must hold j.mu.
func (j *Journal) cancelCapture(p limiter.PartitionID) {
	if j.reports.capturing == int(p) {
		j.reports.capturing, j.reports.held = -1, nil
	}
}

// drop discards j.reports.pending. Of each partition whose changes were being written, the whole state will be written instead.
// The caller must hold j.mu.
func (j *Journal) drop() {
	j.reports.pending = newBlock(nil)
	for p := range j.reports.parts {
		if j.reports.parts[p].follows {
			j.replace(limiter.PartitionID(p))
		}
	}
}
