package account

import (
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/keyname"
)

// Fallback returns the plan that on_failure: default_tier gives the key while it can't be verified.
//
// The key's real plan is unknown, so the default tier must never be applied to its own count. That would
// start a month on the wrong day, drop the history of longer windows, and compare paid usage with the free
// quota. So the key has a second count, under keyname.UnverifiedKey.
func (p Plan) Fallback(rules *policy.Policy) Plan {
	p.Tier, p.Status, p.Counts = rules.DefaultTier(), policy.Active, FallbackCount
	return p
}

// HidesDenial reports whether a denial in the fallback count must be replaced with LOOKUP_PENDING. wait
// is 0 if no wait helps, and byQuota says that a calendar window is the cause.
//
// The default tier's quotas and long waits would be false for a paying customer, and clients would cache
// them. LOOKUP_PENDING is true, asks for a retry in a second, and is cached by nobody.
func HidesDenial(wait, fullWait time.Duration, byQuota bool) bool {
	return wait == 0 || max(wait, fullWait) > keyname.MaxUnverifiedWait || byQuota
}

// HidesNumbers reports whether a decision in the fallback count must leave out its limit and its reset. The
// request that takes the last unit would otherwise tell the customer to wait long.
func HidesNumbers(remaining uint32, reset time.Duration) bool {
	return remaining == 0 && reset > keyname.MaxUnverifiedWait
}
