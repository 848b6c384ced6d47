package limiter

import (
	"slices"
	"time"
)

// MaxInspected is the largest number of history entries that Inspect returns. If it returns fewer, these are
// all.
const MaxInspected = 1000

// A KeyState is what a partition knows of one key.
type KeyState struct {
	History    []Entry       // oldest first
	Horizon    time.Duration // for how long a hit is kept: the longest window that asked for the key
	Leases     []Lease       // the live leases: first those with a slot, then reservations; of each the first to expire first
	Tombstones int           // how many released leases are remembered, as they would not have expired yet
	Reserved   uint64        // of a meter: the units that live leases have reserved, and that a window still counts
}

// An Entry says how many units were admitted within one tick.
type Entry struct {
	At    Instant // the end of the tick
	Units uint32
}

// Inspect returns what is known of a key at now, for operators: of its history the newest MaxInspected entries. That lacks
// what only calendar windows still count: peek with Explain for those. It returns false
// if there is nothing, or all has expired. It locks the key's partition, and changes no decision. It needs no permit: if another
// node decides for the partition, the answer may be out of date or empty.
func (t *Table) Inspect(k Key, now Instant) (KeyState, bool) {
	ks, live, inPeriod := t.partitions[k.Partition].inspect(k.ID, now)
	ks.Leases = slices.Grow(ks.Leases, len(live))
	for _, l := range live { // without the lock, as there may be many
		if l.of.granted.isListed() {
			ks.Leases = append(ks.Leases, l.lease().listed())
		} else if l.of.granted.Tier == "" && (now.Sub(l.of.granted.Acquired) < ks.Horizon || l.of.granted.hasPeriods()) {
			ks.Reserved += uint64(l.of.granted.Taken.Units)
		}
	}
	return ks, inPeriod || len(ks.History) > 0 || ks.Reserved > 0 || len(ks.Leases) > 0 || ks.Tombstones > 0
}

// inspect returns what is known of a key at now. ks lacks the leases, which are in live: the caller copies them without the lock,
// as there may be many. Both are empty if the key is not known. inPeriod says that a day or month has units.
func (p *partition) inspect(id Identity, now Instant) (ks KeyState, live []sharedLease, inPeriod bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for unit := range calendarUnits {
		_, latest := p.storedPeriods(nil, id, unit, now)
		inPeriod = inPeriod || latest.end != 0
	}
	r := p.find(id)
	if r == nil {
		return KeyState{}, nil, inPeriod
	}
	h := p.history(r)
	ks.Horizon = time.Duration(r.retention) * time.Millisecond
	for e := range h.entriesAfter(max(h.total-h.usage(int64(r.retention), now).used, h.unitsBeforeNewest(MaxInspected))) {
		ks.History = append(ks.History, Entry{millis(e.tick), e.units})
	}
	ks.History = ks.History[max(0, len(ks.History)-MaxInspected):]
	if set := p.sets.get(r); set != nil {
		live = set.share(now)
		ks.Tombstones = set.tombstones.countLive(now)
	}
	return ks, live, inPeriod
}

// unitsBeforeNewest returns how many of the oldest units entriesAfter may skip and still yield at least the given number of
// newest entries. It skips only whole chunks, so more entries may follow. It returns 0 if no chunk can be skipped.
func (h *history) unitsBeforeNewest(entries int) uint32 {
	for i := h.chunkCount(); i > 0; i-- {
		words, start := h.part(i)
		for _, n := readEntry(words); n > 0; _, n = readEntry(words) {
			words, entries = words[n:], entries-1
		}
		if entries <= 0 {
			return start.units
		}
	}
	return 0
}

// A HeldLease is a lease and the key that it belongs to.
type HeldLease struct {
	Of Identity
	Lease
}

// Leases returns up to limit leases that are live at now, reservations included: those of the key *of or, if of is nil,
// those of all keys of p. more says that there are others. limit must not be negative. The caller owns the result. Reservations
// that only stand for a meter, or for a check of several keys, are left out.
//
// It needs no permit: if another node decides for p, the answer may be out of date. It locks p until it is done; without of, that
// takes longer the more keys p has.
func (t *Table) Leases(p PartitionID, of *Identity, limit int, now Instant) (held []HeldLease, more bool) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	add := func(r *record) {
		set := part.sets.get(r)
		if set == nil {
			return
		}
		held = slices.Grow(held, min(set.live.len()+set.reservations.len(), limit-len(held)))
		for _, of := range set.lists() {
			for l := range of.liveAt(now) {
				if !l.granted.isListed() {
					continue
				}
				if more = len(held) >= limit; more {
					return
				}
				held = append(held, HeldLease{r.id, of.current(l).listed()})
			}
		}
	}
	if of != nil {
		if r := part.find(*of); r != nil {
			add(r)
		}
		return held, more
	}
	for i := uint32(0); i < part.records.slots() && !more; i++ {
		if r := part.records.at(i); r.occupied() {
			add(r)
		}
	}
	return held, more
}

// Reset forgets the history of a key, so that all windows are as if nothing was admitted; its leases stay. It returns whether
// there was any hit that still counted. The error is nil, or ErrUndecided if the partition may not be decided for at now: then
// nothing has changed. It locks the key's partition, and records the change for the copies. The key's meters stay: reset each by
// its Key.Meter.
func (t *Table) Reset(k Key, now Instant) (found bool, err error) {
	p := &t.partitions[k.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if !t.mayDecide(p, now) {
		return false, ErrUndecided
	}
	p.rememberReset(k.ID, now) // even if there are no hits here: a node that is missing may have some on its disk
	p.clearMarkedPeriods(k.ID, now)
	for _, id := range append(p.periodRecords(k.ID), k.ID) {
		found = p.resetRecord(id, now) || found
	}
	return found, nil
}

// resetRecord empties the history of id, and reports whether any of its hits still counted.
func (p *partition) resetRecord(id Identity, now Instant) (found bool) {
	h := p.history(p.find(id))
	if h.total == 0 {
		return false
	}
	found = h.counted(now) > 0
	p.clearHistory(&h)
	if p.recorder != nil {
		p.recorder.reset(id, now)
	}
	return found
}
