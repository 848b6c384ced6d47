package gateway

import (
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/contract"
)

// With key_lookup.on_failure: default_tier, a key that can't be verified gets the default tier, but in
// a count of its own. The customer's real usage and billing day stay as they are, and the client caches
// the default tier's denials under another key than the customer's. Whatever the default tier won't
// allow within a minute is rejected as with on_failure: deny, because the customer's real plan may allow it.
//
// Nodes do the same in server/internal/decide/fallback.go. They need not know that a gateway's key is unverified.

// fallbackVerdict returns the verdict for an unverified key, from the default tier's verdict v.
func (c *caller) fallbackVerdict(req *admit.Request, v admit.Verdict) admit.Verdict {
	d := &v.Decision
	switch v.Reason {
	case client.RateLimited, client.ConcurrencyLimited, client.CostExceedsLimit:
		if account.HidesDenial(v.RetryAfter, d.FullRetryAfter, d.DeniedCalendar != client.Sliding) {
			c.endFallback()
			return deny(req, client.LookupPending)
		}
	}
	if account.HidesNumbers(d.Remaining, d.Reset) {
		d.Limit, d.Reset, d.ResetAt = 0, 0, time.Time{}
	}
	for name, m := range d.Meters {
		if account.HidesNumbers(m.Remaining, m.Reset) {
			m.Limit, m.Reset, m.ResetAt = 0, 0, time.Time{}
			d.Meters[name] = m
		}
	}
	return v
}

// dependsOnTier reports whether an error may be due to the tier: to its routes, models, body size or
// token limit. An unverified key is told to retry instead.
func dependsOnTier(code contract.Code) bool {
	return code == contract.Forbidden || code == contract.PayloadTooLarge || code == contract.ValidationError
}

// endFallback makes an unverified caller one that is rejected until its key has been looked up.
func (c *caller) endFallback() { c.Status, c.Counts = policy.Unknown, account.OwnCount }
