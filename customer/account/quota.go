package account

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// WithQuota returns the plan with another quota for its Tier, which must not be nil.
func (p Plan) WithQuota(q limiter.Quota) Plan {
	p.Tier = p.Tier.WithQuota(q)
	if p.Counts == SharedCount || p.Counts == OrganizationCount {
		p.Organization.Tier = p.Tier
	}
	return p
}

// A QuotaLimit is a monthly limit that the application has replaced.
type QuotaLimit struct {
	Name          string // limiter.QuotaRequests, or that of a meter
	Limit, OfTier uint32
}

// QuotaLimits returns the limits of the tier's quota that have an effect, sorted by name. The tier may be nil.
func QuotaLimits(tier *limiter.Tier) (limits []QuotaLimit) {
	if tier == nil {
		return nil
	}
	plain := tier.WithQuota(limiter.Quota{})
	for name, limit := range tier.Quota().All() {
		if plain.HasWindow(name, limiter.CalendarMonth) {
			windows := cmp.Or(plain.Meter(name), plain).Windows()
			month := slices.IndexFunc(windows, func(w limiter.Window) bool { return w.Per == limiter.CalendarMonth })
			limits = append(limits, QuotaLimit{name, limit, windows[month].Limit})
		}
	}
	return limits
}

// AppliedQuota returns QuotaLimits by name.
func AppliedQuota(tier *limiter.Tier) map[string]uint32 {
	limits := make(map[string]uint32)
	for _, l := range QuotaLimits(tier) {
		limits[l.Name] = l.Limit
	}
	return limits
}

var errQuotaOnMember = errors.New("quota: this key has only its organization's limits: put the quota on the organization")

// IgnoredQuotas returns why quotas of e have no effect, or only a partial one. plan is OfEntry(e).
func (e *Entry) IgnoredQuotas(plan *Plan) (reasons []error) {
	if e.SharesLimits() && e.Key.Quota != (limiter.Quota{}) {
		reasons = append(reasons, errQuotaOnMember)
	} else if err := checkQuota(plan.Tier, e.Key.Quota); err != nil {
		reasons = append(reasons, err)
	}
	if err := checkQuota(plan.Organization.Tier, e.Organization.Quota); err != nil {
		reasons = append(reasons, fmt.Errorf("organization.%w", err))
	}
	return reasons
}

func checkQuota(tier *limiter.Tier, q limiter.Quota) (err error) {
	if tier != nil {
		_, err = policy.ApplyQuota(tier, q)
	}
	return err
}
