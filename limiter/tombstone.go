package limiter

// This file keeps what is left of leases that have ended, so that neither a late renewal nor another holder's state brings
// them back: tombstones until a lease would have expired, and after a crash notes in leaseSet.ended for longer. Without these notes
// a lease that the new holder saw end would come back with each renewal for MaxTTL after a crash, beyond the tier's limit.

// maxTombstones bounds the tombstones of one key: its runs may be short and its leases long.
const maxTombstones = 1024

// rememberEnded notes in s.ended that l has ended, so that a renewal does not take it for lost in a crash. final says that l was
// released, or replaced by another lease of its run: otherwise l has only expired. The note replaces that of the same run; a
// final one with another nonce is kept too, by RunHash.former. expire drops all notes when no lease can be lost any more. The
// caller removes l from its list. Nothing is recorded for the copies.
func (s *leaseSet) rememberEnded(l Lease, final bool) {
	if old, ok := s.ended.byRun[l.Run]; ok {
		s.ended.remove(old)
		if former := old.granted; old.final && former.Nonce != l.Nonce {
			former.Run = former.Run.former(former.Nonce)
			s.rememberEnded(former, true)
		}
	}
	s.ended.add(Lease{Run: l.Run, Nonce: l.Nonce, Expiry: l.Expiry}).final = final
}

// supersede removes the lease or tombstone of l's run from the list of, which is one of s but not &s.ended. If the removed one
// has another nonce than l, supersede keeps a tombstone of it as of a former lease, so that a late renewal cannot bring that
// lease back once l has ended. If the list has nothing of that run, supersede does nothing. It does not add l, and records
// nothing for the copies.
func (s *leaseSet) supersede(of *leases, l Lease) {
	old, ok := of.byRun[l.Run]
	if !ok {
		return
	}
	former := of.current(old)
	of.remove(old)
	if former.Nonce != l.Nonce {
		former.Run = former.Run.former(former.Nonce)
		s.keepTombstone(former).read = old.read
	}
}

// keepTombstone adds a tombstone of a lease that has ended, in place of the one that s has by the same hash, and returns it.
// Beyond maxTombstones, the one that expires first is dropped. That may be the new one. keepTombstone does not remove the live
// lease, and records nothing for the copies.
func (s *leaseSet) keepTombstone(ended Lease) *lease {
	if old, ok := s.tombstones.byRun[ended.Run]; ok {
		s.tombstones.remove(old)
	}
	dead := s.tombstones.add(Lease{Run: ended.Run, Nonce: ended.Nonce, Expiry: ended.Expiry, settled: ended.settled, returned: ended.returned})
	if s.tombstones.byExpiry.n > maxTombstones {
		s.tombstones.remove(s.tombstones.byExpiry.first())
	}
	return dead
}

// leaseNamed returns the live lease that a tombstone with this run and nonce ends, and the list that it is in; both are nil
// if there is none. The tombstone may be that of a former lease: another holder may have given the run another one since.
// The lease may have expired.
func (s *leaseSet) leaseNamed(run RunHash, nonce uint64) (*leases, *lease) {
	for _, of := range [...]*leases{&s.live, &s.reservations} {
		if l := of.find(run, nonce); l != nil {
			return of, l
		}
	}
	return nil, nil
}

// addTombstone ends the lease with the Run and Nonce of ended, if s has it. In any case it keeps a tombstone until ended.Expiry.
// A lease of the same run with another nonce ends too if it expires earlier; otherwise that lease stays. It gives no units back,
// which state.endLease does, and records nothing for the copies. It returns the tombstone. The partition must be locked.
func (s *leaseSet) addTombstone(ended Lease) *lease {
	if of, l := s.leaseNamed(ended.Run, ended.Nonce); l != nil {
		of.remove(l)
	} else if of, l := s.liveOf(ended.Run); l != nil && of.expiry(l) < ended.Expiry {
		s.supersede(of, ended)
	}
	s.supersede(&s.tombstones, ended)
	return s.keepTombstone(ended)
}
