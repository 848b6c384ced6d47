package config

import (
	"crypto/sha256"
	"slices"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// This file has the keys that may be able to use a route although their plan can't.

// addListed adds a listed key to a.custom if it has limits of its own. If the key gets its tier from
// a lookup, it is added with each plan.
func (a *audience) addListed(hash [sha256.Size]byte) {
	r := a.Policy.Listed(hash)
	if r.Status != policy.Active || !r.OwnLimits() {
		return
	}
	who := customer{own: r.Tier}
	if r.Organization != nil {
		who.shared = r.Organization.Tier
	}
	a.custom = append(a.custom, who)
	if r.Entry.Tier == nil && r.Organization == nil && a.Policy.KeyLookup() != nil {
		for _, t := range a.plans {
			a.custom = append(a.custom, customer{own: a.Policy.ListedIn(hash, t).Tier})
		}
	}
}

// lookupCanAllow reports whether a lookup can return custom limits that open r to a customer whose plan is
// not among those that can use it anyway.
func (a *audience) lookupCanAllow(r *route.Rule, anyway []string) bool {
	most, ok := a.Policy.CallLimits()
	if !ok || a.Policy.KeyLookup() == nil {
		return false
	}
	stays := func(o obstacle) bool { return o.also > 0 || o.needed > a.customBound(most, o.limit) }
	withTier := func(t *limiter.Tier) bool {
		return !slices.Contains(anyway, t.Name()) && r.IsFor(t) && !slices.ContainsFunc(a.obstacles(r, customer{own: t}), stays)
	}
	// Limits without a tier have no limit for the meters that they leave out.
	alone, err := limiter.NewTier(limiter.TierSpec{
		Name: "=", Windows: []limiter.Window{{Limit: most.Limit, Per: most.Per}}, Concurrent: most.Concurrent,
	})
	return slices.ContainsFunc(a.plans, withTier) || err == nil && len(anyway) == 0 && r.IsFor(alone) && len(a.obstacles(r, customer{own: alone})) == 0
}

// customBound returns the highest value that custom limits can have for the limit of an obstacle.
func (a *audience) customBound(most policy.CallLimits, limit string) uint32 {
	switch bounds := a.Policy.MeterBounds(); {
	case limit == runsLimit:
		return most.Concurrent
	case limit == modelsLimit:
		return 0
	case limit == contract.Requests, bounds == nil:
		return most.Limit
	default:
		return bounds[limit].Limit
	}
}
