package limiter

import (
	"iter"
	"sync/atomic"
)

// A leaseSet holds the leases of one key, and what is left of those that have ended. There is no counter
// of slots in use, which could drift: the live leases are counted. The lock of the key's partition guards it.
//
// Most keys have only tombstones most of the time, so everything else is allocated when it is needed.
type leaseSet struct {
	live         *leases // those with a slot
	reservations *leases // those without a slot. No hash is in both: see leasehash.go
	tombstones   tombstones
	// ended has, after a crash, leases of earlier epochs that this partition saw end, by the same hashes. It would
	// take others of these epochs for lost, and adopt them. A former holder may have renewed them before it learned that
	// it was replaced: see acceptsLease.
	ended map[RunHash]endedLease
	// resetAt is not before any acquisition whose units were forgotten when the key's history was reset.
	resetAt Instant
	pending *pendingRuns // nil until the key gets a pending lease: see pending.go
	// unstoredUntil is when the last of the key's unstored runs expires, or 0: see unstored.go.
	unstoredUntil Instant

	memory  *atomic.Int64 // that of its leaseSets
	counted uint32        // how much of that is this set's: see tidy
	keyHash uint32        // the upper half of Identity.lo, by which keyOf finds the key's record
}

// lists returns the set's lists of leases. Each may be nil.
func (s *leaseSet) lists() [2]*leases { return [...]*leases{s.live, s.reservations} }

// liveAt yields what was granted to the leases that expire after now, with or without a slot. s may be nil.
func (s *leaseSet) liveAt(now Instant) iter.Seq[*Lease] {
	return func(yield func(*Lease) bool) {
		if s == nil {
			return
		}
		for _, list := range s.lists() {
			for l := range list.liveAt(now) {
				if !yield(&l.granted) {
					return
				}
			}
		}
	}
}

// expireBatch limits how many leases one call forgets, as many may expire at the same instant. Later
// calls forget the rest, which counts for nothing meanwhile.
const expireBatch = 32

// expire forgets the tombstones and up to expireBatch leases that have expired at now, and returns the
// number of those leases. If a renewal could take a forgotten lease for lost in a crash, expire notes
// its end in s.ended. A set that becomes empty stays with its key: only leaseSets.expire removes it.
func (s *leaseSet) expire(now Instant, lost lostLeases) (forgotten int) {
	if now >= lost.until {
		s.ended = nil
	}
	if now >= s.unstoredUntil {
		s.unstoredUntil = 0
	}
	for _, list := range s.lists() {
		for l := list.ordered().first(); l != nil && list.expiry(l) <= now && forgotten < expireBatch; l = list.byExpiry.first() {
			s.forget(list, l, now, lost)
			forgotten++
		}
	}
	s.tombstones.expire(now, func(dead *tombstone) {
		if lost.mayInclude(dead.nonce, now) {
			s.rememberEnded(dead.run, endedLease{dead.nonce, dead.expiry, true})
		}
	})
	s.tidy()
	return forgotten
}

// expireRun is expire, but afterwards whatever s has of this run is live. run is a result of leaseHash.
func (s *leaseSet) expireRun(run RunHash, now Instant, lost lostLeases) {
	if list, l := s.liveOf(run); l != nil && list.expiry(l) <= now {
		s.forget(list, l, now, lost)
	}
	s.expire(now, lost)
}

// forget removes l, which has expired at now, from its list.
func (s *leaseSet) forget(list *leases, l *lease, now Instant, lost lostLeases) {
	if lost.mayInclude(l.granted.Nonce, now) {
		s.rememberEnded(l.granted.Run, endedLease{nonce: l.granted.Nonce, expiry: list.expiry(l)})
	}
	if lost.split != nil {
		lost.split.keepLapsed(s, &l.granted)
	}
	list.remove(l)
}

// isEmpty reports whether s holds nothing at all, not even what has expired: then leaseSets.expire drops it.
func (s *leaseSet) isEmpty() bool { return s.len() == 0 && len(s.ended) == 0 && s.unstoredUntil == 0 }

// len returns the number of leases and tombstones.
func (s *leaseSet) len() int { return s.live.len() + s.reservations.len() + len(s.tombstones.all) }

// liveOf returns the lease or reservation of run, a result of leaseHash, and its list; both are nil if
// there is none. The lease may have expired, so call expireRun first.
func (s *leaseSet) liveOf(run RunHash) (*leases, *lease) {
	for _, list := range s.lists() {
		if l := list.get(run); l != nil {
			return list, l
		}
	}
	return nil, nil
}

