package limiter

import "cmp"

// A KeyGrant is the answer to one acquisition of a call over several keys.
type KeyGrant struct {
	Grant
	Err error // see Table.Acquire; then the Grant says nothing but the Permit
}

// AcquireAll decides acquisitions for several keys together: all get their leases, or none takes anything. No key may be there
// twice. The grants are in the order of the acquisitions, and all have the earliest Permit. granted says whether all were
// granted. Otherwise each says whether it would have been granted alone, and its Nonce is 0; but a run that has a live lease
// keeps that. If one has an Err or is a Peek, granted is false. AcquireAll locks the partitions of all keys.
//
// If one of the partitions may not be decided for at now, the Err of all is ErrUndecided. A retry whose lease was settled gets a new
// one, as an earlier try may have given it back: see Acquisition.Pending. For a full table, shadow tiers and the rest see Acquire.
func (t *Table) AcquireAll(all []Acquisition, now Instant) (grants []KeyGrant, granted bool) {
	var roomForPartitions [MaxTogether]PartitionID
	partitions := roomForPartitions[:0]
	for i := range all {
		partitions = append(partitions, all[i].Key.Partition)
	}
	partitions = t.lockAll(partitions)
	defer t.unlockAll(partitions)

	grants = make([]KeyGrant, len(all))
	permit, decided := t.mayDecideAll(partitions, now)
	runs := make([]acquiredKey, len(all))
	for i := range runs {
		runs[i].Acquisition, runs[i].mayRetake, runs[i].answer.Err = all[i], true, ErrUndecided
	}
	granted = decided && t.acquireAllLocked(runs, now)
	for i := range runs {
		grants[i] = runs[i].answer
		grants[i].Permit, grants[i].Decision.Permit = permit, permit
	}
	return grants, granted
}

// acquireAllLocked decides acquisitions whose partitions are locked and may be decided for. If all are granted it takes their
// slots and units, and records that for the copies. Afterwards the caller sets the permits in the answers. Of each run the caller
// sets only Acquisition, and mayRetake, which is true for a call over several keys. Its result is in its answer field. No key may
// be there twice. If one is denied, has an error or is a Peek, granted is false and nothing is taken.
func (t *Table) acquireAllLocked(runs []acquiredKey, now Instant) (granted bool) {
	granted = true
	wouldDeny := false
	for i := range runs {
		r := &runs[i]
		r.decide(t, now)
		granted = granted && (r.free || r.answer.Granted) && !r.Peek
		wouldDeny = wouldDeny || r.answer.Reason != ReasonNone
	}
	for i := 0; granted && wouldDeny && i < len(runs); i++ {
		runs[i].Uncounted = true
	}
	granted = granted && t.makeRoom(runs)
	for i := range runs {
		runs[i].conclude(t, granted)
		runs[i].listWindows()
	}
	return granted
}

// An acquiredKey is an acquisition while it is decided.
type acquiredKey struct {
	tally
	Acquisition
	mayRetake bool // see decideLocked
	meters    []meterTally
	answer    KeyGrant
	free      bool // a lease may be granted
	unstored  bool // it is granted without a lease: see unstored.go
	noted     bool // there is room to note that
}

// decide decides the acquisition for its key and meters alone, and takes nothing. The caller has locked the key's partition,
// asked mayDecide, and set r.Acquisition and r.mayRetake, which is true for a call over several keys. It calls conclude
// afterwards. r.free says that slots, windows and meters allow a new lease, or that a shadow tier grants it despite
// r.answer.Reason. r.answer.Granted says that the run has a lease already or needs none. If neither is set, r.answer has the
// Reason or the Err. The meters are decided into r.meters, and beside meters a nil r.Cost becomes 0.
func (r *acquiredKey) decide(t *Table, now Instant) {
	named := r.Meters.list()
	if len(named) > 0 {
		r.meters = t.decideMeters(nil, r.Key, r.Tier, r.Sponsor, named, now)
		if r.Cost == nil {
			r.Cost = new(Cost)
		}
		r.ev.unasked = *r.Cost == 0
	}
	r.begin(t, r.Key, r.Tier, r.Sponsor, now)
	r.answer.Grant, r.free, r.answer.Err = r.partition.decideLocked(&r.Acquisition, &r.ev, r.mayRetake)
	if r.free && r.Tier.Shadow() {
		r.checkShadowMemory(t)
	}
}

// takesUnits reports whether the costs are counted if the lease is granted: of a shadow tier not if a limit is against the call.
func (r *acquiredKey) takesUnits() bool { return r.free && !r.unstored && r.counts(r.answer.Reason) }

// makeRoom makes the records that are missing to grant the leases. If the table has no room for one, or for the lease, makeRoom denies that
// acquisition, removes the records that it has made, and returns false. A run of a shadow tier becomes unstored instead.
// Call it after decide has allowed all runs, with the partitions locked.
//
// It updates Table.keys itself. With Displace it may remove other keys, which stay removed after false.
// Pointers to records are void afterwards: the caller goes on with conclude, also after false, which finds them again.
func (t *Table) makeRoom(runs []acquiredKey) bool {
	var kept []Identity
	sets := 0
	for i := range runs {
		if sets += 1 + len(runs[i].meters); t.whenFull == Displace {
			kept = appendIdentities(append(kept, runs[i].id), runs[i].meters)
		}
	}
	for i := range runs {
		r := &runs[i]
		if !r.free || r.hasMemory(t) && r.partition.sets.room() >= sets && r.insertAll(t, kept) && r.chargeSponsor(t) {
			continue
		}
		if r.Tier.Shadow() {
			r.makeUnstored(t, sets, kept)
			continue
		}
		r.answer.Grant, r.free = r.tableFull(r.answer.InUse), false
		for i := range runs {
			runs[i].removeNew(t)
			removeNewMeters(t, runs[i].meters)
		}
		return false
	}
	return true
}

