package limiter

import "slices"

// A new key chooses the key to displace from its neighbours. Records lie in the order of their hashes,
// so those are a random sample. If none can be displaced, the search goes on to the first key that can.
const (
	neighbours = 16
	maxSearch  = 256 // records, which limits the time that the partition is locked
)

// Displaced returns how many keys the table has removed to make room for new ones, see [Displace].
func (t *Table) Displaced() uint64 { return t.displaced.Load() }

// displace removes a key that has used next to nothing, so that the new key id can take its place, and records that for
// the copies. The decision in ev is Degraded then, as the new key may be one that was displaced before. Table.keys stays
// as it is: the caller inserts the new key and does not count it.
//
// displace returns false, and has changed nothing, if Config.WhenFull is not Displace or there is no such key. The lock of p
// must be held. Pointers to records of p are void afterwards.
func (t *Table) displace(p *partition, ev *evaluation, id Identity) bool {
	if t.whenFull != Displace {
		return false
	}
	least, ok := p.leastUsed(id, max(1, t.smallest.Load()/100), t.hasCustomers(), ev)
	if !ok {
		return false
	}
	p.forget(least)
	if p.recorder != nil {
		p.recorder.reset(least, ev.now)
	}
	t.displaced.Add(1)
	ev.exactness = Degraded
	return true
}

// answerFull sets d to the answer for a new key for which there is no room. As the table's WhenFull says, that is a denial, or an
// approval that is not counted; its Exactness is Degraded. The Permit of d stays. ev must have measured the key, which has no
// record. It needs no lock, and counts nothing.
func (t *Table) answerFull(ev *evaluation, d *Decision) {
	*d = Decision{Exactness: Degraded, Permit: d.Permit}
	ev.report(d)
	if t.whenFull == Open {
		d.Allowed = true
		return
	}
	d.Reason = ReasonTableFull
	d.Remaining = 0
}

// noteSmallest notes the smallest limit of a new key's tier. Any key in the table may have that tier, so no displaced
// key may regain more than a share of the smallest limit of all. It needs no lock.
func (t *Table) noteSmallest(tier *Tier) {
	for known := t.smallest.Load(); tier.minLimit < known; known = t.smallest.Load() {
		t.smallest.CompareAndSwap(known, tier.minLimit)
	}
}

// leastUsed returns the key with the fewest units that count at ev.now, among the neighbours of the key id; of several the one
// that was idle for longest. Keys with more than maxUnits are passed over, and so are the families of id and ev.kept, and keys with leases,
// also if these were released and are remembered. With onlyStrangers, so are all records that may be a customer's.
// The neighbours are the records from where id belongs on. If no key is left, ok is false. It removes nothing. The partition must be locked.
func (s *state) leastUsed(id Identity, maxUnits uint32, onlyStrangers bool, ev *evaluation) (least Identity, ok bool) {
	fewest, lastHit := maxUnits, ev.now+1
	searched, limit := 0, min(maxSearch, int(s.records.n))
	if limit == 0 {
		return least, false
	}
	isKept := func(other Identity) bool {
		isRelated := func(kept Identity) bool { return kept.family() == other.family() }
		return isRelated(id) || slices.ContainsFunc(ev.kept, isRelated)
	}
	for i, slots := s.records.homeOf(id), s.records.slots(); searched < limit && (searched < neighbours || !ok); i++ {
		r := s.records.at(i % slots)
		if !r.occupied() {
			continue
		}
		searched++
		if onlyStrangers && r.origin() != ofStranger {
			continue
		}
		if s.leasesOf(r) != nil || r.isLong() || isKept(r.id) { // a history beyond the record has many hits, or is swept soon
			continue
		}
		h := s.history(r)
		units := h.counted(ev.now)
		if units < fewest || units == fewest && r.lastHit < lastHit {
			least, ok, fewest, lastHit = r.id, true, units, r.lastHit
		}
	}
	return least, ok
}

// forget removes the history of the key id, and its record too unless that has leases. If the key is not known it does nothing.
// The caller records that for the copies, and corrects Table.keys by how s.records.n has changed. Pointers to records are void
// afterwards. The partition must be locked.
func (s *state) forget(id Identity) {
	h := s.history(s.find(id))
	if h.record == nil {
		return
	}
	s.clearHistory(&h)
	if h.leaseSet() != 0 {
		return
	}
	slot := s.records.homeOf(id)
	for s.records.at(slot) != h.record {
		slot++
	}
	s.removeRecord(slot)
}
