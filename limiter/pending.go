package limiter

import (
	"slices"
	"time"
)

// PendingWait is the longest wait that is returned if only pending leases deny a request: see Acquisition.Pending. A lease counts
// as pending for as long, unless [Table.Keep] is called for it.
const PendingWait = 250 * time.Millisecond

// maxPendingRuns is how many of the latest pending leases of a key are looked at. With more of them waits are as without any.
const maxPendingRuns = 32

// A KeptLease names a pending lease, or the reservations of a pending check.
type KeptLease struct {
	Key    Key
	Run    RunHash
	NoSlot bool
	Meters []string
}

// Keep notes that a pending lease won't be given back, so that it shortens no more waits. It changes
// no counts, and so needs no permit.
func (t *Table) Keep(l KeptLease) {
	p := &t.partitions[l.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	run := leaseHash(l.Run, l.NoSlot)
	p.sets.get(p.find(l.Key.ID)).forgetPending(run)
	for _, name := range l.Meters {
		p.sets.get(p.find(l.Key.Meter(name).ID)).forgetPending(run)
	}
}

// forgetPending undoes notePending. s may be nil.
func (s *leaseSet) forgetPending(run RunHash) {
	if s != nil {
		s.pending = slices.DeleteFunc(s.pending, func(r RunHash) bool { return r == run })
	}
}

// notePending notes the run of a pending lease that s has got.
func (s *leaseSet) notePending(run RunHash) {
	s.forgetPending(run) // of a lease that was given back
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
	if units == 0 || d.RetryAfter <= PendingWait {
		return
	}
	for i := range ev.tier.n {
		if used := ev.usage[i].used; uint64(used-min(used, units))+uint64(max(cost, 1)) > uint64(ev.tier.windows[i].limit) {
			return
		}
	}
	d.RetryAfter, d.FullRetryAfter = PendingWait, d.RetryAfter
	ev.setReset(d, min(d.Reset, PendingWait))
}
