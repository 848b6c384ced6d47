package limiter

import "slices"

// Before two states are added up or compared, they must agree on how their leases have ended. This file does
// that, with the entries of split.go. The rule:
//
//	A release on either side settles the lease wherever it is still open, and counts once.
//
// A side that had the lease has left tombstones, which say how many units come back. A side that lacked it
// has left a report, and the release is made again on the state that has the lease.
//
// The other state is only a scratch copy. So if both sides have counted units for the same release, those
// are taken out of that state, whichever side has counted them first.

// reconcileReleases applies the releases of each state to the other one. Tombstones of the partition
// reach the other state later, just before each key is merged: see applyRefunds.
func (t *Table) reconcileReleases(p *partition, other *Decoded, now Instant) {
	m := other.overlap
	m.overruleCancels(&p.state)
	m.theirs.asPartition(func(theirs *partition) {
		for _, id := range theirs.splits.sortedIDs() {
			if _, e := theirs.splits.entry(id); e.report != nil {
				t.takeReport(p, theirs, m.disjoint, id, e.report, now)
			}
		}
		p.uncountRepeatedReleases(theirs, m.disjoint)
		t.giveReports(p, theirs, m.disjoint, now)
		t.returnTwins(p, theirs, m, now)
		for _, id := range theirs.splits.sortedIDs() {
			if _, e := theirs.splits.entry(id); e.dead != nil && theirs.tombstoneOf(id) != nil {
				p.takeEnd(id.key, *e.dead, m, now)
			} else {
				theirs.revive(id, now)
			}
		}
	})
	for _, k := range slices.Concat(other.leases, m.theirs.appendLeases(nil)) {
		for _, dead := range k.set.tombstones.all {
			if dead.settled() { // mergeLeases takes the others
				m.noteRetaken(&p.state, leaseID{k.id, dead.run, dead.nonce})
				p.takeEnd(k.id, dead, m, now)
			}
		}
	}
}

// asPartition lets f change a decoded state with the methods of a partition. Nothing is recorded, and
// the sections stay.
func (s *state) asPartition(f func(*partition)) {
	p := &partition{state: *s}
	f(p)
	p.sections = s.sections
	*s = p.state
}

// takeReport handles a report of the other state. adds says that its units will be added to those of p.
func (t *Table) takeReport(p, theirs *partition, adds bool, id leaseID, r *releaseReport, now Instant) {
	_, own := p.splits.entry(id)
	switch isOpen := p.grantedLease(id) != nil; {
	case isOpen && !r.lacksLease: // its tombstones are enough
	case isOpen:
		t.repeatRelease(p, id, r, now)
		theirs.uncount(adds, r.counted, r.at)
	case own.report != nil && own.report.lacksLease && !r.lacksLease: // see giveReport
	case p.isSettled(id):
		theirs.uncount(adds, r.counted, r.at)
	case own.report != nil && len(r.counted) > 0: // a third side must know that those units count here
		id, own = p.splits.entry(id)
		own.report = r
		p.recordEntry(id, own, now)
	case p.splits.areOpen() && p.splitRoom.has(roomForForeign): // a third side may have the lease
		p.keepReport(id, r, now)
	}
}

// uncountRepeatedReleases is for releases that the other side has settled before it noticed the split, so that it
// kept no report, and that their clients have repeated here.
func (p *partition) uncountRepeatedReleases(theirs *partition, adds bool) {
	for _, id := range theirs.splits.sortedIDs() {
		_, own := p.splits.entry(id)
		if own.report != nil && !own.report.lacksLease && theirs.splits.entries[id].report == nil && theirs.isSettled(id) {
			theirs.uncount(adds, own.report.counted, 0)
		}
	}
}

// uncountTakenReports takes out of a stored state what it has counted for leases that it lacked, if p
// has settled them since.
func (p *partition) uncountTakenReports(stored *partition) {
	for _, id := range stored.splits.sortedIDs() {
		r := stored.splits.entries[id].report
		_, own := p.splits.entry(id)
		if r != nil && r.lacksLease && p.hasSettledTombstone(id) && (own.report == nil || !own.report.lacksLease) {
			stored.uncount(true, r.counted, r.at)
		}
	}
}

