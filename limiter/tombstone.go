package limiter

import "slices"

// This file keeps what is left of leases that have ended, so that neither a late retry or renewal nor another holder's state brings
// them back: tombstones until a lease would have expired, and after a crash notes in leaseSet.ended for longer. Without these notes
// a lease that the new holder saw end would come back with each renewal for MaxTTL after a crash, beyond the tier's limit.

// A tombstone stands for a lease that was released, or replaced by another one of its run. A busy node
// has millions, so it must not have pointers, which the garbage collector would scan.
type tombstone struct {
	run      RunHash // of a run's latest lease; an earlier one has RunHash.former
	nonce    uint64
	expiry   Instant // when the lease would have expired
	returned uint32  // how many units the release gives back, or all that the lease has if those are fewer
	bits     tombstoneBits
}

// tombstone returns the tombstone that l leaves if it ends without a settlement.
func (l *Lease) tombstone() tombstone { return tombstone{run: l.Run, nonce: l.Nonce, expiry: l.Expiry} }

// returnsAll reports whether t gives back as many units as any lease can have. The settlement of an adopted
// lease does, because it counts the whole cost. That matters if the lost lease turns up again.
func (t *tombstone) returnsAll() bool { return t.returned == maxReturnable }

// maxTombstones limits the tombstones of one key: its runs may be short and its leases long.
const maxTombstones = 1024

// tombstones are those of one key. A search reads all of them, which takes under a microsecond and
// needs no index. Pointers to them are valid until the next change.
type tombstones struct {
	all      []tombstone // in the order in which they were added; each run is there once
	earliest Instant     // none expires before this instant
}

func (t *tombstones) index(run RunHash) int {
	for i := range t.all {
		if t.all[i].run == run {
			return i
		}
	}
	return -1
}

// get returns the tombstone that is kept by this hash, or nil. It may have expired.
func (t *tombstones) get(run RunHash) *tombstone {
	if i := t.index(run); i >= 0 {
		return &t.all[i]
	}
	return nil
}

// find returns the tombstone that has this nonce and is kept by run or by run.former(nonce), or nil.
func (t *tombstones) find(run RunHash, nonce uint64) *tombstone {
	former := run.former(nonce)
	for i := range t.all {
		if dead := &t.all[i]; dead.nonce == nonce && (dead.run == run || dead.run == former) {
			return dead
		}
	}
	return nil
}

// take removes and returns the tombstone that is kept by this hash.
func (t *tombstones) take(run RunHash) (dead tombstone, ok bool) {
	i := t.index(run)
	if i < 0 {
		return dead, false
	}
	dead = t.all[i]
	t.all = slices.Delete(t.all, i, i+1)
	return dead, true
}

// add adds dead, whose run must have no tombstone. At maxTombstones it drops the oldest. Dropping the
// first to expire would let an organization's keys with long leases crowd out those with short ones.
func (t *tombstones) add(dead tombstone) {
	switch n := len(t.all); n {
	case maxTombstones:
		t.all = slices.Delete(t.all, 0, 1)
	case cap(t.all):
		t.shrinkOrGrow()
	}
	if len(t.all) == 0 || dead.expiry < t.earliest {
		t.earliest = dead.expiry
	}
	t.all = append(t.all, dead)
}

// shrinkOrGrow leaves room for a quarter more tombstones. append would double the memory.
func (t *tombstones) shrinkOrGrow() {
	n := len(t.all)
	t.all = append(make([]tombstone, 0, min(n+n/4+1, maxTombstones)), t.all...)
}

// expire removes the tombstones that have expired at now, and passes each to onExpiry first.
func (t *tombstones) expire(now Instant, onExpiry func(*tombstone)) {
	if now < t.earliest || t.all == nil {
		return
	}
	kept, earliest := t.all[:0], Instant(maxInstant)
	for i := range t.all {
		if dead := &t.all[i]; dead.expiry <= now {
			onExpiry(dead)
		} else {
			kept, earliest = append(kept, *dead), min(earliest, dead.expiry)
		}
	}
	switch t.all, t.earliest = kept, earliest; {
	case len(kept) == 0:
		t.all = nil
	case len(kept) < cap(kept)/2:
		t.shrinkOrGrow()
	}
}

