package limiter

import (
	"slices"
	"time"
)

// A side that has restarted during a split has leases from its disk. Their units can't be told from
// older ones, so a merge takes them out: see returnStoredLeases. Their runs may still go on, so the
// partition adopts those leases, as their next renewals would. They keep their slots, and their real
// costs count when they are released.

// adoptStoredLeases adopts the live leases that the other side has granted during a split and then
// read from a disk. The caller counts new records.
func (t *Table) adoptStoredLeases(p *partition, m *overlapMerge, now Instant) {
	if !p.splits.haveNames() {
		return
	}
	records, since := p.records.n, p.splits.open[0].Began.Add(-retryTime)
	m.theirs.eachLease(func(key Identity, _ *leaseSet, l *Lease) {
		ttl := m.theirs.expiryOf(leaseID{key, l.Run, l.Nonce}).Sub(now)
		if ttl <= 0 || l.Acquired < since || m.theirs.isAfterStored(l) || l.isOfMeter() || l.isOfCheck() {
			return
		}
		// A LeaseRef has the run without the mark of a reservation, and leaseHash toggles that mark.
		ref := LeaseRef{Key: Key{ID: key}, Run: leaseHash(l.Run, l.NoSlot), Nonce: l.Nonce, NoSlot: l.NoSlot}
		_, _ = t.adopt(p, p.sets.get(p.find(key)), ref, ttl, t.tierOf(l), now) // fails if p knows the lease
		if list, own := p.sets.get(p.find(key)).leaseNamed(l.Run, l.Nonce); own != nil && own.granted.Adopted {
			p.extend(key, list, own, now.Add(ttl), now)
			p.inheritPeriods(key, l, now)
			m.verdicts.set(l.Run, l.Nonce, leaseAdopted)
		}
	})
	t.keys.Add(int64(records) - int64(p.records.n)) // adopt has counted them
}

// inheritPeriods gives an adopted lease the day and month of its original. Without them, its cost would
// count only in a period that the key has already begun: see periodsNow.
func (p *partition) inheritPeriods(key Identity, original *Lease, now Instant) {
	set := p.sets.get(p.find(key))
	list, own := set.leaseNamed(original.Run, original.Nonce)
	if periods, dated := original.periods(); dated && own.granted.details == nil {
		held := list.current(own)
		held.details = &leaseDetails{periods: periods, dated: true}
		p.finalize(key, set, held, now)
	}
}

// returnStoredLeases ends the leases that s has from a disk, and returns all units that they may.
// It reports whether there were any such units.
func (s *state) returnStoredLeases(living Sections, now Instant) (hadUnits bool) {
	for _, k := range s.appendLeases(nil) {
		var ended []tombstone // ending a lease moves the others
		for l := range k.set.liveAt(beforeAll) {
			if dead := l.tombstone(); s.wasOpenOnDisk(k.id, l, living) {
				dead.returned = l.returnable()
				ended = append(ended, dead)
			}
		}
		for _, dead := range ended {
			s.endLease(s.find(k.id), dead, now)
			hadUnits = hadUnits || dead.returned > 0
		}
	}
	return hadUnits
}

// wasOpenOnDisk reports whether l, a lease of key, was live when s was last written to a disk. An
// earlier disk counts too if the living state has gone on with its section, and so knows l's cost.
func (s *state) wasOpenOnDisk(key Identity, l *Lease, living Sections) bool {
	expiry := s.expiryOf(leaseID{key, l.Run, l.Nonce})
	return slices.ContainsFunc(s.sections, func(x section) bool {
		wasOpen := !x.isOpen() && l.Acquired.Sub(x.end) <= maxJitter*time.Millisecond && x.end < expiry
		i := living.index(x.id)
		isOutdated := i >= 0 && (living[i].isOpen() || living[i].version.after(x.version))
		return wasOpen && (x.end == s.sections.End() || isOutdated)
	})
}
