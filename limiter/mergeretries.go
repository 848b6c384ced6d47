package limiter

import "time"

// An acquisition that is in flight when the network splits can be granted twice. The old holder grants it, and its
// response is lost. The client then repeats it at the new holder, which lacks the lease, either to start the run or to
// give the lease back. The two leases have the same run, and the same nonce apart from the epoch.
//
// The client only ever has one of them, so a merge gives the other one back. For that, a holder that has just taken
// over during a split keeps an entry for each lease that it grants.

// retryTime is how long after a takeover clients may still repeat an acquisition whose response they have lost.
const retryTime = 10 * time.Second

// rememberGrant gives l, a lease of the key id that was just granted, an entry if it may be such a repetition.
func (p *partition) rememberGrant(id Identity, l *Lease, now Instant) {
	if p.splits.haveNames() && p.mayBeRetry(l) && !l.isOfCheck() && p.splitRoom.has(roomForForeign) {
		p.recordEntry(leaseID{id, l.Run, l.Nonce}, splitEntry{last: p.splits.lastNumber(), lease: new(*l)}, now)
	}
}

// mayBeRetry reports whether l was granted soon after the latest takeover.
func (s *state) mayBeRetry(l *Lease) bool {
	since := l.Acquired.Sub(s.lostLeases().until.Add(-MaxTTL))
	return 0 <= since && since < retryTime
}

// attempt returns what the leases of one acquisition have in common.
func (id leaseID) attempt() leaseID {
	id.nonce = Epoch(1).stamp(id.nonce)
	return id
}

// returnDuplicates gives back the first lease of each acquisition that both sides have granted. If that one has ended,
// a call for several keys has given it back already.
func (t *Table) returnDuplicates(p, theirs *partition, now Instant) {
	theirAttempts := make(map[leaseID]leaseID)
	for _, id := range theirs.splits.sortedIDs() {
		if _, known := p.splits.entry(id); known == (splitEntry{}) {
			theirAttempts[id.attempt()] = id
		}
	}
	for _, ownID := range p.splits.sortedIDs() {
		theirID, ok := theirAttempts[ownID.attempt()]
		if !ok {
			continue
		}
		own, other := p.splits.entries[ownID].lease, theirs.splits.entries[theirID].lease
		switch {
		case p.isFirstTry(own, other):
			t.returnLease(p, ownID, own, now)
		case theirs.isFirstTry(other, own):
			t.returnLease(theirs, theirID, other, now)
		}
	}
}

// isFirstTry reports whether l, a lease of s, was granted before its twin. Each is nil if it has ended.
func (s *state) isFirstTry(l, twin *Lease) bool {
	if l != nil && twin != nil {
		return l.Acquired < twin.Acquired
	}
	return l != nil && !s.mayBeRetry(l)
}

// returnLease ends a lease as if its run had used nothing. That ends its reservations in meters too.
func (t *Table) returnLease(p *partition, id leaseID, l *Lease, now Instant) {
	if l.isOfMeter() {
		return
	}
	unused := releaseReport{cost: new(Cost), at: now}
	for _, m := range l.meters() {
		unused.used = append(unused.used, Meter{Name: m.name})
	}
	t.repeatRelease(p, id, &unused, now)
}