// extendAll lets all tombstones expire later by the given time.
func (t *tombstones) extendAll(by Instant) {
	for i := range t.all {
		t.all[i].expiry = expiryOf(t.all[i].expiry, by)
	}
}

// countLive returns how many tombstones expire after now.
func (t *tombstones) countLive(now Instant) (n int) {
	for i := range t.all {
		if t.all[i].expiry > now {
			n++
		}
	}
	return n
}

// addTombstone keeps dead, and ends the lease with its run and nonce if s has that. A lease of the same
// run with another nonce ends too if it expires earlier. It gives no units back, which state.endLease
// does, and records nothing for the copies.
func (s *leaseSet) addTombstone(dead tombstone) {
	if list, l := s.leaseNamed(dead.run, dead.nonce); l != nil {
		list.remove(l)
	} else if list, l := s.liveOf(dead.run); l != nil && list.expiry(l) < dead.expiry {
		s.supersedeLease(list, l, dead.nonce)
	}
	s.supersedeTombstone(dead.run, dead.nonce)
	s.tombstones.add(dead)
	s.tidy()
}

// supersedeLease removes old from its list, to make way for the lease or tombstone with this nonce.
func (s *leaseSet) supersedeLease(list *leases, old *lease, nonce uint64) {
	dead := list.tombstoneOf(old)
	dead.setRead(old.granted.read)
	list.remove(old)
	s.keepAsFormer(dead, nonce)
}

// supersedeTombstone is supersedeLease for the tombstone of run, if there is one.
func (s *leaseSet) supersedeTombstone(run RunHash, nonce uint64) {
	if old, ok := s.tombstones.take(run); ok {
		s.keepAsFormer(old, nonce)
	}
}

// keepAsFormer keeps old, unless its successor has the same nonce. Otherwise a late renewal could bring
// the old lease back once its successor has ended.
func (s *leaseSet) keepAsFormer(old tombstone, successor uint64) {
	if old.nonce != successor {
		old.run = old.run.former(old.nonce)
		s.tombstones.take(old.run)
		s.tombstones.add(old)
	}
}

// leaseNamed returns the live lease that a tombstone with this run and nonce ends, and the list that it is in; both are nil
// if there is none. The tombstone may be that of a former lease: another holder may have given the run another one since.
// The lease may have expired, and s may be nil.
func (s *leaseSet) leaseNamed(run RunHash, nonce uint64) (*leases, *lease) {
	if s == nil {
		return nil, nil
	}
	for _, hash := range run.andFormer(nonce) {
		if list, l := s.liveOf(hash); l != nil && l.granted.Nonce == nonce {
			return list, l
		}
	}
	return nil, nil
}

// An endedLease is a note in leaseSet.ended.
type endedLease struct {
	nonce  uint64
	expiry Instant
	final  bool // it was released, or replaced by another lease of its run. Otherwise it has only expired
}

// rememberEnded notes that a lease of run has ended, so that a renewal does not take it for lost in a crash. The note replaces
// that of the same run, but a final one with another nonce is kept too, by RunHash.former. expire drops all notes when no lease
// can be lost any more. Nothing is recorded for the copies.
func (s *leaseSet) rememberEnded(run RunHash, note endedLease) {
	if old, ok := s.ended[run]; ok && old.final && old.nonce != note.nonce {
		delete(s.ended, run)
		s.rememberEnded(run.former(old.nonce), old)
	}
	if s.ended == nil {
		s.ended = make(map[RunHash]endedLease)
	}
	s.ended[run] = note
}

// findEnded returns the note about a lease, and the hash by which it is kept.
func (s *leaseSet) findEnded(run RunHash, nonce uint64) (hash RunHash, note endedLease, ok bool) {
	for _, hash := range run.andFormer(nonce) {
		if note, ok := s.ended[hash]; ok && note.nonce == nonce {
			return hash, note, true
		}
	}
	return hash, note, false
}
