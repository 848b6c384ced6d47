package limiter

import (
	"slices"
	"strings"
)

// What a lease takes of a meter is a reservation in the meter's record, with the run and the nonce of
// the lease. Reservations are renewed and ended with their lease, which finds them by its list of
// meters (see leaseDetails). A lease without a list falls back to the meters that its tier has now.
//
// A listed reservation can be missing from the files of release 0.1.0, which renewed by the policy
// alone and so could let it expire. Its units are still counted then, and can't be given back.

// reserve adds a reservation of the meter's cost to the meter's record, with the run, nonce and TTL of a, and records it for the
// copies. It counts no units: the caller does that next, with conclude. The partition must be locked and have room for another
// set of leases, and the meter must have a record, which reserve finds again itself.
func (s *meterTally) reserve(a *Acquisition) {
	p, now := s.partition, s.ev.now
	s.findAgain()
	set := p.sets.getOrCreate(s.ev.h.record)
	l := Lease{
		Run: a.run(), Nonce: p.epoch.stamp(a.Nonce), Expiry: now.Add(a.TTL), NoSlot: true, Pending: a.Pending,
		details: s.ev.reservationDetails(), amount: a.meterKind(s.Name),
	}
	s.ev.take(&l, set, s.Cost)
	set.expireRun(l.Run, now, p.lostLeases())
	set.replaceRun(l) // one may be left of an earlier lease of the run, whose tier had lost the meter
	if p.recorder != nil {
		p.recorder.lease(s.id, &l, now)
	}
	if a.Pending && !a.Last {
		set.notePending(l.Run, now)
	}
}

// leaseTier returns what a lease notes of its tier: the name, or the Ref if a key's own limits may have meters that the name does not tell, or
// if a settlement needs its renewal day, its time zone, the kind of its window or TierSpec.PeriodsOnly.
func (t *Tier) leaseTier() string {
	if len(t.meters) > 0 || t.renewsOn > 1 || t.zone != nil || !t.spec.Kind.IsSliding() || t.periodsOnly {
		return t.ref
	}
	return t.spec.Name
}

// tierName returns the name of the lease's tier: see Tier.leaseTier.
func (l *Lease) tierName() string {
	name, _ := CutRenewalDay(l.Tier)
	name, _, _ = strings.Cut(name, "~")
	return name
}

// tierOf returns the tier of a lease in the current policy, or nil if there is none.
func (t *Table) tierOf(l *Lease) *Tier {
	if t.tier == nil {
		return nil
	}
	return t.tier(l.Tier)
}

// meterOrNil is Meter for a tier that may be nil.
func (t *Tier) meterOrNil(name string) *Tier {
	if t == nil {
		return nil
	}
	return t.Meter(name)
}

// meterKey is k.Meter(name), without the hashing if tier has that meter. tier may be nil.
func meterKey(k Key, tier *Tier, name string) Key {
	if m := tier.meterOrNil(name); m != nil {
		return k.shifted(m.shift)
	}
	return k.Meter(name)
}

// findReservation returns the reservation that the lease l has in the record of a meter, and the list that it is in; both are nil if there
// is none. It revives a reservation that has lapsed, which invalidates record pointers.
func (t *Table) findReservation(p *partition, meter Key, l *Lease, now Instant) (*leases, *lease) {
	_, of, reservation := t.findOrRevive(p, LeaseRef{Key: meter, Run: l.Run, Nonce: l.Nonce}, now)
	return of, reservation
}

// renewMeters extends the reservations of l, a lease of k, to at least expiry.
func (t *Table) renewMeters(p *partition, k Key, l *Lease, expiry, now Instant) {
	renew := func(meter Key) {
		if list, reservation := t.findReservation(p, meter, l, now); reservation != nil {
			p.extend(meter.ID, list, reservation, expiry, now)
		}
	}
	tier := t.tierOf(l)
	for _, m := range l.meters() {
		if m.Units > 0 {
			renew(meterKey(k, tier, m.name))
		}
	}
	if len(l.meters()) == 0 && tier != nil {
		for _, m := range tier.meters {
			renew(k.shifted(m.shift))
		}
	}
}