// giveReports handles the reports of p about leases that it lacked.
func (t *Table) giveReports(p, theirs *partition, adds bool, now Instant) {
	ids := slices.DeleteFunc(p.splits.sortedIDs(), func(id leaseID) bool {
		r := p.splits.entries[id].report
		return r == nil || !r.lacksLease
	})
	if len(ids) > 0 {
		theirs.addEntries(0) // or one release would make the state forget the other leases that have expired
	}
	for _, id := range ids {
		t.giveReport(theirs, adds, id, p.splits.entries[id].report, now)
		p.confirmReport(id, theirs.tombstoneOf(id), now)
	}
}

// confirmReport lets a repeated release know that its report counts. dead is the other state's
// tombstone of the lease, or nil.
func (p *partition) confirmReport(id leaseID, dead *tombstone, now Instant) {
	own := p.tombstoneIn(Key{ID: id.key}, id.run, id.nonce)
	if own != nil && !own.settled() && dead != nil && dead.settled() {
		confirmed := *own
		confirmed.setSettled(dead.amount())
		p.recordEnd(id.key, confirmed, now)
	}
}

func (t *Table) giveReport(theirs *partition, adds bool, id leaseID, r *releaseReport, now Instant) {
	if l := theirs.grantedLease(id); l != nil {
		acquired := l.Acquired
		excess, reserved := divideCounted(r.counted, t.repeatRelease(theirs, id, r, now))
		theirs.uncount(adds, excess, r.at)
		theirs.uncount(adds, reserved, acquired)
	} else if _, e := theirs.splits.entry(id); theirs.isSettled(id) && (e.report == nil || !e.report.lacksLease) {
		theirs.uncount(adds, r.counted, 0)
	}
}

// divideCounted divides what a release has counted without its lease. excess is the part that it has counted
// again with the lease. The lease had reserved the rest.
func divideCounted(without, with []countedUnits) (excess, reserved []countedUnits) {
	for _, c := range without {
		var units uint32
		if i := slices.IndexFunc(with, func(x countedUnits) bool { return x.record == c.record }); i >= 0 {
			units = min(c.units, with[i].units)
		}
		excess = append(excess, countedUnits{c.record, units})
		reserved = append(reserved, countedUnits{c.record, c.units - units})
	}
	return excess, reserved
}

// repeatRelease settles a lease, which may have lapsed, as a report says. It returns what it has counted beyond
// the lease's reservations. The caller counts new records.
func (t *Table) repeatRelease(p *partition, id leaseID, r *releaseReport, now Instant) []countedUnits {
	list, l := p.reviveToEnd(id, now)
	if l == nil {
		return nil
	}
	p.ensureSplits()
	records, repeated := p.records.n, newReport(r.cost, r.used, false, min(r.at, now))
	t.settleAs(p, LeaseRef{Key: Key{ID: id.key}}, list.current(l), repeated, slices.Clone(r.used), now)
	t.keys.Add(int64(records) - int64(p.records.n)) // settling has counted them
	return repeated.counted
}

// uncount takes units out of the histories of s if it is about to be added to a state that has them too.
func (s *state) uncount(isAdded bool, counted []countedUnits, since Instant) {
	if !isAdded {
		return
	}
	for _, c := range counted {
		h := s.history(s.find(c.record))
		h.removeSince(since-millis(maxJitter), c.units)
	}
}

// takeEnd ends a lease of the partition, live or lapsed, that the other state has released.
func (p *partition) takeEnd(key Identity, dead tombstone, m *overlapMerge, now Instant) {
	if m.verdicts.of(dead.run, dead.nonce) == leaseNotCanceled {
		return
	}
	_, l := p.reviveToEnd(leaseID{key, dead.run, dead.nonce}, now)
	if l != nil && p.sets.get(p.find(key)).acceptsTombstone(&dead, p.epoch) {
		dead.setRead(false)
		p.recordMergedEnd(key, dead, m, now)
	}
}