// add adds a lease and returns it. s must have no lease of the run, not even one that has expired: call
// expireRun before. It records nothing for the copies: partition.addLease does both.
func (s *leaseSet) add(l Lease) *lease {
	s.supersedeTombstone(l.Run, l.Nonce)
	list := &s.live
	if l.NoSlot {
		list = &s.reservations
	}
	if *list == nil {
		*list = new(leases)
	}
	added := (*list).add(l)
	s.tidy()
	return added
}

// replaceRun adds l, and removes the lease or the tombstone that s has of its run, even if that expires later than l. Of one with
// another nonce it keeps a tombstone. In a merge, ask acceptsLease first. If s has the same lease with units to return, it keeps
// their number and instant: l may only be a renewal, and an instant of another node is less exact each time. replaceRun records
// nothing for the copies. It returns what it has added.
func (s *leaseSet) replaceRun(l Lease) *lease {
	if list, old := s.liveOf(l.Run); old != nil {
		if old.granted.Nonce == l.Nonce && old.granted.returnable() > 0 {
			l.Acquired, l.Taken, l.amount = old.granted.Acquired, old.granted.Taken, old.granted.amount
		}
		s.supersedeLease(list, old, l.Nonce)
	}
	return s.add(l)
}

// extendAll lets all leases and tombstones of s expire later by the given time.
func (s *leaseSet) extendAll(by Instant) {
	for _, list := range s.lists() {
		if list != nil {
			list.byExpiry.extendAll(by)
		}
	}
	s.tombstones.extendAll(by)
	if s.unstoredUntil != 0 {
		s.unstoredUntil = expiryOf(s.unstoredUntil, by)
	}
}

// inUse returns how many slots are taken at now. Expired leases do not count, whether they are forgotten yet or
// not.
func (s *leaseSet) inUse(now Instant) uint32 { return s.live.countLive(now) }

// leaseSets are the sets of leases of a partition's keys. A record has the number of its key's set. The partition's lock guards them.
type leaseSets struct {
	sets   []*leaseSet   // by number; nil: the number is free
	free   []uint32      // the free numbers
	memory *atomic.Int64 // Table.leaseMemory, once the state is a partition's
}

// get returns the set of r's key, or nil if there is none. r may be nil.
func (s *leaseSets) get(r *record) *leaseSet {
	if r == nil || r.leaseSet() == 0 {
		return nil
	}
	return s.sets[r.leaseSet()-1]
}

// isFull reports whether there can be no further set.
func (s *leaseSets) isFull() bool { return s.room() == 0 }

// room returns how many further sets there can be.
func (s *leaseSets) room() int { return len(s.free) + maxLeaseSets - len(s.sets) }

// getOrCreate returns the set of r's key. If there is none it makes an empty one and notes its number in r: isFull must be false
// then. r must not be nil.
func (s *leaseSets) getOrCreate(r *record) *leaseSet {
	if set := s.get(r); set != nil {
		return set
	}
	set := &leaseSet{memory: s.memory, keyHash: uint32(r.id.lo >> 32)}
	if n := len(s.free); n > 0 {
		r.setLeaseSet(s.free[n-1] + 1)
		s.free = s.free[:n-1]
		s.sets[r.leaseSet()-1] = set
		return set
	}
	s.sets = append(s.sets, set)
	r.setLeaseSet(uint32(len(s.sets)))
	return set
}

// expire calls leaseSet.expire for r's key. A result below expireBatch means that no more leases have
// expired. If the set is empty then, expire removes it from r, and pointers to the set are invalid.
// r stays, even if it is empty.
func (s *leaseSets) expire(r *record, now Instant, lost lostLeases) (forgotten int) {
	set := s.get(r)
	if set == nil {
		return 0
	}
	forgotten = set.expire(now, lost)
	if !set.isEmpty() {
		return forgotten
	}
	s.memory.Add(-int64(set.counted))
	s.sets[r.leaseSet()-1] = nil
	s.free = append(s.free, r.leaseSet()-1)
	r.setLeaseSet(0)
	if len(s.free) == len(s.sets) {
		s.sets, s.free = nil, nil
	}
	return forgotten
}

// keyOf returns the key that a set of s belongs to. It reads only a few records, of which there may be millions.
func (s *state) keyOf(set *leaseSet) Identity {
	for i := s.records.homeOf(Identity{lo: uint64(set.keyHash) << 32}); i < s.records.slots(); i++ {
		if r := s.records.at(i); r.occupied() && s.sets.get(r) == set {
			return r.id
		}
	}
	return Identity{}
}

// release removes all sets. Whoever still has one may read it, but not change it.
func (s *leaseSets) release() {
	var bytes int64
	for _, set := range s.sets {
		if set != nil {
			bytes += int64(set.counted)
		}
	}
	s.memory.Add(-bytes)
	s.sets, s.free = nil, nil
}