// settleMeters ends the reservations of l, a lease of k that has just ended. For each meter in used,
// its Cost counts in place of what was reserved; other reserved units stay counted. It marks the
// meters that didn't count as Degraded. It invalidates record pointers.
func (t *Table) settleMeters(p *partition, k Key, l *Lease, used Meters, now Instant) (outcome settlement) {
	tier := t.tierOf(l)
	for i := range used {
		m := &used[i]
		switch settled, recorded := t.settleMeter(p, k, l, tier, m, used, now); {
		case !settled:
			m.Exactness, outcome.failed = Degraded, true
		case !recorded && m.Cost > 0:
			outcome.unrecorded |= 1 << i
			outcome.partial = outcome.partial || l.meter(m.Name).name != "" || tier.meterOrNil(m.Name) != nil
		}
	}
	end := func(name string) {
		i := slices.IndexFunc(used, func(m Meter) bool { return m.Name == name })
		if i >= 0 && used[i].Cost > 0 {
			return
		}
		if !t.endUnusedMeter(p, meterKey(k, tier, name), name, l, i >= 0, now) {
			outcome.partial = true
		}
	}
	for _, m := range l.meters() {
		if tier == nil || tier.Meter(m.name) == nil {
			end(m.name)
		}
	}
	if tier != nil {
		for _, m := range tier.meters {
			end(m.meter)
		}
	}
	if t.tier != nil && (tier == nil || !l.hasAllMetersIn(tier)) { // there may be further meters
		outcome.partial = true
	}
	return outcome
}

// endUnusedMeter ends the reservation of l in a meter of which the release reports no units, and
// reports whether the meter has a tombstone of l. named says that the release has it with a cost of 0.
func (t *Table) endUnusedMeter(p *partition, meter Key, name string, l *Lease, named bool, now Instant) (hasTombstone bool) {
	if list, reservation := t.findReservation(p, meter, l, now); reservation != nil {
		p.settle(meter.ID, list.current(reservation), nil, now)
		return true
	}
	if p.tombstoneIn(meter, l.Run, l.Nonce) == nil {
		return false
	}
	if !named && l.reservedNothingOf(name) {
		p.recordEnd(meter.ID, l.tombstone(), now) // replaces a stale one: see settleMeter
	}
	return true
}

// settleMeter counts m, which is one of used, and reports whether its Cost now counts in place of
// what was reserved. tier is the result of tierOf. A meter that the lease's tier doesn't limit has
// nothing to count, and is reported as counted. recorded says that the meter's record has a tombstone
// of l afterwards.
//
// settled is false, and nothing is counted for the meter, in these cases:
//   - The key hasn't used the meter before, and the table has no room to add it.
//   - The lease didn't reserve the meter, and its tier has since been renamed or removed.
//   - The lease was lost in a crash and then restored, and its tier doesn't have the meter.
//
// settled is also false, and the reserved units stay counted, in these cases:
//   - An earlier release ended the reservation without settling the meter, or with another amount.
//   - The cost is lower than the reservation, but the difference can't be refunded. This can happen
//     after a network partition.
func (t *Table) settleMeter(p *partition, k Key, l *Lease, tier *Tier, m *Meter, used Meters, now Instant) (settled, recorded bool) {
	meter, limits := meterKey(k, tier, m.Name), tier.meterOrNil(m.Name)
	if list, reservation := t.findReservation(p, meter, l, now); reservation != nil {
		ended := list.current(reservation)
		if more := p.settle(meter.ID, ended, &m.Cost, now); more > 0 {
			t.settleExcess(p, meter.ID, &ended, limits, more, now)
		}
		return ended.canSettle(m.Cost), true
	}
	old := p.tombstoneIn(meter, l.Run, l.Nonce)
	if old != nil && !l.reservedNothingOf(m.Name) { // a merge has brought half of a release
		return old.confirms(m.Cost), true
	}
	// Any other tombstone is stale: it is from an attempt that was given back, whose retry has the same nonce.
	mustRecord, dead := old != nil, l.tombstone()
	settled = l.uncounted || t.countUnreserved(p, k, l, tier, m, used, now)
	if settled {
		dead.setSettled(knownAmount(m.Cost))
		mustRecord = mustRecord || m.Cost > 0
	}
	if settled && l.Adopted && limits != nil && !p.sets.isFull() {
		dead.returned = maxReturnable // of a reservation that was lost: see tombstone.returnsAll
		mustRecord = t.recordToSettle(p, k, meter.ID, limits, used, now) != nil
	}
	return settled, mustRecord && p.tryRecordEnd(meter.ID, dead, now)
}