// inheritEntries gives p the entries of the other state that it lacks, after it has got that state's units. A third
// side may still have those leases as open, or may have settled them.
func (p *partition) inheritEntries(m *overlapMerge, now Instant) {
	if !p.splits.areOpen() || m.isUnchecked {
		return
	}
	m.theirs.eachLease(func(key Identity, set *leaseSet, l *Lease) {
		if p.grantedLease(leaseID{key, l.Run, l.Nonce}) == nil { // it has expired, so the merge has left it out
			m.theirs.addEntry(key, set, l, 0, 0)
		}
	})
	for _, id := range m.theirs.splits.sortedIDs() {
		e := m.theirs.splits.entries[id]
		if m.bringsNews(&p.state, id, e, now) && p.splitRoom.has(roomForForeign) {
			e.first, e.last, e.report = 0, p.splits.lastNumber(), nil
			p.recordEntry(id, e, now)
		}
	}
}

// bringsNews reports whether e, an entry of the other state, is about a lease whose units own has got, and that
// own doesn't know.
func (m *overlapMerge) bringsNews(own *state, id leaseID, e splitEntry, now Instant) bool {
	if _, known := own.splits.entry(id); known != (splitEntry{}) || own.grantedLease(id) != nil {
		return false
	}
	if e.lease == nil {
		return e.dead != nil
	}
	isCorrected := own.lastCorrection(id.key, now).at >= e.lease.Acquired
	return own.tombstoneOf(id) == nil && m.isRecent(e.lease) && m.theirs.hasGrant(e.lease) && !isCorrected
}

// grantedLease returns a lease that s has as it was granted and that hasn't ended, or nil. It may have lapsed.
func (s *state) grantedLease(id leaseID) *Lease {
	if _, l := s.sets.get(s.find(id.key)).leaseNamed(id.run, id.nonce); l != nil && s.hasGrant(&l.granted) {
		return &l.granted
	}
	if _, e := s.splits.entry(id); e.lease != nil && s.hasGrant(e.lease) {
		return e.lease
	}
	return nil
}

// hasGrant reports whether s has the units of l. A log may have only a renewal.
func (s *state) hasGrant(l *Lease) bool {
	return l.hasCost() && !l.Adopted && !(s.isLog && l.Taken.Kept)
}

// tombstoneOf returns what s has of a lease that was released, and not granted again since. Otherwise it returns nil.
func (s *state) tombstoneOf(id leaseID) *tombstone {
	set := s.sets.get(s.find(id.key))
	if _, l := set.leaseNamed(id.run, id.nonce); l != nil {
		return nil
	}
	if _, e := s.splits.entry(id); e.dead != nil || set == nil {
		return e.dead
	}
	return set.tombstones.find(id.run, id.nonce)
}

func (s *state) hasSettledTombstone(id leaseID) bool {
	dead := s.tombstoneOf(id)
	return dead != nil && dead.settled()
}

// hasOwnSettlement reports whether p has settled a lease that it had, and still has the tombstone.
func (p *partition) hasOwnSettlement(id leaseID) bool {
	dead := p.tombstoneIn(Key{ID: id.key}, id.run, id.nonce)
	_, e := p.splits.entry(id)
	return dead != nil && dead.settled() && (e.report == nil || !e.report.lacksLease)
}

func (s *state) isSettled(id leaseID) bool {
	_, e := s.splits.entry(id)
	return e.report != nil && len(e.report.counted) > 0 || s.hasSettledTombstone(id)
}

// lacksReservation reports whether s has certainly not counted l, a lease of key in another state.
// During a split, s remembers the leases that it has counted, so an unknown lease is not among them.
// That proves nothing for a lease that is old enough to have expired before the split.
func (s *state) lacksReservation(key Identity, l *Lease) bool {
	if !s.splits.areOpen() || l.Acquired.Add(MinTTL) < s.remembersLeasesSince() {
		return false
	}
	id := leaseID{key, l.Run, l.Nonce}
	return s.grantedLease(id) == nil && !s.isSettled(id)
}

// remembersLeasesSince returns since when s has forgotten no lease. s must have an open split.
func (s *state) remembersLeasesSince() Instant {
	since := s.splits.open[0].Began
	if began := s.began(); began > 0 && since.Sub(began).Abs() < MinTTL {
		return s.sections.End() // it began empty, or from a disk that ends there
	}
	return since
}
