package envoy

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server/envoyrules"
	"github.com/overten/sluice/server/internal/decide"
)

// longestRefusal returns the ruling that refuses the request for the longest time, nil if the request may pass. Quotas refuse
// only if all are used up, and until the first of them has room again. All rulings must be decided.
func longestRefusal(all []ruling) *ruling {
	var longest, quota *ruling
	quotaLeft := false
	for i := range all {
		switch r := &all[i]; {
		case r.activeRule == nil || r.Unlimited:
		case !r.over || r.shadow:
			quotaLeft = quotaLeft || r.Quota
		case r.Quota && (quota == nil || r.refusesFor() < quota.refusesFor()):
			quota = r
		case !r.Quota && (longest == nil || r.refusesFor() >= longest.refusesFor()):
			longest = r
		}
	}
	if quota != nil && !quotaLeft && (longest == nil || quota.refusesFor() > longest.refusesFor()) {
		return quota
	}
	return longest
}

// refusesFor returns how long a ruling that is over its limit stays so. If no wait helps, that is longer than any wait.
func (r *ruling) refusesFor() time.Duration { return cmp.Or(r.wait, math.MaxInt64) }

// longestWait returns how long a refused request must wait, 0 if no wait helps, and the ruling that says so. That is refuser,
// unless the request has used up another rule for longer: that one would refuse the retry. refuser is the result of
// longestRefusal, and must not be nil.
func longestWait(all []ruling, refuser *ruling) (longest *ruling, wait time.Duration) {
	longest, wait = refuser, refuser.wait
	for i := range all {
		r := &all[i]
		if wait > 0 && r.activeRule != nil && r.refuses() && !r.over && r.remaining < uint32(r.hits) && r.reset > wait {
			longest, wait = r, r.reset
		}
	}
	return longest, wait
}

// shownRuling returns the ruling that the headers of an allowed request describe, or nil. Sluice's own
// headers prefer a rule that is enforced. Those that the policy names do as Envoy's own service does.
func shownRuling(all []ruling, names *policy.EnvoyHeaders) *ruling {
	if r := leastRemaining(all, names != nil); r != nil {
		return r
	}
	return leastRemaining(all, true)
}

// leastRemaining returns a pointer to the first of all with the least remaining, among those whose rule has a limit; nil if there
// is none. All rulings must be decided.
func leastRemaining(all []ruling, withShadows bool) (found *ruling) {
	for i := range all {
		r := &all[i]
		if r.activeRule != nil && !r.Unlimited && (withShadows || !r.shadow) && (found == nil || r.remaining < found.remaining) {
			found = r
		}
	}
	return found
}

// findWaitsOfCharges sets how long the charges that are above their limits stay so. Their own checks do not say that, as they
// always pass. All rulings must be decided. It blocks to ask the limiter once for each such charge, counts nothing, and sets wait
// and reset. A charge is a rule whose hits count even above its limit. It stops at the limiter's first error.
func (s *rateLimit) findWaitsOfCharges(ctx context.Context, all []ruling) error {
	for i := range all {
		r := &all[i]
		if r.activeRule == nil || !r.charge || !r.over || r.Limit == 0 {
			continue
		}
		tier, err := envoyrules.Tier(r.Limit+1, r.Unit) // it has room for 1 as soon as no more than the limit is used
		if err != nil {
			return err
		}
		d, err := s.Decider.CheckRule(ctx, decide.Item{Rule: &decide.Rule{Key: r.key, Tier: tier}})
		if err != nil {
			return err
		}
		if d.RetryAfter > 0 {
			r.wait, r.reset = d.RetryAfter, d.RetryAfter
		}
	}
	return nil
}