// tryRecordEnd calls recordEnd if id has a record with room for a tombstone, and reports whether it has.
func (p *partition) tryRecordEnd(id Identity, dead tombstone, now Instant) bool {
	r := p.find(id)
	if r == nil || p.sets.get(r) == nil && p.sets.isFull() {
		return false
	}
	p.recordEnd(id, dead, now)
	return true
}

// countUnreserved counts the Cost of m for settleMeter, which has found no reservation to correct. It
// reports whether that Cost now counts.
func (t *Table) countUnreserved(p *partition, k Key, l *Lease, tier *Tier, m *Meter, used Meters, now Instant) bool {
	meter, limits := meterKey(k, tier, m.Name), tier.meterOrNil(m.Name)
	listed, cost := l.meter(m.Name), uint32(min(m.Cost, MaxCost))
	if cost <= listed.Units {
		return cost == listed.Units
	}
	switch {
	case limits != nil:
	case listed.name != "":
		limits = listed.tier()
	default:
		return tier != nil && l.hasAllMetersIn(tier)
	}
	if t.recordToSettle(p, k, meter.ID, limits, used, now) == nil {
		return false
	}
	p.raiseLargest(limits.maxLimit, now)
	more := excess{cost - listed.Units, listed.Units, l.Acquired}
	t.countInHistory(p, meter.ID, limits, more, now)
	if _, dated := l.periods(); !dated || listed.name == "" {
		listed.periods = t.periodsNow(p, meter.ID, limits, dated, now)
	}
	t.countInPeriods(p, meter.ID, listed.periods, more, now)
	return true
}

// hasAllMetersIn reports whether tier, the result of tierOf, has every meter that limits the key of l.
// It may lack the key's own meters if l was adopted, as a renewal names only the shared tier, or if
// the key's own limits have changed, as the policy then falls back to the shared tier.
func (l *Lease) hasAllMetersIn(tier *Tier) bool {
	granted, _ := CutRenewalDay(l.Tier)
	current, _ := CutRenewalDay(tier.ref)
	return !l.Adopted && (granted == l.tierName() || granted == current)
}

// recordToSettle returns the record of a meter of k. It makes a missing one under the same rules as a
// check, without displacing a meter in used, and returns nil if there is no room.
func (t *Table) recordToSettle(p *partition, k Key, id Identity, limits *Tier, used Meters, now Instant) *record {
	if r := p.find(id); r != nil {
		return r
	}
	if r := p.find(k.ID); r != nil && r.origin() != ofCustomer && r.origin() != unknownOrigin {
		limits = new(*limits) // a lease doesn't know the class of its key
		limits.class = ClassUnlisted
	}
	ev := evaluation{tier: limits, now: now}
	if t.whenFull == Displace {
		for i := range used {
			ev.kept = append(ev.kept, k.Meter(used[i].Name).ID)
		}
	}
	t.insertKey(p, &ev, id)
	return ev.h.record
}

// tombstoneIn returns the tombstone with this run and nonce in the record of k, or nil.
func (p *partition) tombstoneIn(k Key, run RunHash, nonce uint64) *tombstone {
	if set := p.sets.get(p.find(k.ID)); set != nil {
		return set.tombstones.find(run, nonce)
	}
	return nil
}
