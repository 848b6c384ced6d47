package limiter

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
	d.Allowed, d.Reason, d.RetryAfter, d.FullRetryAfter = true, ReasonNone, 0, 0
	if denied != ReasonNone {
		d.Remaining = 0
	}
	if d.Remaining == 0 {
		d.Reset, d.ResetDate = 0, 0
	}
	return denied
}

// grantsDespite reports whether a run is granted although r is a reason against it: if r is ReasonNone, or
// the tier is a shadow and the key has fewer than MaxConcurrent live leases, which bounds memory. inUse is
// the number of these.
func (t *Tier) grantsDespite(r Reason, inUse uint32) bool {
	return r == ReasonNone || t.spec.Shadow && inUse < MaxConcurrent
}
