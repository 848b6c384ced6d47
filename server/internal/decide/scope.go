package decide

import (
	"slices"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A scope separates rate limits and slots, but not quotas. If the key's tier has quotas, the scope's
// count gets only the rest of the tier. A companion takes the quotas from the count that the key has
// without a scope. For a run that is a reservation, because the slots belong to the scope.
//
// A caller may instead give a scope a tier of its own. Only the status of the key's plan then applies.
//
// A lease ID has room for two leases. If the key also has an organization, the ID stands for the scope
// and the organization, and the quotas keep what the run has reserved.

// unscopedKeys are the counts that a key has without its scope.
type unscopedKeys struct {
	own      limiter.Key
	fallback limiter.Key // zero unless the key may use its fallback count
	// tierOfScope replaces the limits of the key's plan. It is nil unless the item has TierIsForScope.
	tierOfScope *limiter.Tier
}

// sharesQuotas reports whether an item with a scope and an active plan has quotas that count without
// the scope.
func (it *resolved) sharesQuotas() bool {
	return it.unscoped.tierOfScope == nil && !it.countsForOrganization() && policy.HasQuotas(it.tier)
}

// splitQuotas removes the quotas from a scoped item's tier, and returns the companion that has them.
func (r *resolver) splitQuotas(key *resolved) resolved {
	rates, quotas := r.rules.policy.SplitQuotas(key.tier)
	key.tier = rates.For(key.tier.Class())
	it := key.companion()
	it.key, it.tier, it.scopeOf, it.sponsor, it.hasOnlyQuotas = key.unscoped.own, quotas, 0, 0, true
	if key.plan.Counts == account.FallbackCount {
		it.key = key.unscoped.fallback
	}
	r.classify(&it)
	if l := it.lease; l != nil {
		l.NoSlot, l.HasCost = true, true
		l.SetEstimates(key.estimatesOfQuotas(), it.meters)
	}
	return it
}

// estimatesOfQuotas returns the names of the amounts that a scoped run's settlement may lower in its
// quotas. A reservation's default would include the cost.
func (it *resolved) estimatesOfQuotas() (names []string) {
	for i := 0; i < len(it.meters) && !it.addsOrganization; i++ {
		names = append(names, it.meters[i].Name)
	}
	return names
}

// joinWindows gives the results of a scope and of its quotas the windows of both, which are those of
// the key's tier.
func joinWindows(scope, quotas *Result) {
	scope.Windows = slices.Concat(scope.Windows, quotas.Windows)
	quotas.Windows = scope.Windows
	for i := range quotas.Meters {
		quota := &quotas.Meters[i]
		if j, found := slices.BinarySearchFunc(scope.Meters, quota.Name, compareName); found {
			quota.Windows = slices.Concat(scope.Meters[j].Windows, quota.Windows)
			scope.Meters[j].Windows = quota.Windows
		}
	}
}
