package limiter

import (
	"slices"
	"time"
)

// PendingWait is the longest wait that is returned if only pending leases deny a request: see Acquisition.Pending. Nobody says
// that a lease is kept, so it counts as pending for as long.
const PendingWait = 250 * time.Millisecond

// maxPendingRuns is how many of the latest pending leases of a key are looked at. With more of them waits are as without any.
const maxPendingRuns = 32

// notePending notes the run of a pending lease that s has got.
func (s *leaseSet) notePending(run RunHash) {
	s.pending = slices.DeleteFunc(s.pending, func(r RunHash) bool { return r == run }) // of a lease that was given back
	if len(s.pending) == maxPendingRuns {
		s.pending = append(s.pending[:0], s.pending[1:]...)
	}
	s.pending = append(s.pending, run)
}

// undecided returns the units and slots that pending leases have taken within the last PendingWait before now: their callers may
// still give them back. It looks only at the last maxPendingRuns such leases. s may be nil: both are 0 then.
func (s *leaseSet) undecided(now Instant) (units, slots uint32) {
	if s == nil {
		return 0, 0
	}
	for _, run := range s.pending {
		_, l := s.liveOf(run)
		if l == nil || !l.granted.Pending || l.granted.Acquired.Add(PendingWait) <= now {
			continue
		}
		if units += l.granted.Taken.Units; !l.granted.NoSlot {
			slots++
		}
	}
	return units, slots
}

// shortenWait makes RetryAfter and Reset of the denial d no longer than PendingWait if cost would pass without the units that
// pending leases have taken within the last PendingWait. Otherwise, or if s is nil, d stays. ev must have measured the key of s.
// The partition must be locked.
func (s *leaseSet) shortenWait(ev *evaluation, cost Cost, d *Decision) {
	units, _ := s.undecided(ev.now)
	if units == 0 {
		return
	}
	for i := range ev.tier.n {
		if used := ev.usage[i].used; uint64(used-min(used, units))+uint64(max(cost, 1)) > uint64(ev.tier.windows[i].limit) {
			return
		}
	}
	d.RetryAfter = min(d.RetryAfter, PendingWait)
	ev.setReset(d, min(d.Reset, PendingWait))
}
