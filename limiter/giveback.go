package limiter

import "time"

// GiveBack takes units of a key out of its windows again, the oldest first, but only those admitted in the last per, and never
// more than there are. It is for who counted too much and cannot name a lease for it. run and nonce are random; a second call
// with the same within MinTTL takes nothing. It locks the key's partition, and records the change for the copies.
//
// returned is false, and nothing has changed, if the key has no such units, or if too many keys have leases. The error is
// ErrUndecided if the partition may not be decided for at now.
func (t *Table) GiveBack(k Key, units Cost, per time.Duration, run RunHash, nonce uint64, now Instant) (returned bool, err error) {
	p := &t.partitions[k.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if !t.mayDecide(p, now) {
		return false, ErrUndecided
	}
	r := p.find(k.ID)
	if h := p.history(r); r == nil || h.usage(per.Milliseconds(), now).used == 0 || p.sets.isFull() {
		return false, nil
	}
	set, run := p.sets.getOrCreate(r), leaseHash(run, true)
	set.expireRun(run, now, p.lostLeases())
	if set.tombstones.get(run) != nil {
		return false, nil
	}
	// Copies, files and other holders know how a reservation is settled. So this is one that took the units when the first of them
	// came, and costs nothing.
	reserved := Lease{
		Run: run, Nonce: p.epoch.stamp(nonce), Acquired: max(now.Add(-per), set.resetAt) + 1, Expiry: now.Add(MinTTL), NoSlot: true,
		Taken: Taken{Units: uint32(min(units, MaxCost)), Period: uint32(MaxPer.Milliseconds()), Tick: 1},
	}
	p.addLease(k.ID, set, reserved, now)
	p.settle(k.ID, reserved, new(Cost), now)
	return true, nil
}
