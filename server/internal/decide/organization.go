package decide

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/account"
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
	alignEarlyRetries(results[:])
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
	const warning = "requests through /v1/auth and Envoy's external authorization don't count toward the organizations of keys listed in " +
		"the policy: set count_organizations: true in the policy to count them"
	r.service.Recent.Report(diagnosis.OrganizationUncounted, warning)
	if isFirst(&r.service.warnedOfOrganizations) {
		r.service.Log.Warn(warning, "organization", key.plan.Organization.Name)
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

// warnOfSkippedOrganization reports that a call has counted a key but not its organization. It logs that only once.
func (r *resolver) warnOfSkippedOrganization(it *resolved) {
	const (
		ofGateway = "a sluice gateway is not looking up keys that the nodes look up, " +
			"so its requests don't count toward those keys' organizations: give the gateway the same policy file as the nodes"
		ofCall = "a call counted a key that has limits of its own, but not the key's organization: " +
			"remove the key's tier so that it has only its organization's limits, or name both in CheckAll or AcquireAll"
	)
	switch s := r.service; {
	case !it.takesUnits():
	case it.plan.IsLookedUp() && r.callerIsGateway():
		s.Recent.Report(diagnosis.UsageUncounted, ofGateway)
		if isFirst(&s.warnedOfGateway) {
			s.Log.Warn(ofGateway)
		}
	default:
		s.Recent.Report(diagnosis.OrganizationUncounted, ofCall)
		if isFirst(&s.warnedOfSkipped) {
			s.Log.Warn(ofCall, "call", r.method.String(), r.nameOf(it))
		}
	}
}

// isFirst sets done, and reports whether it wasn't set yet. Later calls only read it.
func isFirst(done *atomic.Bool) bool { return !done.Load() && !done.Swap(true) }
