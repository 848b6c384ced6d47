package limiter

// An acquisition that is in flight when the network splits can be granted on both sides. The client repeats it
// when a response is lost, either to start the run or to give the lease back. The two leases are twins: they have
// the same run, and the same nonce apart from the epoch.
//
// The run must count once, and nobody knows which of the twins the client has:
//
//	the other twin                  what a merge does with an open one
//	was released                    gives it back, as the run is over
//	is open, and expires later      gives it back. The other twin answers to both nonces: see isNamedBy
//	was given back by a node        nothing, as that says nothing about the client's other tries
//
// The twin that stays is no longer pending, so the try that was granted it can't cancel it.

// attempt returns what twins have in common.
func (id leaseID) attempt() leaseID {
	id.nonce = Epoch(1).stamp(id.nonce)
	return id
}

// returnTwins gives back one lease of each acquisition that both sides have granted.
func (t *Table) returnTwins(p, theirs *partition, m *overlapMerge, now Instant) {
	if p.splits == nil {
		return
	}
	own := make(map[leaseID]leaseID) // by attempt
	for _, id := range p.splits.sortedIDs() {
		own[id.attempt()] = id
	}
	for _, other := range theirs.knownLeases() {
		id, ok := own[other.attempt()]
		if set := p.sets.get(p.find(other.key)); set != nil && set.hasTwinOf(other.run, other.nonce) {
			_, l := set.liveOf(other.run)
			id, ok = leaseID{other.key, other.run, l.granted.Nonce}, true
		}
		if ok && id.nonce != other.nonce {
			t.returnTwin(p, theirs, m, id, other, now)
		}
	}
}

// returnTwin gives back own, a lease of p, or other, its twin in theirs.
func (t *Table) returnTwin(p, theirs *partition, m *overlapMerge, own, other leaseID, now Instant) {
	ownLease, otherLease := p.grantedLease(own), theirs.grantedLease(other)
	switch {
	case p.tombstoneOf(other) != nil || theirs.tombstoneOf(own) != nil: // an earlier merge has chosen between them
	case ownLease != nil && (theirs.isReleased(other) || otherLease != nil && p.expiryOf(own) < theirs.expiryOf(other)):
		t.returnLease(p, own, ownLease, now)
		m.verdicts.set(other.run, other.nonce, leaseJoined)
	case otherLease != nil && (ownLease != nil || p.isReleased(own)):
		t.returnLease(theirs, other, otherLease, now)
		p.makeFinal(own, now)
	}
}

// makeFinal keeps a lease from being canceled, because another try of its acquisition now relies on it.
func (p *partition) makeFinal(id leaseID, now Instant) {
	set := p.sets.get(p.find(id.key))
	if list, l := set.leaseNamed(id.run, id.nonce); l != nil && l.granted.Pending {
		p.finalize(id.key, set, list.current(l), now)
	}
}

// knownLeases returns the leases that s has in its sets or its entries, in a fixed order.
func (s *state) knownLeases() []leaseID {
	ids := s.splits.sortedIDs()
	s.eachLease(func(key Identity, _ *leaseSet, l *Lease) {
		if id, e := s.splits.entry(leaseID{key, l.Run, l.Nonce}); e == (splitEntry{}) {
			ids = append(ids, id)
		}
	})
	return ids
}

// expiryOf returns when a lease expires, or 0 if it is in no set any more.
func (s *state) expiryOf(id leaseID) Instant {
	if list, l := s.sets.get(s.find(id.key)).leaseNamed(id.run, id.nonce); l != nil {
		return list.expiry(l)
	}
	return 0
}

// isReleased reports whether a client has released a lease that s has granted.
func (s *state) isReleased(id leaseID) bool {
	_, e := s.splits.entry(id)
	return e.dead != nil && !e.isGivenBack && s.tombstoneOf(id) != nil
}

// isGivenBack reports whether a node has ended a lease that s has granted.
func (s *state) isGivenBack(id leaseID) bool {
	_, e := s.splits.entry(id)
	return e.isGivenBack
}

// hasTwinOf reports whether s has a lease of the same acquisition as the given one, from another epoch.
func (s *leaseSet) hasTwinOf(run RunHash, nonce uint64) bool {
	_, l := s.liveOf(run)
	return l != nil && l.granted.Nonce != nonce && SameAttempt(l.granted.Nonce, nonce)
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
	p.noteGivenBack(id, now)
}

// noteGivenBack notes that a node, and not a client, has ended a lease.
func (p *partition) noteGivenBack(id leaseID, now Instant) {
	if id, e := p.splits.entry(id); e.dead != nil {
		e.isGivenBack = true
		p.recordEntry(id, e, now)
	}
}

// overruleCancels handles leases that were pending when the network split. If the other side canceled
// such a lease but a retry was granted it on this side, the client is using it, so the merge keeps it.
func (m *overlapMerge) overruleCancels(own *state) {
	for _, id := range m.theirs.splits.sortedIDs() {
		_, atSplit := own.splits.entry(id)
		if !m.theirs.isGivenBack(id) || atSplit.lease == nil || !atSplit.lease.Pending {
			continue
		}
		if l := own.grantedLease(id); l != nil && !l.Pending {
			m.verdicts.set(id.run, id.nonce, leaseNotCanceled)
		}
	}
}

// ignoresTombstone reports whether the merge must skip the other side's tombstone for a lease. That is
// the case if the other side only canceled one attempt to acquire it, and a retry holds the lease now.
// own has this partition's leases for the same key.
func (m *overlapMerge) ignoresTombstone(id leaseID, own *leaseSet) bool {
	if m.isRetaken(id) || m.verdicts.of(id.run, id.nonce) == leaseNotCanceled {
		return true
	}
	return m.theirs.isGivenBack(id) && own.hasTwinOf(id.run, id.nonce)
}

// isRetaken is for a lease that has a tombstone in the other side's changes. It reports whether a
// retry was granted that lease again afterwards.
func (m *overlapMerge) isRetaken(id leaseID) bool {
	_, l := m.theirs.sets.get(m.theirs.find(id.key)).leaseNamed(id.run, id.nonce)
	return l != nil
}

// noteRetaken must be called before a tombstone of the other state ends the lease id in own. If that
// was only a canceled try, the merge may then add the lease again.
func (m *overlapMerge) noteRetaken(own *state, id leaseID) {
	if !m.isRetaken(id) || own.tombstoneOf(id) != nil {
		return
	}
	if m.retaken == nil {
		m.retaken = make(map[leaseID]bool)
	}
	m.retaken[id] = true
}

// forgetEnd removes the tombstone of a lease that is about to be added again. The copies drop theirs
// when they get the lease.
func (p *partition) forgetEnd(id leaseID, now Instant) {
	if p.tombstoneIn(Key{ID: id.key}, id.run, id.nonce) != nil {
		p.sets.get(p.find(id.key)).supersedeTombstone(id.run, id.nonce)
	}
	if id, e := p.splits.entry(id); e.dead != nil {
		e.dead, e.isGivenBack = nil, false
		p.recordEntry(id, e, now)
	}
}
