package decide

import (
	"slices"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/limiter"
)

// A key that has both its own limits and an organization takes from two counts in every call. The
// organization's count is a companion of the key: an item that the node adds, decides together with
// the key, and folds into the key's result (see strictest.go).
//
//	the call                                  the organization's count
//	doesn't name the organization             a companion. Those of several keys add up (merge.go)
//	names it in Together                      the named item, raised to what its keys take
//	names it in EachOfRequest                 the companions, raised to the named item's cost
//	names it in Each                          both, because these items are separate requests
//	reads usage, or has Item.KeyOnly          not counted, and not reported
//
// Invariants:
//
//   - A key and its companion both count, or neither does. If one of them gets no decision, the item
//     fails, and the cluster gives back what the other has taken.
//   - The checks of one key in a batch are decided in their order (compound.go).
//   - A key that may not be used has no companion, so it learns nothing about its organization.
//   - A run gets one lease ID, which renews, settles and ends the organization's lease too.

// maxCounts is how many counts one item can take from: its own, its organization's, and that of its
// quotas if it has a scope.
const maxCounts = 3

// ForProxy says that the call is a proxy's, about one request of a customer. Such a call never only
// reads usage, and the IDs of its runs are unique among all keys. Call it before the call decides.
func (c *Call) ForProxy() { c.resolver.forProxy = true }

// hasCompanions reports whether an item takes from more than one count.
func (r *resolver) hasCompanions(it *resolved) bool { return it.addsQuotas || r.needsOrganization(it) }

func (r *resolver) needsOrganization(it *resolved) bool {
	return it.addsOrganization && (r.forProxy || !it.readsUsage())
}

// appendCompanions appends the companions of all[i]. The place of each is its index in the result.
func (r *resolver) appendCompanions(all []resolved, i int) []resolved {
	if r.needsOrganization(&all[i]) {
		all = append(all, r.organizationOf(&all[i]))
		all[len(all)-1].place = len(all) - 1
	}
	if all[i].addsQuotas {
		quotas := r.splitQuotas(&all[i])
		quotas.place = len(all)
		all = append(all, quotas)
	}
	return all
}

// organizationOf returns the companion that takes from a key's organization what the key takes from
// its own limits.
func (r *resolver) organizationOf(key *resolved) resolved {
	it := key.companion()
	it.named, it.cost = r.service.Hasher.Organization(key.plan.Organization.Name), key.cost+key.organizationExtra
	if r.use(&it, key.plan.OfItsOrganization(r.rules.policy)); it.plan.Source == account.Policy {
		it.listed = [len(it.listed)]byte{}
	}
	it.named, it.hasUniqueRun = key.named, r.forProxy
	it.explainIfNeeded()
	return it
}

// companion returns a copy of the item that shares no memory that a decision writes to.
func (it *resolved) companion() resolved {
	other := *it
	other.isCompanion, other.meters = true, slices.Clone(it.meters)
	if it.lease != nil {
		other.lease = new(*it.lease)
	}
	return other
}

// keysOf returns the items that count for the named organization, as its members or through a companion.
func (r *resolver) keysOf(organization *resolved, all []resolved) (keys []*resolved) {
	for i := range all {
		switch it := &all[i]; {
		case it.isMember() && it.key == organization.key,
			r.needsOrganization(it) && r.service.Hasher.Organization(it.plan.Organization.Name) == organization.key:
			keys = append(keys, it)
		}
	}
	return keys
}

// raiseOrganizations lets each organization that the items name take the place of its keys' companions.
// It then takes at least the sum of their costs and meters, unless a gateway has worked out its amounts.
func (r *resolver) raiseOrganizations(all []resolved) error {
	for i := range all {
		organization := &all[i]
		if !organization.namesOrganization() {
			continue
		}
		keys, replaces := r.keysOf(organization, all), false
		for _, key := range keys {
			replaces, key.addsOrganization = replaces || key.addsOrganization, false
		}
		if !replaces || r.callerIsGateway() {
			continue
		}
		organization.raiseTo(keys)
		if err := checkMerged(organization, r.field(organization.origin)); err != nil {
			return err
		}
	}
	return nil
}

// raiseTo makes an organization's item take at least what these keys take together.
func (it *resolved) raiseTo(keys []*resolved) {
	var cost limiter.Cost
	var meters limiter.Meters
	hasMember := false
	for _, key := range keys {
		if key.isMember() && key.lease != nil && hasMember {
			continue // merge joins the item with the first member's run, and the other runs have their own leases
		}
		hasMember = hasMember || key.isMember()
		cost, meters = addCosts(cost, key.cost), mergeMeters(meters, key.meters, addCosts)
		if it.lease != nil && key.lease.HasCost {
			it.lease.HasCost = true
		}
	}
	it.cost, it.meters = max(it.cost, cost), mergeMeters(it.meters, meters, largerCost)
	if it.lease != nil {
		it.lease.Cost = uint32(it.cost)
	}
}

// absorbOrganizations is raiseOrganizations for checks that are decided one by one. An organization's
// item is left out, and gets the result of its first key. That key takes the rest of its cost.
func (r *resolver) absorbOrganizations(all []resolved) (mergers []merger) {
	for i := range all {
		organization := &all[i]
		if !organization.namesOrganization() {
			continue
		}
		keys := r.keysOf(organization, all)
		if len(keys) == 0 {
			continue
		}
		rest := organization.cost
		for _, key := range keys {
			rest -= min(rest, key.cost+key.organizationExtra)
		}
		if keys[0].isMember() {
			keys[0].cost += rest
		} else {
			keys[0].organizationExtra += rest
		}
		organization.isAbsorbed = true
		mergers = append(mergers, merger{place: i, into: keys[0].place})
	}
	return mergers
}
