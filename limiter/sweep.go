package limiter

import "time"

// Sweep frees the memory of keys that need none any more: all their hits have left every window, and all their leases
// have expired; a lease that was released counts until it would have expired. One call looks at no more than the
// given places for a key (up to half of them are free), and at no more than maxSweptSlots places times the number of
// partitions. The next call goes on where this one ended. Sweep returns how many keys it removed.
//
// The table never sweeps by itself: its owner calls Sweep regularly. Only memory depends on it, and with it the room
// for new keys: a decision is the same whether a key was swept or not. It locks one partition at a time, for no more
// than maxSweptSlots places.
func (t *Table) Sweep(now Instant, places int) (removed int) {
	t.sweeping.Lock()
	defer t.sweeping.Unlock()
	t.records.allowRetry()
	t.chunks.allowRetry()
	t.repeats.set.arena.allowRetry()
	for range len(t.partitions) {
		next, looked, gone, finished := t.partitions[t.sweepPartition].sweep(now, t.sweepSlot, min(places, maxSweptSlots))
		t.keys.Add(int64(-gone))
		removed += gone
		places -= max(1, looked) // looking at an empty partition takes about as long
		t.sweepSlot = next
		if finished {
			t.sweepPartition = (t.sweepPartition + 1) % len(t.partitions)
		}
		if places <= 0 {
			break
		}
	}
	return removed
}

// maxSweptSlots bounds how many places for a key a sweep looks at under one lock.
const maxSweptSlots = 256

// maxSweptLeases bounds how many leases a sweep forgets under one lock: it stops looking once it has
// forgotten so many.
const maxSweptLeases = 256

// sweep forgets what has expired and removes the records that hold nothing. It begins at slot from: 0, or next from the last
// call. While the partition may not be decided for, sweep keeps expired data for longer: see sweepAsOf. It looks at no more than
// maxSlots slots, and stops once it has forgotten maxSweptLeases leases; a key with many of them is looked at several times. It
// locks p.mu itself.
//
// It returns the slot to go on with, how many slots it looked at, and how many records it removed: the caller must
// subtract these from Table.keys. finished says that sweep has reached the end: next is 0 then.
func (p *partition) sweep(now Instant, from uint32, maxSlots int) (next uint32, looked, removed int, finished bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if p.doubts.haveExpired(now) {
		p.doubts, p.lastDoubt = nil, noDoubt
	}
	expired, lost := p.sweepAsOf(now)
	i := from
	for leases := 0; i < p.records.slots() && looked < maxSlots && leases < maxSweptLeases; looked++ {
		r := p.records.at(i)
		if !r.occupied() {
			i++
			continue
		}
		forgotten := p.expire(r, expired, lost)
		leases += forgotten
		switch {
		case r.isEmpty() && r.leaseSet() == 0:
			p.removeRecord(i)
			removed++
		case forgotten < expireBatch:
			i++
		}
	}
	if i >= p.records.slots() {
		p.records.shrink()
		p.marks.sweep(now)
		return 0, looked, removed, true
	}
	return i, looked, removed, false
}

// sweepAsOf returns up to which instant expired data may be forgotten, and which leases may be lost.
//
// Without a permit that is earlier than now: the holder may have prolonged a lease by a change that is
// still on its way, or the next holder may prolong it. But nobody prolongs what had expired when the
// holder last decided. So a copy needs little more memory than its holder.
func (p *partition) sweepAsOf(now Instant) (expired Instant, lost lostLeases) {
	if lost = p.lostLeases(); now < p.permit {
		return now, lost
	}
	if lost.epoch == 0 {
		lost.epoch = p.holderEpoch
	}
	return max(now-Instant(copyGrace), p.holderDecided-Instant(shiftError)), lost
}

// NoteHolderDecided tells a copy of p that its holder could still decide at the given instant, even if it
// has sent no changes. Sweep then forgets what had expired by that time, because no holder will prolong
// it. Only nodes call it.
func (t *Table) NoteHolderDecided(p PartitionID, at Instant) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	part.holderDecided = max(part.holderDecided, at)
}

const (
	copyGrace  = MaxTTL      // the most by which a lease is prolonged
	shiftError = time.Second // far more than the shifts of two changes from one holder differ
)

// expire forgets what has expired at now of the key that r is of: its hits, its tombstones and up to expireBatch leases. It
// returns how many leases it forgot. r stays, even if it is empty then: the caller removes it.
func (s *state) expire(r *record, now Instant, lost lostLeases) (leases int) {
	h := s.history(r)
	if h.expire(now); isPeriodRetention(int64(r.retention)) && s.isSuperseded(r) {
		h.clear()
	}
	return s.sets.expire(r, now, lost)
}
