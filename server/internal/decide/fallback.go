package decide

import (
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// This file implements key_lookup.on_failure: default_tier.
//
// A key is unverified while the application has said nothing about it. It then has the default tier in a
// second count, the fallback count. Package account has the reasons.
//
//	key         call                          result
//	unverified  request that fits the tier    allowed, and counted in the fallback count
//	unverified  request that fits in a minute denied by the default tier, unless a quota is the cause
//	unverified  any other request             LOOKUP_PENDING, as with on_failure: deny
//	unverified  peek                          LOOKUP_PENDING
//	unverified  gateway's peek for a request  decided by the fallback count
//	verified    request or peek               decided by the key's own count
//	either      renewal or release            the lease ID says which count has the lease
//	either      acquisition of a running run  see rejoin.go

// fallBackIfUnverified lets an unfinished item use the fallback count if its key is unverified. A search
// for a lost lease stays denied for now, because that lease may be in the key's own count.
func (r *resolver) fallBackIfUnverified(it *resolved) {
	if it.plan.Source != account.Nobody || it.unfinished.fallback == (limiter.Key{}) || it.seeksLostLease {
		return
	}
	// Unless a gateway reads usage, it peeks to learn whether it may serve a request.
	if !r.isPeek(it) || !it.readsUsage() && r.callerIsGateway() {
		r.use(it, it.plan.Fallback(r.rules.policy))
		it.explainIfNeeded()
	}
}

// amendFallback completes the result of an item that has used the fallback count.
func (r *resolver) amendFallback(it *resolved, result *Result) {
	passes, why, wait := result.Verdict()
	switch {
	case passes && it.lease != nil:
		r.service.fallbackRuns.add(it)
	case passes || why == limiter.ReasonTableFull:
	case account.HidesDenial(wait, result.FullRetryAfter, it.deniedCalendar(result) != sluicev1.Calendar_CALENDAR_UNSPECIFIED):
		denyAsUnverified(result)
	}
	hideLongReset(&result.Decision, &result.Windows)
	for i := range result.Meters {
		hideLongReset(&result.Meters[i].Decision, &result.Meters[i].Windows)
	}
}

func hideLongReset(d *limiter.Decision, windows *[]limiter.WindowState) {
	if account.HidesNumbers(d.Remaining, d.Reset) {
		d.Limit, *windows = 0, nil
		d.SetReset(0)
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
