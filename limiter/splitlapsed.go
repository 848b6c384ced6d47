package limiter

import "slices"

// This file handles lapsed leases, which have expired during a split and can still be settled: see split.go.

// keepLapsed gives a lease of set that has expired during a split an entry, if there is room.
func (s *state) keepLapsed(set *leaseSet, l *Lease) {
	if s.splits.haveNames() && !l.isOfCheck() && s.splitRoom.has(roomForLapsed) {
		s.addEntry(s.keyOf(set), set, l, s.splits.open[0].Number, s.splits.lastNumber())
	}
}

func (l Lease) withoutRefund() *Lease {
	l.Taken.Kept = true
	return &l
}

// withTimeToRepeat returns l with the expiry for its tombstones. The release of a lapsed lease may
// be repeated too, so they must not expire with it.
func (l Lease) withTimeToRepeat(now Instant) Lease {
	if l.Expiry <= now {
		l.Expiry = now.Add(MaxTTL)
	}
	return l
}

// noteReset keeps the leases of a key from returning units after its history was emptied. id is the key,
// or one of its period records.
func (s *state) noteReset(id Identity) {
	if s.splits == nil {
		return
	}
	for lease, e := range s.splits.entries {
		if e.lease != nil && lease.key.family() == id.family() {
			e.lease = e.lease.withoutRefund()
			s.putEntry(lease, e)
		}
	}
}

// hasLapsed reports whether the lease ref, which isn't live, has lapsed.
func (s *state) hasLapsed(ref LeaseRef) bool {
	_, e := s.splits.entry(leaseID{ref.Key.ID, ref.run(), ref.Nonce})
	return e.lease != nil
}

// revive makes sure that a lease which hasn't ended is in its key's set, here and on the copies, so that it can be
// ended or renewed like any other. If it has expired, it stays so. revive returns the lease with its list, or nil
// for both if there is none or no room. It invalidates record pointers, and the caller counts a new record.
func (p *partition) revive(id leaseID, now Instant) (*leases, *lease) {
	list, found := p.sets.get(p.find(id.key)).leaseNamed(id.run, id.nonce)
	var l Lease
	switch _, e := p.splits.entry(id); {
	case found != nil && list.expiry(found) > now:
		return list, found
	case found != nil && found.granted.hasCost(): // a copy may have forgotten it
		l = list.current(found)
	case e.lease != nil && !p.sets.isFull(): // found may be a note that it has expired: see appendEnded
		l = *e.lease
	default:
		return list, found
	}
	if found != nil {
		list.remove(found)
	}
	set := p.sets.getOrCreate(p.findOrInsert(id.key))
	l = p.revived(id.key, set, l, now)
	set.add(l)
	if p.recorder != nil {
		// A copy converts the instant with another clock offset than it had for the lease's units.
		l.Acquired -= millis(maxJitter)
		p.recorder.lease(id.key, &l, now)
	}
	return set.liveOf(l.Run)
}

// reviveToEnd is revive for a lease that is about to end. If a renewal has adopted the lease, and a merge has since
// brought the lapsed original, that takes its place.
func (p *partition) reviveToEnd(id leaseID, now Instant) (*leases, *lease) {
	list, l := p.sets.get(p.find(id.key)).leaseNamed(id.run, id.nonce)
	if _, e := p.splits.entry(id); l != nil && l.granted.Adopted && e.lease != nil {
		list.remove(l)
	}
	return p.revive(id, now)
}

// revived returns l, which has expired, with the changes that it has missed meanwhile. set is that of its key.
func (s *state) revived(key Identity, set *leaseSet, l Lease, now Instant) Lease {
	l.Taken.Kept = l.Taken.Kept || l.Acquired <= set.resetAt
	l.Expiry = min(l.Expiry, now)
	if _, next := set.liveOf(l.Run); next != nil {
		l.Run = l.Run.former(l.Nonce)
	}
	for unit := range calendarUnits {
		if mark, ok := s.marks.get(key.count(unit), now); ok && l.Acquired <= mark.at {
			l = l.detachedFrom(unit, mark.period)
		}
	}
	return l
}

// detachedFrom returns l as SetUsage would have left it: see detachLeases.
func (l Lease) detachedFrom(unit calendarUnit, target period) Lease {
	if periods, _ := l.periods(); periods[unit].end > target.start {
		details := *l.details
		details.periods[unit] = period{}
		l.details = &details
	}
	return l
}

// findOrRevive is findLease, but also revives a lapsed lease, to settle it. It leaves the lease
// lapsed if there is no room for its record. It invalidates record pointers.
func (t *Table) findOrRevive(p *partition, ref LeaseRef, now Instant) (*leaseSet, *leases, *lease) {
	set, list, l := p.findLease(ref, now)
	if p.splits == nil || l != nil && !l.granted.Adopted || !t.hasRoomToRevive(p, ref.Key.ID) {
		return set, list, l
	}
	records := p.records.n
	list, l = p.reviveToEnd(leaseID{ref.Key.ID, ref.run(), ref.Nonce}, now)
	t.keys.Add(int64(p.records.n) - int64(records))
	return p.sets.get(p.find(ref.Key.ID)), list, l
}

// hasRoomToRevive reports whether the key or meter id has a record, or may get one as in insertRecord.
// If not, none of its units are left, so its lapsed leases have nothing to return.
func (t *Table) hasRoomToRevive(p *partition, id Identity) bool {
	return !t.isFull() || p.find(id) != nil || p.knowsFamily(id)
}

// settleWithoutRecord settles a lapsed lease whose key has no room in the table. The key's meters may
// still have its estimates. A cost above the estimate can't be counted, and nor is it for a new key.
func (t *Table) settleWithoutRecord(p *partition, ref LeaseRef, cost *Cost, used Meters, now Instant) (settled bool) {
	id, e := p.splits.entry(leaseID{ref.Key.ID, ref.run(), ref.Nonce})
	l := e.lease.withTimeToRepeat(now)
	amount, report := Cost(l.Taken.Units), newReport(cost, used, false, now)
	if cost != nil {
		amount = *cost
	}
	costCounts := amount <= Cost(l.Taken.Units)
	if !costCounts {
		used = slices.Clone(used) // a mark in used would say that the cost counts
	}
	p.splits.counting = report
	outcome := t.settleMeters(p, ref.Key, &l, used, now)
	p.splits.counting = nil
	settled = costCounts && !outcome.failed
	e.lease, e.dead = nil, new(l.tombstone())
	if settled {
		e.dead.setSettled(knownAmount(amount))
	}
	if len(report.counted) > 0 {
		e.report = report
	}
	p.recordEntry(id, e, now)
	return settled
}
