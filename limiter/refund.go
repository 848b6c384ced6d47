package limiter

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// This file handles reservations for mergeoverlap.go. Above all it makes those of two states comparable, before
// the higher count is kept.

// applyRefunds ends the leases of id's family in s that were settled in the state settled, and returns
// their units.
func (s *state) applyRefunds(id Identity, settled *state, now Instant) {
	s.records.eachOfFamily(id, func(r *record) {
		var refunds []tombstone // ending a lease moves the others
		for l := range s.sets.get(r).liveAt(beforeAll) {
			if dead := settled.tombstoneOf(leaseID{r.id, l.Run, l.Nonce}); dead != nil && dead.settled() {
				refunds = append(refunds, *dead)
			}
		}
		for _, dead := range refunds {
			s.endLease(r, dead, now)
		}
	})
}

// recordMergedEnd is recordEnd for a tombstone of another leader. m may be nil. If that leader had lost the lease
// and left no report, it may not have known in which calendar period to count the real cost. The partition is then
// marked as recovering.
func (p *partition) recordMergedEnd(id Identity, dead tombstone, m *overlapMerge, now Instant) *record {
	switch _, l := p.sets.get(p.find(id)).leaseNamed(dead.run, dead.nonce); {
	case l != nil && m != nil && dead.returnsAll() && l.granted.returnable() > 0:
		p.doubtMerge(m, now)
	case l == nil && dead.returned > 0:
		p.forgetOnCopies(id, dead.run, dead.nonce, now)
	}
	return p.recordEnd(id, dead, now)
}

// forgetOnCopies is for a lease that a merge brings, and that the partition doesn't have. The lease may have expired
// here, which copies find out later. They must forget it, or they would return units that the holder keeps.
func (p *partition) forgetOnCopies(id Identity, run RunHash, nonce uint64, now Instant) {
	if p.recorder != nil {
		p.recorder.tombstone(id, &tombstone{run: run, nonce: nonce, expiry: now}, now)
	}
}

// findTheirOnly sets m.theirOnly. It must be called before own gets any lease of the other state.
func (m *overlapMerge) findTheirOnly(own *state) {
	m.theirOnly = make(map[leaseID]bool)
	m.theirs.eachLease(func(key Identity, _ *leaseSet, l *Lease) {
		if m.isRecent(l) && own.lacksReservation(key, l) {
			m.theirOnly[leaseID{key, l.Run, l.Nonce}] = true
		}
	})
}

func (m *overlapMerge) isRecent(l *Lease) bool { return l.Acquired.ceilMillis() > m.recentAfter }

// findOwnLapsed sets m.ownLapsed, to the leases that the other side would remember if it had their
// units: see keepLapsed. That leaves out those from before its latest split, because an earlier merge
// may have given it their units without them.
func (m *overlapMerge) findOwnLapsed(own *state, now Instant) {
	if !m.theirs.splits.haveNames() || !own.splitRoom.has(roomForLapsed) {
		return
	}
	m.ownLapsed = make(map[Identity][]leaseID)
	for _, id := range own.knownLeases() {
		l := own.grantedLease(id)
		if l != nil && !l.isOfCheck() && own.expiryOf(id) <= now && l.Acquired >= m.theirs.splits.latest().Began {
			m.ownLapsed[id.key.family()] = append(m.ownLapsed[id.key.family()], id)
		}
	}
}

// missingReservations finds the open reservations in the record id that only one side has. The
// first result has the units of those that own lacks, and the second of those that the recent part
// of the other state lacks.
func (m *overlapMerge) missingReservations(own *state, id Identity, now Instant) (_, _ *timeline) {
	isTheirOnly := func(key Identity, l *Lease) bool { return m.theirOnly[leaseID{key, l.Run, l.Nonce}] }
	isOwnOnly := func(key Identity, l *Lease) bool { return m.isRecent(l) && m.theirs.lacksReservation(key, l) }
	theirOnly := m.theirs.reservedUnits(id, m.theirs.familyLeases(id, now), isTheirOnly)
	return theirOnly, m.ownReservations(own, id, now, isOwnOnly)
}

