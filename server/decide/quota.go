package decide

import (
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// The tiers in the answers of key lookups already have the customer's quota. This file has the items
// whose tier comes from elsewhere: those of a gateway, and those that name an organization in the policy.

// MaxQuotaLimits is how many limits an Item.Quota may have.
const MaxQuotaLimits = limiter.MaxTierMeters + 1

// useGatewayQuota applies the item's quota, if a gateway has sent it for a looked-up key or for its
// organization. The gateway's policy may differ from this node's, so a limit without a window is no error.
func (c *Call) useGatewayQuota(it *resolved, item *Item) error {
	if !c.isLookedUpByCaller(item) || it.tier == nil || !it.lookedUp && !it.countsForOrganization() {
		return nil
	}
	quota, err := limiter.NewQuota(item.Quota)
	if err != nil {
		return c.field(it.place).Named("quota").OutOfRange("%v", err)
	}
	it.tier = it.tier.WithQuota(quota)
	return nil
}

func isSameQuota(quota limiter.Quota, limits map[string]uint32) bool {
	count := 0
	for name, limit := range quota.All() {
		if count++; limits[name] != limit {
			return false
		}
	}
	return count == len(limits)
}

// useCachedQuota gives an item that names an organization in the policy the quota that the lookups of
// its keys have returned. It never waits for one. A gateway sends the quota itself.
func (c *Call) useCachedQuota(it *resolved, item *Item) {
	if p := c.rules.policy; p.KeyLookup() != nil && it.tier.HasMonthlyWindows() && !c.callerLooksUp() {
		it.tier = it.tier.WithQuota(c.service.Lookups.QuotaOfListed(p, item.Key))
	}
}

// useQuotaOfMember gives the item of the listed organization with this id the same quota as its key in
// the call has for it, so that the call has the same limits as a proxy's request with that key. A
// looked-up key comes before a listed one, which has no quota. organizations has that of each of all.
func (c *Call) useQuotaOfMember(it *resolved, id string, all []resolved, organizations []policy.Organization) {
	var tier *limiter.Tier
	for i := range all {
		if organizations[i].Name == id && (tier == nil || all[i].lookedUp) {
			tier = organizations[i].Tier
		}
	}
	if tier == nil || tier == it.tier {
		return
	}
	if it.tier = tier; it.lease != nil && it.refused == limiter.ReasonNone {
		c.bindLease(it)
	}
}
