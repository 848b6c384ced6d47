package limiter

// A check over keys on several nodes is decided by each node like any other check. It only differs
// in that its units can be given back if another node denies the call. For that, each record that
// counts units gets a pending reservation for MinTTL. Records that count nothing get none, so a
// pending check needs no more room in the table than a plain one.
//
// A call that another node denies can still leave new records here. They last for MinTTL after a check,
// or for the requested TTL after an acquisition, and Displace can't evict them in that time.

// A PendingCheck names the reservations of a check, by which its units can be given back within
// MinTTL: with [Table.CancelMeters] and, if that returns false, with [Table.Cancel].
// Their LeaseRef has this Run and Nonce, and NoSlot.
type PendingCheck struct {
	Run   RunHash // random, or the Run of the check's CheckID if it has one
	Nonce uint64  // random
	Last  bool    // see Acquisition.Last

	Counted bool // set by the table: the key or one of its meters has counted units
}

// reservePending adds the reservations of a pending check that is about to be counted.
func (k *checkedKey) reservePending(meters []meterTally) {
	k.reserveFor(k.Pending, k.Cost, k.Tier.leaseTier())
	for i := range meters {
		meters[i].reserveFor(k.Pending, meters[i].Cost, "")
	}
}

// reserveFor adds a reservation of cost units to the record, if it is going to count them. If there
// is no room for another reservation, the units are counted all the same and can't be given back.
func (s *tally) reserveFor(check *PendingCheck, cost Cost, tier string) {
	if cost == 0 || s.uncounted {
		return
	}
	check.Counted = true
	s.findAgain()
	p, now, run := s.partition, s.ev.now, leaseHash(check.Run, true)
	if p.sets.get(s.ev.h.record) == nil && p.sets.isFull() {
		return
	}
	set := p.sets.getOrCreate(s.ev.h.record)
	set.expireRun(run, now, p.lostLeases())
	if _, l := set.liveOf(run); l != nil || set.reservations.countLive(now) >= MaxConcurrent {
		return
	}
	l := Lease{
		Run: run, Tier: tier, Nonce: p.epoch.stamp(check.Nonce), Expiry: now.Add(MinTTL), NoSlot: true, Pending: true,
		details: s.ev.reservationDetails(), amount: fixedAmount,
	}
	s.ev.take(&l, set, cost)
	p.addLease(s.id, set, l, now)
	if !check.Last {
		set.notePending(run, now)
	}
}

// CancelMeters gives back the units of a pending check that counted only in meters, and so has no
// reservation in the record of its key. It uses only the names of meters. It returns false, and has
// changed nothing, if ref is not such a check or the partition may not be decided for at now.
func (t *Table) CancelMeters(ref LeaseRef, meters Meters, now Instant) (canceled bool) {
	p := &t.partitions[ref.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if now = p.advanceClock(now); !t.mayDecide(p, now) {
		return false
	}
	if set, _, _ := p.findLease(ref, now); set != nil {
		if _, l := set.liveOf(ref.run()); l != nil { // the reservations of the meters end with this lease
			return false
		}
	}
	for i := range meters {
		meter := ref
		meter.Key = ref.Key.Meter(meters[i].Name)
		if _, list, l := p.findLease(meter, now); l != nil && l.granted.Pending {
			p.settle(meter.Key.ID, list.current(l), new(Cost), now)
			canceled = true
		}
	}
	return canceled
}