// hasMemory reports whether Config.MaxLeaseMemory allows the run's lease.
func (r *acquiredKey) hasMemory(t *Table) bool {
	if r.Tier.Shadow() {
		return !r.unstored
	}
	return t.hasLeaseMemory(r.partition, r.id, &r.ev)
}

// chargeSponsor makes a sponsored key take a place of its sponsor's share if memory for leases is short.
// hasLeaseMemory counts those places, and so also the tombstones that a sponsor's released leases leave.
// The key must have a record. The result is false if the share is used up.
func (r *acquiredKey) chargeSponsor(t *Table) bool {
	if r.Sponsor == 0 || r.Tier.Shadow() || !t.IsShortOfLeaseMemory() {
		return true
	}
	record := r.partition.find(r.id)
	if origin := record.origin(); origin == inReserve || origin == ofCustomer {
		return true
	}
	if !t.reserve.takePlace(r.id, r.Sponsor) {
		t.noteShortage(NoRoomForItems, r.ev.now)
		return false
	}
	t.reserve.track(record, inReserve)
	return true
}

// insertAll makes the missing records of the key and of the meters that the lease takes units of. It displaces no key in kept. It
// returns false if the table has no room for one: the caller then removes those already made, with removeNew and removeNewMeters.
// Call it after decide has set r.free, with the partition locked. Pointers to records are void afterwards.
func (r *acquiredKey) insertAll(t *Table, kept []Identity) bool {
	// Uncounted makes no difference, so that a full table decides alike wherever the other keys are held.
	fits := r.answer.Reason == ReasonNone
	for i := range r.meters {
		if m := &r.meters[i]; fits && m.Cost > 0 && !m.insertWithPeriods(t, kept) {
			return false
		}
	}
	if fits && r.Cost != nil && *r.Cost > 0 {
		return r.insertWithPeriods(t, kept)
	}
	return r.insert(t, kept)
}

// conclude completes r.answer, but for its permits. granted says that all acquisitions of the call are granted and makeRoom has
// succeeded: only then conclude takes the lease and its units, and records that for the copies. If granted is false,
// answer.Granted says whether this one would have been granted alone. It finds the record again and concludes the meters itself.
// Call it once, after decide, with the partition locked.
func (r *acquiredKey) conclude(t *Table, granted bool) {
	r.findAgain()
	if len(r.Meters.list()) > 0 {
		r.concludeMeters(granted)
	}
	switch g := &r.answer.Grant; {
	case granted && r.unstored:
		r.grantUnstored()
	case granted && r.free:
		t.grant(r.partition, &r.Acquisition, &r.ev, r.meters, g)
		return
	case granted:
		r.partition.rejoin(&r.Acquisition, r.ev.now)
	case r.free:
		if g.Granted = true; r.Cost != nil {
			r.Tier.Shade(&g.Decision)
		}
	}
	r.partition.recordRetention(r.id, &r.ev)
}

// concludeMeters completes the answers of the meters, and sets the Exactness of r.answer to the least sure of key and meters.
// granted says that the whole call is granted: if the run then gets a new lease that no limit is against, concludeMeters reserves
// and counts the meters' costs. Call it before Table.grant,
// with the partition locked and r.Cost not nil.
func (r *acquiredKey) concludeMeters(granted bool) {
	g, takes := &r.answer.Grant, granted && r.takesUnits()
	for i := range r.meters {
		m := &r.meters[i]
		switch {
		case g.Granted: // the run has its lease already, and takes nothing more
			m.Decision, m.Reserved = Decision{Allowed: true, Exactness: m.Exactness}, 0
			if m.Fitted {
				m.Cost = cmp.Or(r.reservedBefore(m.Name), m.Cost)
			}
		case takes && m.Cost > 0:
			m.reserve(&r.Acquisition)
		}
		m.conclude(takes, r.wantsWindows())
		r.ev.exactness = max(r.ev.exactness, m.Exactness)
	}
	g.Exactness = max(g.Exactness, r.ev.exactness)
	g.Decision.Exactness = g.Exactness
}

// isLimited reports whether a window or a meter is against the acquisition.
func (r *acquiredKey) isLimited() bool {
	return r.answer.Reason == ReasonRateLimited || r.answer.Reason == ReasonCostExceedsLimit
}

func (r *acquiredKey) wantsWindows() bool {
	return r.Explain || r.isLimited() && len(r.Meters.list()) > 0
}

// listWindows fills *r.Windows if that is wanted. Call it after conclude, so that the states include
// the run's units.
func (r *acquiredKey) listWindows() {
	if r.Windows != nil && r.Cost != nil && r.answer.Err == nil && r.wantsWindows() {
		*r.Windows = r.ev.windowStates(&r.partition.state, *r.Cost, r.ev.unasked || !r.isLimited())
	}
}

// reservedBefore returns what the live lease of r's run has reserved of a meter. There must be such a lease.
func (r *acquiredKey) reservedBefore(meter string) Cost {
	_, l := r.partition.sets.get(r.ev.h.record).liveOf(r.run())
	return Cost(l.granted.meter(meter).Units)
}
