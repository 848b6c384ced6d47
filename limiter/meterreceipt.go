package limiter

import "hash/fnv"

// A repeated release must say whether its meters counted, when only tombstones are left of the lease.
// A meter that was reserved or has counted units has a tombstone in its record, which answers that: see
// settledamount.go. Any other meter is taken as counted by default, because the tier doesn't limit it,
// or because the lease comes from files that have no trace of it.
//
// Where that default would be wrong, the release leaves a receipt: a second tombstone in the key's
// record.
//
//   - A receipt that is not settled says that a meter failed to count.
//   - A settled one says that a limited meter may have no tombstone. It ends no lease, so its field
//     returned is free to hold the checksum of the meters that did count. That is needed only to read
//     the receipts in files of release 0.5.0.
//
// With a receipt, a meter that has no tombstone is taken to have counted no units. So each meter that
// the release has settled with units, but that has no tombstone, then gets one in the key's record.

// A settlement is the outcome of settling the meters of a lease.
type settlement struct {
	failed     bool   // a meter of the release didn't count
	partial    bool   // the key may have a limited meter that got no tombstone
	unrecorded uint64 // bit i: meter i of the release was settled with units, but got no tombstone
}

// leaveReceipt stores the receipt of the release of l, a lease of k, if it needs one. It also replaces
// the receipt of an attempt that was given back, which has the same nonce.
func (p *partition) leaveReceipt(k Key, l *Lease, used Meters, outcome settlement, now Instant) {
	// It expires just after the lease's own tombstone, as in the files of earlier releases.
	receipt := tombstone{run: l.Run.marked(receiptKind), nonce: l.Nonce, expiry: l.Expiry + 1}
	if !outcome.failed {
		if !outcome.partial && p.tombstoneIn(k, receipt.run, receipt.nonce) == nil {
			return
		}
		receipt.setSettled(unknownAmount)
		receipt.returned = used.checksum()
	}
	p.recordEnd(k.ID, receipt, now)
	for i := range used {
		if outcome.unrecorded&(1<<i) != 0 {
			dead := tombstone{run: l.Run.ofMeter(used[i].Name), nonce: l.Nonce, expiry: receipt.expiry}
			dead.setSettled(knownAmount(used[i].Cost))
			p.recordEnd(k.ID, dead, now)
		}
	}
}

// checksum identifies the names of the meters with a cost above 0, in any order. It is stored, so it
// must not change, and it is below MaxLimit, as decoders require of tombstone.returned.
func (ms Meters) checksum() uint32 {
	var sum uint64
	for i := range ms {
		if ms[i].Cost > 0 {
			sum += hashMeterName(ms[i].Name)
		}
	}
	return uint32(sum % MaxLimit)
}

// hashMeterName returns a hash that is stored, so it must not change.
func hashMeterName(name string) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(name))
	return hash.Sum64()
}

// settledMetersBefore reports whether the release that settled the lease ref also counted the amounts
// in used. It marks the other meters as Degraded.
func (p *partition) settledMetersBefore(ref LeaseRef, used Meters) (counted bool) {
	receipt := p.tombstoneIn(ref.Key, ref.run().marked(receiptKind), ref.Nonce)
	counted = true
	for i := range used {
		if !p.settledMeterBefore(ref, &used[i], used, receipt) {
			used[i].Exactness, counted = Degraded, false
		}
	}
	return counted
}

// settledMeterBefore is settledMetersBefore for m, which is one of used. receipt may be nil.
func (p *partition) settledMeterBefore(ref LeaseRef, m *Meter, used Meters, receipt *tombstone) bool {
	dead := p.tombstoneOf(leaseID{ref.Key.Meter(m.Name).ID, ref.run(), ref.Nonce})
	if dead == nil {
		dead = p.tombstoneIn(ref.Key, ref.run().ofMeter(m.Name), ref.Nonce)
	}
	failed := receipt != nil && !receipt.settled()
	switch {
	case failed: // the receipt doesn't say which meter, so only an amount proves that m counted
		return dead != nil && dead.amount() == knownAmount(m.Cost)
	case dead != nil:
		return dead.confirms(m.Cost)
	case p.tombstoneIn(ref.Key, ref.run(), ref.Nonce) == nil: // only a split's entry is left, and no receipt
		return m.Cost == 0
	}
	return receipt == nil || m.Cost == 0 || receipt.returned == used.checksum()
}
