package limiter

import (
	"cmp"
	"slices"
	"time"
)

// This file handles reservations for mergeoverlap.go. Above all it makes those of two states comparable, before
// the higher count is kept.

// refundsIn returns the tombstones in other that return units of a lease which s still has. Either may be nil.
func (s *leaseSet) refundsIn(other *leaseSet) (refunds []tombstone) {
	if s == nil || other == nil {
		return nil
	}
	for _, dead := range other.tombstones.all {
		if _, l := s.leaseNamed(dead.run, dead.nonce); l != nil && dead.returned > 0 {
			refunds = append(refunds, dead)
		}
	}
	return refunds
}

// applyRefunds ends the leases of id's family in s that were settled in the state settled, and returns
// their units.
func (s *state) applyRefunds(id Identity, settled *state, now Instant) {
	s.records.eachOfFamily(id, func(r *record) {
		for _, dead := range s.sets.get(r).refundsIn(settled.sets.get(settled.find(r.id))) {
			s.endLease(r, dead, now)
		}
	})
}

// recordMergedEnd is recordEnd for a tombstone of another leader. m may be nil. If that leader had lost the lease,
// it may not have known in which calendar period to count the real cost, so the partition is marked as recovering.
func (p *partition) recordMergedEnd(id Identity, dead tombstone, m *overlapMerge, now Instant) *record {
	if set := p.sets.get(p.find(id)); m != nil && set != nil && dead.returnsAll() {
		if _, l := set.leaseNamed(dead.run, dead.nonce); l != nil && l.granted.returnable() > 0 {
			p.doubtMerge(m, now)
		}
	}
	return p.recordEnd(id, dead, now)
}

// takeRefunds ends the partition's leases that were settled in the other state, and returns their units. The leases
// that Merge gets leave out what a state has from a disk.
func (p *partition) takeRefunds(m *overlapMerge, now Instant) {
	for _, k := range m.theirs.appendLeases(nil) {
		set := p.sets.get(p.find(k.id))
		for _, dead := range set.refundsIn(k.set) {
			if dead.read = false; set.acceptsTombstone(&dead, p.epoch) {
				p.recordMergedEnd(k.id, dead, m, now)
			}
		}
	}
}

// returnStoredLeases ends the leases that s has from a disk, and returns all units that they may.
// It reports whether there were any such units.
func (s *state) returnStoredLeases(now Instant) (hadUnits bool) {
	for _, k := range s.appendLeases(nil) {
		var ended []tombstone // ending a lease moves the others
		for _, list := range k.set.lists() {
			for l := range list.liveAt(s.sections.End()) {
				if dead := l.granted.tombstone(); !s.isAfterStored(&l.granted) {
					dead.returned = l.granted.returnable()
					ended = append(ended, dead)
				}
			}
		}
		for _, dead := range ended {
			s.endLease(s.find(k.id), dead, now)
			hadUnits = hadUnits || dead.returned > 0
		}
	}
	return hadUnits
}

// reservedWithout returns the units that the partition's leases may still return to the record id, and that
// the closed sections of other are known to lack.
func (p *partition) reservedWithout(other *state, id Identity, now Instant) *timeline {
	var entries []entry
	p.records.eachOfFamily(id, func(r *record) {
		set := p.sets.get(r)
		if set == nil {
			return
		}
		for _, list := range set.lists() {
			for l := range list.liveAt(now) {
				if l := &l.granted; l.returnable() > 0 && l.Acquired > set.resetAt && l.countsIn(r.id, id) && other.lacksUnitsOf(r.id, l) {
					entries = append(entries, entry{l.Acquired.ceilMillis(), l.returnable()})
				}
			}
		}
	})
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.tick, b.tick) })
	reserved := new(timeline)
	for _, e := range entries {
		reserved.add(e)
		reserved.lastHit = millis(e.tick)
	}
	return reserved
}

// addsUnitsOf reports whether m adds the units of l, a live lease of the key id in the other state, to own. Only
// then may l still return them. m may be nil.
func (m *overlapMerge) addsUnitsOf(own *state, id Identity, l *Lease, now Instant) bool {
	if m == nil || !m.disjoint || m.comparesAll || !m.covers(l.Acquired) {
		return false
	}
	set := m.theirs.sets.get(m.theirs.find(id))
	if set == nil || l.Acquired <= set.resetAt {
		return false
	}
	_, granted := set.leaseNamed(l.Run, l.Nonce)
	adds := granted != nil && granted.granted.returnable() > 0
	m.theirs.records.eachOfFamily(id, func(r *record) { adds = adds && own.lastCorrection(r.id, now).at <= m.since })
	return adds
}

// countsIn reports whether l, a lease of the given key, has its units in the record id.
func (l *Lease) countsIn(key, id Identity) bool {
	all, _ := l.periods()
	unit, _ := id.period()
	return id == key || all[unit].end != 0 && id == key.ofPeriod(unit, all[unit])
}

// lacksUnitsOf reports whether the closed sections of s are known to lack the units of l, a lease of the key id.
// That s doesn't have the lease proves nothing, as it may have expired there.
func (s *state) lacksUnitsOf(id Identity, l *Lease) bool {
	if set := s.sets.get(s.find(id)); set != nil {
		if dead := set.tombstones.find(l.Run, l.Nonce); dead != nil {
			return dead.returned == l.returnable()
		}
	}
	return s.isAfterStored(l)
}

// isAfterStored reports whether l is known to have been granted after the closed sections of s.
func (s *state) isAfterStored(l *Lease) bool {
	return l.Acquired.Sub(s.sections.End()) > maxJitter*time.Millisecond
}
