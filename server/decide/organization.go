package decide

import (
	"cmp"
	"slices"

	"github.com/overten/sluice/internal/account"
)

// WithOrganization is One for a proxy's request, which also counts for the key's organization: both
// take the cost, the meters and the slot, or neither does. The result has the strictest numbers, and
// its lease id stands for both leases.
//
// If a listed key has limits of its own, its organization counts only if the policy says so.
func (c *Call) WithOrganization(item Item) (Result, error) {
	c.resolver.forProxy = true
	if p := c.rules.policy; p.KeyLookup() == nil && p.Organizations() == 0 {
		return c.One(item)
	}
	items := []Item{item}
	if err := c.admit(items); err != nil {
		return Result{}, err
	}
	result, err := c.decideWithOrganization(item)
	c.noteDenials(items, []Result{result})
	return result, err
}

func (c *Call) decideWithOrganization(item Item) (Result, error) {
	if c.ctx.Err() != nil {
		return Result{}, c.expired(false)
	}
	var both [2]resolved
	var results [2]Result
	key := &both[0]
	if err := c.resolve(key, &item, 0, nil); err != nil {
		return Result{}, err
	}
	if err := c.finishResolving(key); err != nil {
		return Result{}, err
	}
	if !c.resolver.countsOrganization(key) {
		c.decideHere(key, &item, &results[0], c.now, c.wall)
		if err := c.FinishEach(results[:1]); err != nil {
			return Result{}, err
		}
		return results[0], results[0].Err
	}
	both[1] = c.resolver.organizationOf(key)
	if err := c.decideAndRecordTogether(both[:], results[:]); err != nil {
		return Result{}, err
	}
	pairLeases(c.service.Sealer, both[:], results[:])
	r := strictest(&results[0], &results[1])
	r.WouldDeny = cmp.Or(results[0].WouldDeny, results[1].WouldDeny)
	if l := results[0].Lease; l != nil && l.ID != "" {
		r.Lease, l.ID = l, results[1].Lease.PairedID
	}
	return r, nil
}

// countsOrganization reports whether a proxy's request for key needs a second item, for its organization.
func (r *resolver) countsOrganization(key *resolved) bool {
	if !key.skipsOrganization {
		return false
	}
	key.skipsOrganization = false // the warning below has better advice
	if key.plan.IsLookedUp() || r.rules.policy.CountsOrganizations() {
		return true
	}
	if s := r.service; !s.warnedOfOrganizations.Load() && !s.warnedOfOrganizations.Swap(true) {
		s.Log.Warn("requests through /v1/auth and Envoy's external authorization don't count toward the organizations of keys listed in "+
			"the policy: set count_organizations: true in the policy to count them", "organization", key.plan.Organization.Name)
	}
	return false
}

// organizationOf returns the item that takes from a key's organization what the key takes from its own limits.
func (r *resolver) organizationOf(key *resolved) resolved {
	it := *key
	it.place, it.named, it.meters = 1, r.service.Hasher.Organization(key.plan.Organization.Name), slices.Clone(key.meters)
	if r.use(&it, key.plan.OfItsOrganization(r.rules.policy)); it.plan.Source == account.Policy {
		it.listed = [len(it.listed)]byte{}
	}
	if key.lease != nil {
		it.lease = new(*key.lease)
	}
	return it
}

// warnOfSkippedOrganization warns once that a call has counted a key but not its organization.
func (r *resolver) warnOfSkippedOrganization(it *resolved) {
	s := r.service
	warned := &s.warnedOfSkipped
	isGateway := it.plan.IsLookedUp() && r.callerIsGateway()
	if isGateway {
		warned = &s.warnedOfGateway
	}
	switch {
	case warned.Load() || !it.takesUnits() || warned.Swap(true):
	case isGateway:
		s.Log.Warn("a sluice gateway is not looking up keys that the nodes look up, " +
			"so its requests don't count toward those keys' organizations: give the gateway the same policy file as the nodes")
	default:
		s.Log.Warn("a call counted a key that has limits of its own, but not the key's organization: "+
			"remove the key's tier so that it has only its organization's limits, or name both in CheckAll or AcquireAll",
			"call", r.method.String(), r.nameOf(it))
	}
}
