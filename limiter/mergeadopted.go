package limiter

// A side that has restarted during a split has leases from its disk. Their units can't be told from
// older ones, so a merge takes them out: see returnStoredLeases. Their runs may still go on, so the
// partition adopts those leases, as their next renewals would. They keep their slots, and their real
// costs count when they are released.

// A runLease names a lease together with its reservations in meters.
type runLease struct {
	run   RunHash
	nonce uint64
}

// adoptStoredLeases adopts the live leases that the other side has granted during a split and then
// read from a disk. The caller counts new records.
func (t *Table) adoptStoredLeases(p *partition, m *overlapMerge, now Instant) {
	if !p.splits.haveNames() {
		return
	}
	m.adopted = make(map[runLease]bool)
	records, since := p.records.n, p.splits.open[0].Began.Add(-retryTime)
	m.theirs.eachLease(func(key Identity, _ *leaseSet, l *Lease) {
		ttl := m.theirs.expiryOf(leaseID{key, l.Run, l.Nonce}).Sub(now)
		if ttl <= 0 || l.Acquired < since || m.theirs.isAfterStored(l) || l.isOfMeter() || l.isOfCheck() {
			return
		}
		// The second leaseHash, in adopt, undoes this one.
		ref := LeaseRef{Key: Key{ID: key}, Run: leaseHash(l.Run, l.NoSlot), Nonce: l.Nonce, NoSlot: l.NoSlot}
		_, _ = t.adopt(p, p.sets.get(p.find(key)), ref, ttl, t.tierOf(l), now) // fails if p knows the lease
		if list, own := p.sets.get(p.find(key)).leaseNamed(l.Run, l.Nonce); own != nil && own.granted.Adopted {
			p.extend(key, list, own, now.Add(ttl), now)
			m.adopted[runLease{l.Run, l.Nonce}] = true
		}
	})
	t.keys.Add(int64(records) - int64(p.records.n)) // adopt has counted them
}
