package limiter

import "slices"

// This file corrects what a run has taken of its windows, once its real cost is known.
//
// What holds:
//   - Units are returned in one place, endLease, where a live lease becomes a tombstone. The tombstone says how many. So a
//     holder, its copies, and a holder that merges the release each return them once, and never for a lease that they do
//     not have.
//   - A lease returns nothing if the history may not have its units any more, as others would lose theirs: if it was reset,
//     if they have expired, or if the lease came by a merge that may not have added them. See Taken.Kept.
//   - Units are taken out from the instant of the acquisition on, the oldest first: see remove.go.
//   - Until a lease has ended, trim keeps as many units more as the lease may return. So what is left still fills every
//     window that was full, whichever units were trimmed. For that a lease is added before its units are counted.

// SettleMeters ends the lease ref, frees its slot, and counts what the run really used in place of
// what it took: cost for the tier's windows, and the Cost of each meter in used, whether it was
// reserved or not. If cost is nil, or used lacks a meter, what was taken stays counted.
//
// A cost is from 0 to MaxCost units. If it is less than the acquisition took, it is as if the rest had
// never been taken: but other units may then leave a window up to one tick later. If it is more, the
// difference is counted now, even if that exceeds a limit. Calendar windows and fixed windows count
// either difference in the period of the acquisition. A token bucket can be overdrawn by one burst,
// and gets units back for MaxTTL or its fill time, whichever is longer.
//
// Nothing is counted for a run that a shadow tier would have denied or had no room for, and
// settled is true all the same.
//
// released is false if the lease had already ended or is unknown, and no slot is freed then. settled
// says that cost and all of used count, by this call or by an earlier release. It is false for a lease
// that has expired or is not known, for one that was granted by a node that knew no costs, and for a
// refund that Taken.Kept prevents. Then what was taken stays. It is also false if an earlier release
// has counted another cost, which then stays.
//
// A meter that the acquisition named is settled whatever the policy says now. A meter fails to settle if
//   - it needs a new record, and the table has no room;
//   - the acquisition didn't name it, and the lease's tier is gone;
//   - an earlier release ended the lease without it, or with another amount of it; or
//   - the run used less than it reserved, and the rest can't be given back: see Taken.Kept.
//
// Then settled is false. If cost does count, the meter's Exactness in used is set to Degraded to
// tell the caller so. Nothing else in used is changed.
//
// During a split, a lease can be settled after it has expired. If the lease may be on
// another side of a split, settled is false, and the cost counts when the sides meet: see split.go.
//
// The error is ErrUndecided if the partition may not be decided for at now, or if a merge may be about to
// bring the lease. Nothing has changed then.
func (t *Table) SettleMeters(ref LeaseRef, cost *Cost, used Meters, now Instant) (released, settled bool, err error) {
	p := &t.partitions[ref.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if !t.mayDecide(p, now) {
		return false, false, ErrUndecided
	}
	set, of, l := p.findLease(ref, now)
	if p.splits != nil && (cost != nil || len(used) > 0) {
		if p.hasLapsed(ref) && !t.hasRoomToRevive(p, ref.Key.ID) {
			return true, t.settleWithoutRecord(p, ref, cost, used, now), nil
		}
		set, of, l = t.findOrRevive(p, ref, now)
	}
	if (l == nil || l.granted.Adopted) && p.splits.expectsLeases(now) {
		return false, false, ErrUndecided
	}
	if l == nil {
		if set.mayBeUnstored(ref, now) {
			return true, cost != nil || len(used) > 0, nil
		}
		settled = p.settledBefore(ref, cost, used)
		if t.releaseUnknown(p, set, ref, now) {
			p.reportUnknown(ref, cost, used, now)
		}
		return false, settled, nil
	}
	return true, t.settleAndReport(p, ref, of.current(l), cost, used, now), nil
}

// Cancel gives back a pending lease. It is SettleMeters with a cost of 0, and meters must have costs
// of 0 too. But it changes nothing if the lease is unknown or no longer pending, because the run
// hasn't ended: another try of the acquisition may have the lease, or be about to get it.
func (t *Table) Cancel(ref LeaseRef, meters Meters, now Instant) (released, settled bool, err error) {
	p := &t.partitions[ref.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if !t.mayDecide(p, now) {
		return false, false, ErrUndecided
	}
	_, list, l := p.findLease(ref, now)
	if l == nil || !l.granted.Pending {
		return false, false, nil
	}
	canceled := list.current(l)
	settled = t.settleLease(p, ref, canceled, new(Cost), meters, now)
	p.noteGivenBack(leaseID{ref.Key.ID, canceled.Run, canceled.Nonce}, now)
	return true, settled, nil
}

// settleLease is SettleMeters for the live lease that ref names.
func (t *Table) settleLease(p *partition, ref LeaseRef, ended Lease, cost *Cost, used Meters, now Instant) (settled bool) {
	ended = ended.withTimeToRepeat(now)
	own := ended
	own.Adopted = ended.Adopted && cost != nil // without a cost, the estimate of the lost lease stays
	switch {
	case ended.Taken.Period == 0:
		cost, used = nil, nil
	case cost == nil && len(used) > 0: // so that the tombstone tells a repeated release that they count
		cost = new(Cost(ended.Taken.Units))
	}
	if more := p.settle(ref.Key.ID, own, cost, now); more > 0 {
		t.settleExcess(p, ref.Key.ID, &ended, t.tierOf(&ended), more, now)
	}
	if cost != nil && !ended.canSettle(*cost) {
		cost, used = nil, slices.Clone(used) // a mark in used would say that the cost counts
	}
	outcome := t.settleMeters(p, ref.Key, &ended, used, now)
	if cost == nil {
		return false
	}
	p.leaveReceipt(ref.Key, &ended, used, outcome, now)
	return !outcome.failed
}

// settle ends a live lease of the key id, leaves a tombstone, and records that for the copies. ended is the lease as
// leases.current returns it. If *cost is less than the lease took, the rest leaves the history. If it is more, the difference
// is returned, and the caller counts it with settleExcess. If cost is nil or can't be settled, what was
// taken stays. cost must be nil if ended.Taken.Period is 0.
func (p *partition) settle(id Identity, ended Lease, cost *Cost, now Instant) (more uint32) {
	ended = ended.withTimeToRepeat(now)
	taken, dead := ended.Taken, ended.tombstone()
	if cost != nil && ended.canSettle(*cost) {
		real := uint32(min(*cost, MaxCost))
		if ended.uncounted {
			real = 0
		}
		dead.setSettled(knownAmount(*cost))
		dead.returned, more = taken.Units-min(taken.Units, real), real-min(taken.Units, real)
		if ended.Adopted {
			dead.returned = maxReturnable
		}
	}
	p.recordEnd(id, dead, now)
	return more
}

// settleExcess counts units that l, a lease or reservation of the key or meter id, has used beyond what it
// took, whatever the limits. limits has the windows of that key or meter in the current policy, and may be
// nil. It invalidates record pointers.
func (t *Table) settleExcess(p *partition, id Identity, l *Lease, limits *Tier, units uint32, now Instant) {
	own := limits
	if own == nil || own.spec.Kind.IsSliding() && !own.periodsOnly {
		own = l.Taken.tier()
	}
	t.countInHistory(p, id, own, excess{units, l.Taken.Units, l.Acquired}, now)
	t.settleInPeriods(p, id, l, limits, units, now)
}

// tier returns a stand-in for the tier from which the units were taken. It has no windows.
func (t Taken) tier() *Tier {
	return &Tier{longest: int64(t.Period), quantum: int64(t.Tick), minLimit: MaxLimit, class: ClassCustomer}
}

// countInHistory counts an excess in the history of the key or meter id, which must have a record. It
// invalidates record pointers.
func (t *Table) countInHistory(p *partition, id Identity, limits *Tier, more excess, now Instant) {
	switch {
	case limits.periodsOnly:
	case limits.bucket != nil:
		t.settleInBucket(p, id, limits, more.units, now)
	case limits.fixedPer > 0:
		t.settleInFixed(p, id, limits, more, now)
	default:
		p.countMore(p.find(id), more.units, limits.quantum, limits.longest, now)
	}
}

// canSettle reports whether cost can count in place of what l has taken.
func (l *Lease) canSettle(cost Cost) bool { return !l.Taken.Kept || cost >= Cost(l.Taken.Units) }

// recordEnd calls endLease on the record of id, which must exist, and records that for the copies. It
// returns the record.
func (p *partition) recordEnd(id Identity, dead tombstone, now Instant) *record {
	r := p.find(id)
	p.endLease(r, dead, now)
	if p.recorder != nil {
		p.recorder.tombstone(id, &dead, now)
	}
	return r
}

// countMore counts units in r whatever its limits say, and records that for the copies. quantum and retention are the length of a tick and the
// longest period, in milliseconds.
func (p *partition) countMore(r *record, units uint32, quantum, retention int64, now Instant) {
	if at := p.splits.noteCounted(r.id, units, now); at < now { // a merge repeats a release of the other side
		hits := &timeline{retention, at, []entry{{at.ceilMillis(), units}}}
		hits.bound(now)
		p.insertHits(r.id, hits, now) // not addHits: a mixed section would refuse that side's disks
		return
	}
	p.recordHit(r, units, quantum, retention, now)
}

// recordHit is countMore for units that are not part of a release's report.
func (p *partition) recordHit(r *record, units uint32, quantum, retention int64, now Instant) {
	p.applyHit(r, &hitChange{at: now, units: units, quantum: quantum, retention: retention}, now)
	if p.recorder != nil {
		p.recorder.hit(r.id, units, quantum, retention, now)
	}
}

// endLease ends the lease with the run and nonce of dead, if the key of r has it, and takes up to dead.returned of its units out
// of the history. In any case it keeps dead. A lease of the same run with another
// nonce ends too if it expires earlier. s.sets must have room. The caller records the tombstone for the copies. The partition
// must be locked.
func (s *state) endLease(r *record, dead tombstone, now Instant) {
	set := s.sets.getOrCreate(r)
	if dead.returned > 0 {
		if _, l := set.leaseNamed(dead.run, dead.nonce); l != nil {
			s.returnUnits(r, set, &l.granted, dead.returned, now)
			s.counted.forget(&l.granted)
		}
	}
	if s.splits != nil {
		_, l := set.leaseNamed(dead.run, dead.nonce)
		s.noteEnd(r.id, dead, l)
	}
	set.addTombstone(dead)
}

// returnUnits takes so many units out of the history in r and out of the periods of l, but no more than l.returnable, the oldest since l was acquired first.
// It takes none if the history was reset since, if the units of l have expired at now, or if canRemove refuses. set is the key's.
// It neither ends l nor records anything for the copies. The partition must be locked.
func (s *state) returnUnits(r *record, set *leaseSet, l *Lease, units uint32, now Instant) {
	if l.Acquired <= set.resetAt {
		return
	}
	units = min(units, l.returnable())
	s.returnToPeriods(r.id, l, units)
	if l.Acquired+millis(int64(l.Taken.Period)) > max(now, s.replayed) {
		h := s.history(r)
		h.removeSince(l.Acquired, units)
	}
}

// taken returns what to note of a lease that is about to be granted by a tier, and takes units. retention is for how many
// milliseconds the key's history is kept. If the leases of s can return no more, this one keeps its units.
func (s *leaseSet) taken(tier *Tier, units, retention uint32) Taken {
	return Taken{
		Units: units, Period: max(retention, uint32(tier.longest)), Tick: uint32(tier.quantum),
		Kept: s.returnable()+uint64(units) > maxReturnable,
	}
}

// take sets Acquired and Taken of l, a lease of set that is about to take units of the windows of ev.
func (ev *evaluation) take(l *Lease, set *leaseSet, units Cost) {
	l.Acquired, l.Taken = ev.now, set.taken(ev.tier, uint32(units), ev.h.retention)
	switch {
	case ev.tier.periodsOnly: // the history has nothing to give back, as if the units had just left it
		l.Acquired, l.Taken.Period = ev.now.Add(-MinPer), uint32(MinPer.Milliseconds())
	case ev.tier.bucket != nil:
		l.Taken.Period = uint32(ev.tier.bucket.refundWindow)
	case ev.tier.fixedPer > 0:
		l.Acquired, l.Taken.Period = ev.fixed.leaseTimes(ev.now)
	}
}

// slidingUnitsToKeep returns how many units the sliding history in r must keep for limits up to s.largest: as many
// more as leases may return.
func (s *state) slidingUnitsToKeep(r *record) uint32 {
	var returnable uint64
	if set := s.sets.get(r); set != nil {
		returnable = set.returnable()
	}
	if s.splits != nil {
		returnable += uint64(s.splits.returnable)
	}
	return s.largest + uint32(min(returnable, maxReturnable))
}

// maxReturnable bounds how many units the leases of a key may return together, so that a history that keeps them can be
// encoded. An acquisition beyond that returns nothing.
const maxReturnable = MaxLimit

// returnable returns how many units the leases of s may return.
func (s *leaseSet) returnable() uint64 { return s.live.returnable() + s.reservations.returnable() }

// clearHistory forgets all hits in h, a history of the partition.
func (s *state) clearHistory(h *history) {
	if h.total > 0 {
		if set := s.leasesOf(h.record); set != nil {
			set.resetAt = max(set.resetAt, h.lastHit)
		}
		s.noteReset(h.id)
	}
	h.clear()
}
