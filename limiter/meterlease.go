package limiter

import "strings"

// This file keeps what a lease has taken of meters: for each a reservation in the meter's record, with the run and the nonce of the lease.
// They are renewed and ended with the lease, which finds them by the meters of its tier: see Config.Tier.

// reserve adds a reservation of the meter's cost to the meter's record, with the run, nonce and TTL of a, and records it for the
// copies. It counts no units: the caller does that next, with conclude. The partition must be locked and have room for another
// set of leases, and the meter must have a record, which reserve finds again itself.
func (s *meterTally) reserve(a *Acquisition) {
	p, now := s.partition, s.ev.now
	s.findAgain()
	set := p.sets.getOrCreate(s.ev.h.record)
	l := Lease{
		Run: a.run(), Nonce: p.epoch.stamp(a.Nonce), Acquired: now, Expiry: now.Add(a.TTL), NoSlot: true, Pending: a.Pending,
		Taken: set.taken(s.ev.tier, uint32(s.Cost), s.ev.h.retention),
	}
	set.expireRun(l.Run, now, p.lostLeases())
	set.replaceRun(l) // one may be left of an earlier lease of the run, whose tier had lost the meter
	if p.recorder != nil {
		p.recorder.lease(s.id, &l, now)
	}
	if a.Pending {
		set.notePending(l.Run)
	}
}

// leaseTier returns what a lease notes of its tier: the name, or the Ref if a key's own limits may have meters that the name does not tell.
func (t *Tier) leaseTier() string {
	if len(t.meters) > 0 {
		return t.ref
	}
	return t.spec.Name
}

// tierName returns the name of the lease's tier: see Tier.leaseTier.
func (l *Lease) tierName() string {
	name, _, _ := strings.Cut(l.Tier, "~")
	return name
}

// metersOf returns the meters of a lease's tier; nil if it has none, or is not known any more. It is also nil without
// Config.Tier. The caller must not change the slice.
func (t *Table) metersOf(l *Lease) []*Tier {
	if t.tier == nil {
		return nil
	}
	if tier := t.tier(l.Tier); tier != nil {
		return tier.meters
	}
	return nil
}

// findReservation returns the reservation that the lease l has in the record of a meter, and the list that it is in; both are nil if there
// is none.
func (p *partition) findReservation(meter Key, l *Lease, now Instant) (*leases, *lease) {
	_, of, reservation := p.findLease(LeaseRef{Key: meter, Run: l.Run, Nonce: l.Nonce}, now)
	return of, reservation
}

// renewMeters lets the reservations of l, a lease of k, expire no earlier than at expiry. These are what l has reserved of the
// meters of its tier; it makes none that are missing. It records the change for the copies. The caller extends l itself. p is the
// partition of k, and must be locked.
func (t *Table) renewMeters(p *partition, k Key, l *Lease, expiry, now Instant) {
	for _, m := range t.metersOf(l) {
		meter := k.shifted(m.shift)
		if of, reservation := p.findReservation(meter, l, now); reservation != nil {
			p.extend(meter.ID, of, reservation, expiry, now)
		}
	}
}

// settleMeters ends what l, a lease of k that has just ended, has reserved of meters, and records that for the copies. Of each
// meter in used the Cost counts in place of what was reserved; if nothing was, only for a meter of the lease's tier. Of other
// meters the reserved units stay counted. p is the partition of k, and must be locked. Pointers to its records are void
// afterwards.
func (t *Table) settleMeters(p *partition, k Key, l *Lease, used Meters, now Instant) {
	ofTier := t.metersOf(l)
	for i := range used {
		m, meter := &used[i], k.Meter(used[i].Name)
		if of, reservation := p.findReservation(meter, l, now); reservation != nil {
			p.settle(meter.ID, of.current(reservation), &m.Cost, now)
			continue
		}
		for _, tier := range ofTier {
			if tier.meter == m.Name && m.Cost > 0 {
				p.raiseLargest(tier.maxLimit, now)
				p.countMore(t.recordOf(p, meter.ID), uint32(min(m.Cost, MaxCost)), tier.quantum, tier.longest, now)
			}
		}
	}
	for _, m := range ofTier {
		meter := k.shifted(m.shift)
		if of, reservation := p.findReservation(meter, l, now); reservation != nil {
			p.settle(meter.ID, of.current(reservation), nil, now)
		}
	}
}
