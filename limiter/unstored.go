package limiter

import "time"

// A dry run denies nobody, so a run of a shadow tier is granted even if there is no room for its lease.
// Such an unstored run counts nothing. Its caller can't tell, and renews and releases it as usual.
//
// The key's leaseSet notes until when the key may have unstored runs. Until then, a renewal or release
// of a lease that the table doesn't know succeeds. The note is not copied, and there may be no room
// even for the note. A renewal therefore also succeeds while a new lease of its tier wouldn't be stored.

// checkShadowMemory makes r, a run of a shadow tier that needs a new lease, unstored if the memory has no
// room for that. Unless it would have been denied, it is missing from the key's counts, and says so.
func (r *acquiredKey) checkShadowMemory(t *Table) {
	r.unstored = !t.hasShadowMemory(r.partition.sets.get(r.ev.h.record), r.ev.now)
	if g := &r.answer.Grant; r.unstored && g.Reason == ReasonNone {
		g.Exactness = Degraded
		if r.Cost != nil {
			g.Decision.Exactness = Degraded
		}
	}
}

// makeUnstored grants r without a lease, and notes that if there is room. It displaces no key in kept,
// and sets is how many further leaseSets the whole call may need.
func (r *acquiredKey) makeUnstored(t *Table, sets int, kept []Identity) {
	r.unstored = true
	r.findAgain()
	r.noted = r.partition.sets.get(r.ev.h.record) != nil || t.hasNoteMemory() && r.partition.sets.room() >= sets && r.insert(t, kept)
}

// hasNoteMemory reports whether a leaseSet may be made only for the note. Notes get an eighth of the
// memory in addition to the half that stored leases of shadow tiers can fill.
func (t *Table) hasNoteMemory() bool {
	limit := t.MaxLeaseMemory()
	return limit <= 0 || t.LeaseMemory() < limit/2+limit/8
}

// grantUnstored completes the answer of an unstored run.
func (r *acquiredKey) grantUnstored() {
	g := &r.answer.Grant
	if r.noted {
		r.partition.sets.getOrCreate(r.ev.h.record).noteUnstored(r.ev.now.Add(r.TTL))
	}
	g.Granted, g.Nonce, g.ExpiresIn = true, r.partition.epoch.stamp(r.Nonce), r.TTL
	if !r.NoSlot {
		g.InUse = min(g.InUse+1, MaxConcurrent)
	}
	if r.Cost != nil {
		r.Tier.Shade(&g.Decision)
	}
}

func (s *leaseSet) noteUnstored(until Instant) {
	s.unstoredUntil = max(s.unstoredUntil, until)
	s.tidy()
}

// mayBeUnstored reports whether ref, for which findLease has found no lease, may be that of an unstored
// run. s may be nil.
func (s *leaseSet) mayBeUnstored(ref LeaseRef, now Instant) bool {
	return s != nil && now < s.unstoredUntil && !s.provesEnded(ref)
}

// renewUnstored reports whether the renewal of ref succeeds as that of an unstored run. set is what
// findLease has returned without a lease, and tier is that of the renewal. Both may be nil.
func (t *Table) renewUnstored(set *leaseSet, ref LeaseRef, ttl time.Duration, tier *Tier, now Instant) bool {
	lacksRoom := tier != nil && tier.Shadow() && (!t.hasShadowMemory(set, now) || t.isFull())
	if !set.mayBeUnstored(ref, now) && (!lacksRoom || set.provesEnded(ref)) {
		return false
	}
	if set != nil {
		set.noteUnstored(now.Add(ttl))
	}
	return true
}