// wholeLacks reports whether all of the other state is known to lack the units of l, a lease of key.
func (m *overlapMerge) wholeLacks(key Identity, l *Lease) bool {
	if m.disjoint || m.recentAfter == math.MaxInt64 { // it has nothing of the partition's that is later
		return m.theirs.lacksUnitsOf(key, l)
	}
	return m.theirs.lacksReservation(key, l)
}

// ownReservations is reservedUnits for own. It includes lapsed leases, because they can still be
// refunded.
func (m *overlapMerge) ownReservations(own *state, id Identity, now Instant, pred leasePredicate) *timeline {
	all := own.familyLeases(id, now)
	for _, lease := range m.ownLapsed[id.family()] {
		if l := own.grantedLease(lease); l != nil && own.expiryOf(lease) <= now {
			set := cmp.Or(own.sets.get(own.find(lease.key)), new(leaseSet))
			all = append(all, keyLease{lease.key, new(own.revived(lease.key, set, *l, now))})
		}
	}
	return own.reservedUnits(id, all, pred)
}

type leasePredicate func(key Identity, l *Lease) bool

// A keyLease is a lease with its key.
type keyLease struct {
	key Identity
	*Lease
}

// familyLeases returns the leases in the family of id that are live at the given instant.
func (s *state) familyLeases(id Identity, at Instant) (all []keyLease) {
	s.records.eachOfFamily(id, func(r *record) {
		for l := range s.sets.get(r).liveAt(at) {
			all = append(all, keyLease{r.id, l})
		}
	})
	return all
}

// withUnits returns hits with the units in more, or hits itself if there are none.
func withUnits(hits, more *timeline) *timeline {
	if len(more.entries) == 0 {
		return hits
	}
	return mergeTimelines(hits, more)
}

// reservedUnits returns the units that those of the leases which satisfy pred may still return to the record id.
func (s *state) reservedUnits(id Identity, leases []keyLease, pred leasePredicate) *timeline {
	var entries []entry
	for _, l := range leases {
		set := s.sets.get(s.find(l.key))
		wasReset := set != nil && l.Acquired <= set.resetAt
		if l.returnable() > 0 && !wasReset && l.countsIn(l.key, id) && pred(l.key, l.Lease) {
			entries = append(entries, entry{l.Acquired.ceilMillis(), l.returnable()})
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.tick, b.tick) })
	reserved := new(timeline)
	if r := s.find(id); r != nil { // the history that gets the units may be empty
		reserved.retention = int64(r.retention)
	}
	for _, e := range entries {
		reserved.add(e)
		reserved.lastHit = millis(e.tick)
	}
	return reserved
}

// addsUnitsOf reports whether m adds the units of l, a live lease of the key id in the other state, to own. Only
// then may l still return them. m may be nil.
func (m *overlapMerge) addsUnitsOf(own *state, id Identity, l *Lease, now Instant) bool {
	if m == nil || m.isUnchecked || !m.isRecent(l) || !m.disjoint && !m.theirOnly[leaseID{id, l.Run, l.Nonce}] {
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

// lacksUnitsOf reports whether s is known to lack the units of l, a lease of the key id.
// Outside a split it proves nothing that s doesn't have the lease, as it may have expired there.
func (s *state) lacksUnitsOf(id Identity, l *Lease) bool {
	if set := s.sets.get(s.find(id)); set != nil {
		if _, own := set.leaseNamed(l.Run, l.Nonce); own != nil && own.granted.returnable() > 0 {
			return false
		}
		if dead := set.tombstones.find(l.Run, l.Nonce); dead != nil {
			return dead.returned == l.returnable()
		}
	}
	return s.isAfterStored(l) || s.lacksReservation(id, l)
}

// isAfterStored reports whether l is known to have been granted after the closed sections of s.
func (s *state) isAfterStored(l *Lease) bool {
	return l.Acquired.Sub(s.sections.End()) > maxJitter*time.Millisecond
}
