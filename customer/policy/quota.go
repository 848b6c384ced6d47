package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/overten/sluice/limiter"
)

var errQuotaWithLimits = errors.New("quota: cannot be combined with limits: use a tier that has a calendar_month window")

// ApplyQuota returns [limiter.Tier.WithQuota], or t itself if q is zero. It fails if t lacks a
// calendar_month window for one of q's limits. The error begins with the field's name, "quota".
func ApplyQuota(t *limiter.Tier, q limiter.Quota) (*limiter.Tier, error) {
	if q == (limiter.Quota{}) {
		return t, nil
	}
	if IsCallLimits(t.Name()) {
		return nil, errQuotaWithLimits
	}
	for name := range q.All() {
		if !t.HasWindow(name, limiter.CalendarMonth) {
			return nil, noMonthlyWindow(t, name)
		}
	}
	return t.WithQuota(q), nil
}

func noMonthlyWindow(t *limiter.Tier, name string) error {
	const fix = "add one to the tier, or remove this limit from the quota"
	switch {
	case name == limiter.QuotaRequests:
		return fmt.Errorf("%s: the tier %s has no calendar_month window: %s", QuotaField(name), t.Name(), fix)
	case t.Meter(name) == nil:
		return fmt.Errorf("%s: the tier %s has no windows for a meter with this name: use %s or the name of a meter that has a calendar_month window",
			QuotaField(name), t.Name(), limiter.QuotaRequests)
	}
	return fmt.Errorf("%s: this meter has no calendar_month window in the tier %s: %s", QuotaField(name), t.Name(), fix)
}

// QuotaField returns how an error refers to one limit of a quota, as in "quota.tokens". It leaves out
// a name that may be a secret.
func QuotaField(name string) string {
	if Showable(name) {
		return "quota." + name
	}
	return "quota.(hidden)"
}

// ByRefWithQuota is [Policy.ByRef] for the Ref of a tier and the quota that another node has sent with
// it. It returns nil if there is no such tier, and ignores the limits for which the tier has no window.
func (p *Policy) ByRefWithQuota(ref string, q limiter.Quota) *limiter.Tier {
	t, ok := p.ByRef(ref)
	if !ok {
		return nil
	}
	return t.WithQuota(q)
}

// QuotasPossible reports whether a key lookup can return a valid quota, because the policy has a
// key_lookup and a tier with a calendar_month window.
func (p *Policy) QuotasPossible() bool {
	return p.keyLookup != nil && slices.ContainsFunc(p.tiers, (*limiter.Tier).HasMonthlyWindows)
}
