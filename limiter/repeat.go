package limiter

import (
	"sync/atomic"
	"time"
	"unsafe"
)

// A table remembers the checks with a CheckID that it has counted, so that a retry doesn't count
// again. The invariant is that a repeat passes only on a count that exists and will stay. When in doubt,
// the table counts twice.
//
//	state        event                            next state
//	unknown      denied, peeked or not counted    unknown
//	unknown      counted                          kept, or pending if it can still be undone
//	unknown      counted, and the set is full     unknown
//	pending      undone                           unknown
//	pending      repeated in a call that passes   kept
//	pending      its reservations expire          kept
//	kept         repeated, or asked to be undone  kept
//	any          RepeatWindow since the count     unknown
//	any          the partition's state replaced   unknown
//	any          handed off                       the same at the next leader, if it is in RecentChecks
//
// A pending check's reservations are named by its CheckID, so a repeat finds them, and undoing them finds
// the entry. A repeat keeps the count by ending the reservations. That change is replicated, so the count
// also stays if the request to undo it reaches another leader.
//
// Every event happens under the lock of the key's partition, so of two concurrent tries only one counts.

// RepeatWindow is how long after a check was counted a repeat of it counts nothing.
const RepeatWindow = 5 * time.Second

// A CheckID is the same in all tries of a check. It must differ between checks with different keys,
// costs or meters. A check with the zero value always counts.
type CheckID struct{ hi, lo uint64 }

// CheckIDOf returns the ID whose Words are hi and lo. They must be the result of a keyed hash.
func CheckIDOf(hi, lo uint64) CheckID { return CheckID{hi, lo} }

// Words returns the ID as two numbers.
func (id CheckID) Words() (hi, lo uint64) { return id.hi, id.lo }

// IsZero reports whether the check has no ID.
func (id CheckID) IsZero() bool { return id == CheckID{} }

// Run returns the [PendingCheck.Run] of a check with this ID.
func (id CheckID) Run() RunHash { return RunHash(id) }

// reservation returns the hash by which the reservations of a check with this ID are kept.
func (id CheckID) reservation() RunHash { return leaseHash(id.Run(), true) }

// CheckIdempotent is Check for a check with an ID, which must not be zero. It gives the same result as
// CheckMeters, but is faster.
func (t *Table) CheckIdempotent(k Key, tier *Tier, cost Cost, id CheckID, now Instant) (d Decision) {
	p := &t.partitions[k.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	d.Permit = p.permit
	if !t.mayDecide(p, now) {
		return d
	}
	// Most checks are new and allowed, so one visit to the set both searches and adds.
	entry := p.counted.entry(id.reservation())
	switch known, full := t.repeats.set.add(entry, now); {
	case known:
		d = t.checkRepeat(KeyCheck{Key: k, Tier: tier, Cost: cost, ID: id}, now)
		d.Permit = p.permit
	case !t.checkPlain(p, k.ID, tier, cost, now, &d):
		t.repeats.set.remove(entry)
	case full:
		t.repeats.unremembered.Add(1)
	default:
		p.counted.list(id.reservation(), now)
	}
	return d
}

func (t *Table) checkRepeat(check KeyCheck, now Instant) Decision {
	keys := [1]checkedKey{{KeyCheck: check}}
	t.checkAllLocked(keys[:], now)
	return keys[0].answer.Decision
}

// RepeatStats describes a table's memory of recent checks.
type RepeatStats struct {
	Repeats      uint64 // checks that passed as repeats
	Unremembered uint64 // checks that were counted while the memory was full
	Bytes        int64
}

// RepeatStats returns the totals since the table was created, and the current size.
func (t *Table) RepeatStats() RepeatStats {
	r := t.repeats
	return RepeatStats{Repeats: r.repeats.Load(), Unremembered: r.unremembered.Load(), Bytes: r.set.bytes()}
}

// ExpectRepeats is Expect for the memory that checks with these IDs need in addition. It computes the
// addresses first, because the TLB misses of prefetches overlap only if they are close together.
func (t *Table) ExpectRepeats(ids []CheckID) {
	var buckets [64]*recentBucket
	for len(ids) > 0 { // slices.Chunk would make ids escape to the heap
		some := ids[:min(len(ids), len(buckets))]
		ids = ids[len(some):]
		for i, id := range some {
			buckets[i] = t.repeats.set.firstBucket(countedChecks{}.entry(id.reservation()))
		}
		for _, b := range buckets[:len(some)] {
			prefetch(unsafe.Pointer(b))
		}
	}
}

// repeatMemory is shared by all partitions of a table.
type repeatMemory struct {
	set                   *recentSet
	listing               atomic.Bool // see ListChecks
	states                atomic.Uint32
	repeats, unremembered atomic.Uint64
}

// countedChecks is the part of a repeatMemory that belongs to one state of a partition. A state that
// replaces it may lack the counts, and so must not find the entries.
type countedChecks struct {
	memory *repeatMemory
	state  uint32
	listed *checkList // nil until a check is listed
}

func (m *repeatMemory) forNewState() countedChecks {
	return countedChecks{memory: m, state: m.states.Add(1)}
}

// entry leaves the bits that choose the bucket alone, so that ExpectRepeats needs no lock.
func (c countedChecks) entry(reservation RunHash) recentEntry {
	return recentEntry{tag: reservation.lo ^ uint64(c.state) | 1<<63, shard: uint8(reservation.hi >> 8 % recentShards)}
}

func (c countedChecks) has(id CheckID, now Instant) bool {
	return !id.IsZero() && c.memory.set.has(c.entry(id.reservation()), now)
}

func (c *countedChecks) add(id CheckID, now Instant) {
	if id.IsZero() {
		return
	}
	if _, full := c.memory.set.add(c.entry(id.reservation()), now); full {
		c.memory.unremembered.Add(1)
	}
	c.list(id.reservation(), now)
}

// forget forgets the check, if any, whose reservation is giving its units back.
func (c countedChecks) forget(l *Lease) {
	if l.Pending && l.NoSlot {
		c.memory.set.remove(c.entry(l.Run))
	}
}

// remember notes a check with an ID that has just passed, unless it wasn't counted in full.
func (k *checkedKey) remember(meters []meterTally) {
	if k.uncounted || k.Pending != nil && k.Pending.Run != k.ID.Run() {
		return
	}
	counted := k.Cost > 0
	for i := range meters {
		if meters[i].uncounted {
			return
		}
		counted = counted || meters[i].Cost > 0
	}
	if counted {
		k.partition.counted.add(k.ID, k.ev.now)
	}
}

// keepFirstCount makes the count that a repeat relies on final.
func (k *checkedKey) keepFirstCount(meters []meterTally) {
	k.partition.counted.memory.repeats.Add(1)
	k.endReservation(k.ID.reservation())
	for i := range meters {
		meters[i].endReservation(k.ID.reservation())
	}
}

// endReservation ends the record's reservation for run, if it has one. Its units stay counted.
func (s *tally) endReservation(run RunHash) {
	p := s.partition
	set := p.sets.get(p.find(s.id))
	if set == nil {
		return
	}
	set.expireRun(run, s.ev.now, p.lostLeases())
	if list, l := set.liveOf(run); l != nil {
		p.settle(s.id, list.current(l), nil, s.ev.now)
	}
}
