package limiter

import (
	"iter"
	"time"
)

// leases are the leases of one key that either all have a slot, or all have none. A run has at most
// one. Some may have expired. The methods that only read accept a nil receiver, which has no leases.
type leases struct {
	byExpiry  expiryList
	byRun     map[RunHash]*lease // the same leases; nil while there are few
	peak      int32              // the most entries that byRun has had, as a map never shrinks
	uncounted int32              // how many have Lease.uncounted
	byAge     *unitTree          // the sum of Lease.estimatedUnits, by the time of the acquisition
	units     uint64             // the sum of Lease.returnable
}

// fewLeases is how many leases are searched without a map, which would take more memory than they do.
const fewLeases = 8

// A lease is an element of leases. What was granted never changes, as Captures refer to it. A renewal changes
// the expiry, which is in the expiryList.
type lease struct {
	granted Lease   // Expiry is that of the grant: use leases.expiry
	key     Instant // see expiring
}

func newLease(granted Lease) *lease {
	granted.read = false
	return &lease{granted: granted}
}

// noLeases is the expiryList of a nil *leases. It must stay empty.
var noLeases expiryList

func (s *leases) ordered() *expiryList {
	if s == nil {
		return &noLeases
	}
	return &s.byExpiry
}

func (s *leases) len() int { return int(s.ordered().n) }

// liveAt yields the leases that expire after now, the first to expire first.
func (s *leases) liveAt(now Instant) iter.Seq[*lease] { return s.ordered().live(now) }

// countLive returns how many of the leases are live at now.
func (s *leases) countLive(now Instant) uint32 { return uint32(s.ordered().countLive(now)) }

// returnable returns how many units the leases may give back.
func (s *leases) returnable() uint64 {
	if s == nil {
		return 0
	}
	return s.units
}

// freesIn returns how long after now the next live lease expires, in whole milliseconds, rounded up; 0 if none is
// live. It may end earlier by a release.
func (s *leases) freesIn(now Instant) time.Duration {
	next := s.ordered().next(now)
	if next == nil {
		return 0
	}
	return roundUp(s.expiry(next).Sub(now))
}

// get returns the lease that is kept by this hash, or nil.
func (s *leases) get(run RunHash) *lease {
	switch {
	case s.len() == 0:
		return nil
	case s.byRun != nil:
		return s.byRun[run]
	}
	for _, block := range s.byExpiry.blocks {
		for _, e := range block {
			if e.lease.granted.Run == run {
				return e.lease
			}
		}
	}
	return nil
}

// add adds a lease, which expires at granted.Expiry, and returns it. Its run must have none here.
func (s *leases) add(granted Lease) *lease {
	granted.amount = granted.kind() // so that it stays the same until the lease is removed
	l := newLease(granted)
	s.byAge = s.byAge.add(granted.Acquired, int64(granted.estimatedUnits()))
	s.units += uint64(granted.returnable())
	if granted.uncounted {
		s.uncounted++
	}
	s.byExpiry.add(l, granted.Expiry)
	switch {
	case s.byRun != nil:
		s.byRun[granted.Run] = l
	case s.len() > fewLeases:
		s.byRun = make(map[RunHash]*lease)
		for other := range s.liveAt(beforeAll) {
			s.byRun[other.granted.Run] = other
		}
	}
	s.peak = max(s.peak, int32(len(s.byRun)))
	return l
}

// remove removes l, which must be here. It leaves no tombstone.
func (s *leases) remove(l *lease) {
	s.byAge = s.byAge.add(l.granted.Acquired, -int64(l.granted.estimatedUnits()))
	s.units -= uint64(l.granted.returnable())
	if l.granted.uncounted {
		s.uncounted--
	}
	s.byExpiry.remove(l)
	if delete(s.byRun, l.granted.Run); s.len() <= fewLeases/2 {
		s.byRun, s.peak = nil, 0
	}
}

// replaceGranted replaces l, which must be here, by a lease of the same run, perhaps with other names, and returns that. The
// expiry stays, whatever granted.Expiry says, and Acquired, Taken, uncounted and amount must be the same. l is not here afterwards. The caller records the change
// for the copies.
func (s *leases) replaceGranted(l *lease, granted Lease) *lease {
	next := newLease(granted)
	if s.byRun != nil {
		s.byRun[granted.Run] = next
	}
	s.byExpiry.replace(l, next)
	return next
}

// expiry returns when l expires.
func (s *leases) expiry(l *lease) Instant { return s.byExpiry.expiry(l) }

// current returns a copy of what was granted, with the present expiry.
func (s *leases) current(l *lease) Lease {
	c := l.granted
	c.Expiry = s.expiry(l)
	return c
}

// tombstoneOf returns the tombstone that l leaves if it ends now.
func (s *leases) tombstoneOf(l *lease) tombstone {
	return tombstone{run: l.granted.Run, nonce: l.granted.Nonce, expiry: s.expiry(l)}
}

// extend lets l, which must be here, expire no earlier than at the given instant. It returns the lease, which may be another one
// than l: l is not here then. changed says that the caller must record it for the copies: if the lease expires later than before,
// or this is its first renewal since it came with a whole state.
func (s *leases) extend(l *lease, expiry Instant) (renewed *lease, changed bool) {
	if l.granted.read {
		l, changed = s.replaceGranted(l, l.granted), true
	}
	if expiry > s.expiry(l) {
		s.byExpiry.move(l, expiry)
		changed = true
	}
	return l, changed
}
