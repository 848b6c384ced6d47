package limiter

import (
	"slices"
	"time"
)

// A call over keys on several nodes takes a pending lease from each, and gives the leases back if one
// node denies: see Acquisition.Pending. A denial that only such leases cause is provisional. It isn't
// cached, the node that received the call asks again, and callers must not punish it with a lockout.
//
//	lease      event                                  next state  its units
//	none       granted, and another node may deny     undecided   make denials provisional
//	undecided  Keep, or another try joins the lease   kept        count like any others
//	undecided  given back                             none        are gone
//	undecided  maxUndecided passes, as Keep was lost  kept        count like any others
//
// A key that uses its whole rate may have undecided leases at all times. Its denials must not stay
// provisional forever, or it would never be locked out: see hasExceeded.

// PendingWait is the longest wait of a provisional denial.
const PendingWait = 250 * time.Millisecond

// maxUndecided is how long a pending lease is undecided without a call of [Table.Keep]. A check can't be
// given back any later.
const maxUndecided = MinTTL

// maxPendingRuns limits the undecided leases of a key. Beyond it, the oldest count as kept.
const maxPendingRuns = 1024

// pendingRuns are the pending leases of a key.
type pendingRuns struct {
	runs []pendingRun // the oldest first
	// blockedAt is when undecided leases caused a denial. It is set to 0 if one of them isn't kept.
	blockedAt Instant
}

// A pendingRun is a pending lease that hasn't been kept, although it may have been given back.
type pendingRun struct {
	run RunHash
	// Lease.Acquired can't stand for this time, because some kinds of windows backdate it.
	granted Instant
}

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

// forgetPending undoes notePending, and reports whether the run was noted. s may be nil.
func (s *leaseSet) forgetPending(run RunHash) (found bool) {
	if s == nil || s.pending == nil {
		return false
	}
	i := slices.IndexFunc(s.pending.runs, func(p pendingRun) bool { return p.run == run })
	if i >= 0 {
		s.pending.runs = slices.Delete(s.pending.runs, i, i+1)
	}
	return i >= 0
}

// notePending notes the run of a pending lease that s has got.
func (s *leaseSet) notePending(run RunHash, now Instant) {
	if s.pending == nil {
		s.pending = new(pendingRuns)
	}
	p := s.pending
	if s.forgetPending(run) { // its earlier lease was given back
		p.blockedAt = 0
	}
	for len(p.runs) > 0 && (len(p.runs) == maxPendingRuns || s.undecidedLease(p.runs[0], now) == nil) {
		p.runs, p.blockedAt = p.runs[1:], 0
	}
	p.runs = append(p.runs, pendingRun{run, now})
}

// undecidedLease returns the lease of p if its caller may still give it back, and otherwise nil.
func (s *leaseSet) undecidedLease(p pendingRun, now Instant) *Lease {
	if _, l := s.liveOf(p.run); l != nil && l.granted.Pending && now < p.granted.Add(maxUndecided) {
		return &l.granted
	}
	return nil
}

// undecided returns the units and slots of the undecided leases, and forgets the other pending runs.
// s may be nil.
func (s *leaseSet) undecided(now Instant) (units uint64, slots uint32) {
	if s == nil || s.pending == nil {
		return 0, 0
	}
	s.pending.runs = slices.DeleteFunc(s.pending.runs, func(p pendingRun) bool {
		l := s.undecidedLease(p, now)
		if l == nil {
			s.pending.blockedAt = 0
			return true
		}
		if units += uint64(l.Taken.Units); !l.NoSlot {
			slots++
		}
		return false
	})
	return units, slots
}

// markProvisional makes d, a denial with a wait, provisional if cost would pass without the undecided
// leases. ev must have measured the key of s, which may be nil.
func (s *leaseSet) markProvisional(ev *evaluation, cost Cost, d *Decision) {
	units, _ := s.undecided(ev.now)
	if units == 0 || d.IsProvisional() {
		return
	}
	for i := range ev.tier.n {
		if uint64(ev.usage[i].used)+uint64(max(cost, 1)) > uint64(ev.tier.windows[i].limit)+units {
			return
		}
	}
	if d.RetryAfter <= PendingWait && s.pending.hasExceeded(ev.now) {
		return
	}
	d.FullRetryAfter = d.RetryAfter
	if d.RetryAfter > PendingWait {
		d.RetryAfter = PendingWait
		ev.setReset(d, min(d.Reset, PendingWait))
	}
}

// hasExceeded is called for a denial that undecided leases cause. It reports whether they caused one
// within the last PendingWait too, and all leases of that time were kept. The key has then exceeded its
// limit, whatever becomes of the newer leases.
func (p *pendingRuns) hasExceeded(now Instant) bool {
	if p.blockedAt == 0 || p.blockedAt.Add(PendingWait) <= now {
		p.blockedAt = now
	}
	return p.runs[0].granted > p.blockedAt
}
