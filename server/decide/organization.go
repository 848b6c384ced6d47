package decide

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/overten/sluice/internal/lookedup"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// WithOrganization is One for a proxy's request, which also counts for the key's organization: both
// take the cost, the meters and the slot, or neither does. The result has the strictest numbers, and
// its lease id stands for both leases.
//
// A listed key's organization counts only if the policy says so.
func (c *Call) WithOrganization(item Item) (Result, error) {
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
		c.finishLookup(key, &organization)
	}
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
	return c.combine(&results[0], &results[1]), nil
}

func (c *Call) countsOrganization(key *resolved, o *policy.Organization) bool {
	if o.Name == "" || key.refused != limiter.ReasonNone {
		return false
	}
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
	it.place, it.key, it.tier, it.meters = 1, c.service.Hasher.Organization(o.Name), o.Tier, slices.Clone(key.meters)
	it.isOrganization = true
	if _, listed := c.rules.policy.Organization(o.Name); listed {
		it.listed, it.lookedUp = [len(it.listed)]byte{}, false
	}
	if key.lease != nil {
		it.lease = new(*key.lease)
		c.bindLease(&it)
	}
	return it
}

// combine returns the one result that a client sees of those of its key and its organization.
func (c *Call) combine(key, organization *Result) Result {
	r, other := *key, organization
	if isStricter(organization, key) {
		r, other = *organization, key
	}
	for i := range min(len(r.Meters), len(other.Meters)) { // both have the same names, in the same order
		m, o := &r.Meters[i], &other.Meters[i]
		if m.Reason == limiter.ReasonNone && o.Limit > 0 && (m.Limit == 0 || o.Remaining < m.Remaining) {
			m.Decision, m.Windows = o.Decision, o.Windows
		}
	}
	if key.Lease != nil && key.Lease.ID != "" {
		r.Lease = key.Lease
		r.Lease.ID = c.service.Sealer.Pair(key.Lease.ID, organization.Lease.ID)
	}
	return r
}

// isStricter reports whether a denies the request for longer than b does or, if both allow it, has
// fewer units left.
func isStricter(a, b *Result) bool {
	waitOf := func(r *Result) time.Duration {
		passes, _, wait := r.Verdict()
		if passes {
			return 0
		}
		return cmp.Or(wait, math.MaxInt64) // no wait helps
	}
	return cmp.Or(cmp.Compare(waitOf(a), waitOf(b)), cmp.Compare(b.Remaining, a.Remaining), cmp.Compare(a.Reset, b.Reset)) > 0
}

// unlistedOrganization returns the id of the organization that an item of a call over several keys
// names, if only a lookup can know it.
func (c *Call) unlistedOrganization(item *Item) (id string, ok bool) {
	if id, ok := lookedup.OrganizationID(item.Key); ok && item.Tier != "" && c.callerLooksUp() {
		return id, true
	}
	if item.Tier != policy.OrganizationTier || c.rules.policy.KeyLookup() == nil {
		return "", false
	}
	_, listed := c.rules.policy.Organization(item.Key)
	return item.Key, !listed
}

// resolveUnlistedOrganization resolves all[place], an item for the organization with this id. The
// keys in all must be resolved, and organizations has the organization of each.
//
// The application is asked only about keys, so such an organization can be named only together with
// one of its keys. That way the answer doesn't depend on what this node happens to have cached.
func (c *Call) resolveUnlistedOrganization(all []resolved, place int, item *Item, id string, organizations []policy.Organization) error {
	it, at := &all[place], c.field(place)
	if err := checkKey(item.Key, at); err != nil {
		return err
	}
	*it = resolved{place: place, cost: 1, explain: item.Explain, period: item.Period, lookedUp: true, isOrganization: true}
	member := slices.IndexFunc(organizations, func(o policy.Organization) bool { return o.Name == id })
	switch {
	case item.Tier != policy.OrganizationTier:
		tier, err := c.rules.policy.OfCall(item.Tier)
		if err != nil {
			c.recordUnknownTier(item.Tier)
			return unresolved(err, at)
		}
		it.tier, it.listed = tier, all[0].listed
	case member >= 0:
		it.tier, it.listed, it.refused = organizations[member].Tier, all[member].listed, refusalOf(organizations[member].Status)
		if it.tier == nil { // a key that may not be used needs no valid organization
			it.refused = all[member].refused
		}
	default:
		if it.refused = whyNoOrganization(all); it.refused == limiter.ReasonNone {
			return at.Named("key").Invalid("is the name of no organization in the policy, nor that of another key in the call")
		}
	}
	if it.refused == limiter.ReasonNone {
		key := c.service.Hasher.Organization(id)
		if twin := slices.IndexFunc(all, func(other resolved) bool { return other.key == key }); twin >= 0 {
			return at.Named("key").OutOfRange("is also that of %s[%d]: each item must have another", c.list, twin)
		}
		it.key = key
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
