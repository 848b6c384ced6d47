package decide

import (
	"github.com/overten/sluice/internal/lookedup"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// This file implements key_lookup.on_failure: default_tier.
//
// A key is unverified while the application has said nothing about it. Its plan is unknown, so the
// default tier must never be applied to the key's own count: that would start a month on the wrong
// day, drop the history of longer windows, and compare paid usage with the free quota. An unverified
// key therefore has a second count, the fallback count, and only the default tier is applied to that.
//
//	key         call                          result
//	unverified  request that fits the tier    allowed, and counted in the fallback count
//	unverified  request that fits in a minute denied by the default tier, unless a quota is the cause
//	unverified  any other request             LOOKUP_PENDING, as with on_failure: deny
//	unverified  peek                          LOOKUP_PENDING
//	verified    request or peek               decided by the key's own count
//	either      renewal or release            the lease ID says which count has the lease
//	either      acquisition of a running run  see fallbackruns.go
//
// The default tier's quotas and long waits would be false for a paying customer, and clients would cache them.
// LOOKUP_PENDING is true, asks for a retry in a second, and is cached by nobody.

// prepareFallback gives a resolved item its fallbackKey if it may need one, and lets it fall back if
// its key is unverified. The policy must have on_failure: default_tier.
func (c *Call) prepareFallback(it *resolved, item *Item) {
	switch {
	case !it.lookedUp || it.isOrganization || c.isLookedUpByCaller(item):
		return
	case it.lease != nil && c.mayHaveFallbackLease(it):
		it.seeksFallbackLease, c.lookups.seeksLeases = true, true
	case !it.unanswered && it.pending == nil:
		return
	}
	it.fallbackKey = new(c.service.Hasher.Key(lookedup.UnverifiedKey(item.countedKey())))
	c.fallBackIfUnverified(it)
}

// fallBackIfUnverified lets an item use the fallback count if its key is unverified. A search for a
// lost lease stays denied for now, because that lease may be in the key's own count.
func (c *Call) fallBackIfUnverified(it *resolved) {
	if it.unanswered && it.fallbackKey != nil && !c.isPeek(it) && !it.seeksLostLease() {
		c.useFallback(it)
	}
}

// useFallback makes an item count in its key's fallback count, whatever is known about the key.
func (c *Call) useFallback(it *resolved) {
	it.key, it.tier, it.refused = *it.fallbackKey, c.rules.policy.DefaultTier(), limiter.ReasonNone
	it.inFallback, it.seeksFallbackLease = true, false
	it.subject, it.organizationOnly, it.skipsOrganization = contract.NoSubject, false, false
	it.explainIfNeeded()
	if it.lease != nil {
		it.lease.Run = c.service.Hasher.Run(it.lease.RunID)
		c.bindLease(it)
	}
}

// isPeek reports whether an item only reads a count. A proxy's item always stands for a customer's
// request, even if that costs nothing.
func (c *Call) isPeek(it *resolved) bool {
	return it.lease == nil && !it.takesUnits() && !it.period && !c.lookups.forProxy
}

// finishFallback completes r, the result of an item in the fallback count. It removes everything that
// would make the customer wait long for the default tier's windows.
func (c *Call) finishFallback(it *resolved, r *Result) {
	switch passes, why, wait := r.Verdict(); {
	case passes && it.lease != nil:
		c.service.fallbackRuns.add(it)
	case passes || why == limiter.ReasonTableFull:
	case wait == 0 || max(wait, r.FullRetryAfter) > lookedup.MaxUnverifiedWait || it.deniedCalendar(r) != sluicev1.Calendar_CALENDAR_UNSPECIFIED:
		denyAsUnverified(r)
	}
	shortenReset(&r.Decision)
	for i := range r.Meters {
		shortenReset(&r.Meters[i].Decision)
	}
}

// shortenReset keeps a request that takes the last unit from announcing a long wait. The key gets its
// own limits as soon as it is verified.
func shortenReset(d *limiter.Decision) {
	if d.Remaining == 0 && d.Reset > lookedup.MaxUnverifiedWait {
		d.Reset, d.ResetDate = contract.LookupRetryAfter, 0
	}
}

// denyAsUnverified replaces the default tier's denial in r with LOOKUP_PENDING.
func denyAsUnverified(r *Result) {
	const why, wait = limiter.ReasonLookupPending, contract.LookupRetryAfter
	r.Windows = nil
	if r.Lease == nil || r.Decision != (limiter.Decision{}) {
		r.Decision = limiter.Decision{Reason: why, Exactness: r.Exactness, Reset: wait, RetryAfter: wait, Permit: r.Permit}
	}
	if r.Lease != nil {
		r.Lease = &Lease{Reason: why, Exactness: r.Lease.Exactness, RetryAfter: wait}
	}
	for i := range r.Meters {
		m, kept := &r.Meters[i], limiter.Decision{}
		if m.Reason == limiter.ReasonCostExceedsLimit { // clients that reserve tokens then ask for fewer
			kept.Limit = m.Limit
		}
		*m = limiter.Meter{Name: m.Name, Cost: m.Cost, Decision: kept}
	}
}
