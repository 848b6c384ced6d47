package decide

import (
	"cmp"
	"crypto/sha256"
	"slices"

	"github.com/overten/sluice/internal/lookedup"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/lookup"
)

// WithOrganization is One for a proxy's request, which also counts for the key's organization: both
// take the cost, the meters and the slot, or neither does. The result has the strictest numbers, and
// its lease id stands for both leases.
//
// If a listed key has limits of its own, its organization counts only if the policy says so.
func (c *Call) WithOrganization(item Item) (Result, error) {
	c.lookups.forProxy = true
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
	var (
		both         [2]resolved
		results      [2]Result
		organization policy.Organization
	)
	key := &both[0]
	if err := c.resolve(key, &item, 0, &organization); err != nil {
		return Result{}, err
	}
	if key.pending != nil {
		c.awaitLookups()
		if err := c.finishLookup(key, &organization); err != nil {
			return Result{}, err
		}
	}
	c.rejoinFallbackLease(key)
	if !c.countsOrganization(key, &organization) {
		c.decideHere(key, &item, &results[0], c.now, c.wall)
		if err := c.FinishEach(results[:1]); err != nil {
			return Result{}, err
		}
		return results[0], results[0].Err
	}
	both[1] = c.organizationItem(key, &organization)
	if err := c.decideAndRecordTogether(both[:], results[:]); err != nil {
		return Result{}, err
	}
	c.pairLeases(both[:], results[:])
	r := strictest(&results[0], &results[1])
	r.WouldDeny = cmp.Or(results[0].WouldDeny, results[1].WouldDeny)
	if l := results[0].Lease; l != nil && l.ID != "" {
		r.Lease, l.ID = l, results[1].Lease.PairedID
	}
	return r, nil
}

// countsOrganization reports whether a proxy's request for key needs a second item, for its organization o.
func (c *Call) countsOrganization(key *resolved, o *policy.Organization) bool {
	if !key.skipsOrganization {
		return false
	}
	key.skipsOrganization = false // the warning below has better advice
	if key.lookedUp || c.rules.policy.CountsOrganizations() {
		return true
	}
	if !c.service.warnedOfOrganizations.Load() && !c.service.warnedOfOrganizations.Swap(true) {
		c.service.Log.Warn("requests through /v1/auth and Envoy's external authorization don't count toward the organizations of keys listed in "+
			"the policy: set count_organizations: true in the policy to count them", "organization", o.Name)
	}
	return false
}

// organizationItem returns the item that takes from an organization what key takes from its own limits.
func (c *Call) organizationItem(key *resolved, o *policy.Organization) resolved {
	it := *key
	it.place, it.tier, it.meters, it.isOrganization = 1, o.Tier, slices.Clone(key.meters), true
	if c.countAs(&it, o.Name); it.listedOrganization {
		it.listed, it.lookedUp = [len(it.listed)]byte{}, false
	}
	if key.lease != nil {
		it.lease = new(*key.lease)
		c.bindLease(&it)
	}
	return it
}

// unlistedOrganization returns the ID of the organization that an item names, if only a lookup can know it.
func (c *Call) unlistedOrganization(item *Item) (id string, ok bool) {
	if id, ok := lookedup.OrganizationID(item.Key); ok && c.isLookedUpByCaller(item) {
		return id, id != ""
	}
	if !item.namesOrganization() || c.rules.policy.KeyLookup() == nil {
		return "", false
	}
	_, listed := c.rules.policy.Organization(item.Key)
	return item.Key, !listed && item.Key != ""
}

// resolveOrganization is the part of resolve for an organization that the policy doesn't list. A gateway
// names its tier. Otherwise some node must have looked up one of its keys.
func (c *Call) resolveOrganization(it *resolved, item *Item, id string) (err error) {
	it.lookedUp, it.isOrganization, it.ownTier = true, true, true
	c.countAs(it, id)
	if !item.namesOrganization() {
		if it.tier, err = c.rules.policy.OfCall(item.Tier); err != nil {
			c.recordUnknownTier(item.Tier)
			return unresolved(err, c.field(it.place))
		}
		return nil
	}
	answer, pending := c.service.Lookups.GetOrganization(c.rules.policy, id)
	if pending != nil {
		if c.deferLookup(it, sha256.Sum256([]byte(lookedup.OrganizationKey(id))), pending) {
			return nil
		}
		answer = pending.Answer(c.rules.policy)
	}
	return c.useOrganizationAnswer(it, &answer)
}

// useOrganizationAnswer gives an item the result of Cache.GetOrganization.
func (c *Call) useOrganizationAnswer(it *resolved, a *lookup.Answer) error {
	switch {
	case !a.Answered:
		it.refused = limiter.ReasonLookupPending
	case a.Organization.Name == "":
		return c.field(it.place).Named("key").Invalid("is the name of no organization in the policy, and no node has looked up one of its keys")
	default:
		it.tier, it.refused = a.Tier, refusalOf(a.Status)
	}
	return nil
}

// resolveNamedOrganization resolves all[place], an item for the unlisted organization with this id in a call
// over several keys. The keys in all must be resolved, and organizations has the organization of each. If one
// of them belongs to the organization, its answer is used, so that both items see the same plan.
func (c *Call) resolveNamedOrganization(all []resolved, place int, item *Item, id string, organizations []policy.Organization) error {
	it := &all[place]
	member := slices.IndexFunc(organizations, func(o policy.Organization) bool { return o.Name == id })
	refused := whyNoOrganization(all)
	if !item.namesOrganization() || member < 0 && refused == limiter.ReasonNone {
		err := c.resolve(it, item, place, nil)
		if !item.namesOrganization() && place > 0 {
			it.listed = all[0].listed // a gateway names the key first
		}
		return err
	}
	if err := checkKey(item.Key, c.field(place)); err != nil {
		return err
	}
	*it = resolved{place: place, cost: 1, explain: item.Explain, period: item.Period, lookedUp: true, isOrganization: true, ownTier: true}
	c.countAs(it, id)
	if it.refused = refused; member >= 0 {
		it.tier, it.listed, it.refused = organizations[member].Tier, all[member].listed, refusalOf(organizations[member].Status)
		if it.tier == nil { // a key that may not be used needs no valid organization
			it.refused, it.subject = all[member].refused, all[member].subject
		}
	} else {
		it.subject = contract.NoSubject
	}
	return c.resolveUnits(it, item)
}

// whyNoOrganization returns why the organization of one of the looked-up keys is not known, or
// ReasonNone if those of all are.
func whyNoOrganization(all []resolved) limiter.Reason {
	for i := range all {
		switch it := &all[i]; {
		case it.unanswered:
			return limiter.ReasonLookupPending
		case it.lookedUp && it.refused != limiter.ReasonNone:
			return it.refused
		}
	}
	return limiter.ReasonNone
}
