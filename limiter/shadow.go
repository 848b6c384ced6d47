package limiter

// A shadow tier must count what it would count if it were enforced. Otherwise one request over the
// limit would make later ones look as if they were over it too. So if a shadow tier would have denied
// a call, no shadow tier in that call counts anything of it. Enforced tiers do, as the request is served.
//
// Such a run still gets a lease, so that it is renewed, joined and released like any other. The lease
// is marked as uncounted: it fills none of the shadow tier's slots, and its settlement is ignored.
// The mark is only in the holder's memory. If the partition moves, the run counts from then on.
//
// If there is no room for the lease, the run is granted without one: see unstored.go.

// Shadow reports whether the tier only observes. Its limits are decided and counted as usual, but Shade turns
// each denial into an approval.
func (t *Tier) Shadow() bool { return t.spec.Shadow }

// Shade turns a decision of a shadow tier into what the caller gets: the request is allowed, and after a denial
// Remaining is 0. It changes d in place and returns why the request would have been denied, or ReasonNone. It leaves
// a decision of any other tier as it is, and returns ReasonNone then, even for a denial. Do not pass a d that is
// Undecided: Shade would allow that too.
//
// A denied request was not counted, so the history of a key never exceeds the limits. With Remaining 0, Reset is 0
// too: nobody has to wait.
func (t *Tier) Shade(d *Decision) (denied Reason) {
	if !t.spec.Shadow {
		return ReasonNone
	}
	denied = d.Reason
	d.Allowed, d.Reason = true, ReasonNone
	d.RetryAfter, d.FullRetryAfter, d.EarlyRetryAfter = 0, 0, 0
	if denied != ReasonNone {
		d.Remaining = 0
	}
	if d.Remaining == 0 {
		d.SetReset(0)
	}
	return denied
}

// counts reports whether a granted run takes its units and its slot. wouldDeny is the Reason of its Grant.
func (a *Acquisition) counts(wouldDeny Reason) bool {
	return wouldDeny == ReasonNone && !(a.Uncounted && a.Tier.Shadow())
}

// uncountedSlots returns how many of the leases in inUse are uncounted. s may be nil.
func (s *leaseSet) uncountedSlots(now Instant) uint32 {
	if s == nil || s.live == nil || s.live.uncounted == 0 {
		return 0
	}
	n := s.live.uncounted
	for l := range s.live.liveAt(beforeAll) {
		if s.live.expiry(l) > now {
			break
		}
		if l.granted.uncounted { // expired, but not yet forgotten
			n--
		}
	}
	return uint32(n)
}
