package route

import (
	"slices"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A CustomerLimit is a limit of some route's also in which a customer has a single count.
type CustomerLimit struct {
	Limit
	By []string // customer, key or both
}

// CustomerLimits returns the enforced limits of that kind on the routes that the caller may use, each once.
func (t *Table) CustomerLimits(c *Caller, p *policy.Policy) (all []CustomerLimit) {
	var seen []*Also
	owner := ownerOf(c, "")
	for i := range t.routes {
		if r := &t.routes[i]; len(r.Also) > 0 && r.IsFor(c.Tier) {
			for _, a := range r.alsoFor(c, nil, nil) {
				isSame := func(other *Also) bool { return a.Tier == other.Tier && slices.Equal(a.By, other.By) }
				if a.IsByCustomer() && !slices.ContainsFunc(seen, isSame) {
					seen = append(seen, a)
				}
			}
		}
	}
	for _, a := range seen {
		values := make([]string, len(a.By))
		tier, _ := p.Tier(a.Tier) // the configuration is valid
		tier = tier.RenewingOn(int(a.RenewsOn(&owner, values)))
		limit := CustomerLimit{Limit{Key: a.ItemKey(&owner, values), TierName: tier.Ref(), Tier: tier}, a.PartNames()}
		hasLimits := tier.ShownLimit() > 0 || slices.ContainsFunc(tier.Meters(), func(m *limiter.Tier) bool { return m.ShownLimit() > 0 })
		// For a key without an organization, customer and key are the same.
		if hasLimits && !tier.Shadow() && !slices.ContainsFunc(all, func(l CustomerLimit) bool { return l.Key == limit.Key }) {
			all = append(all, limit)
		}
	}
	return all
}

// PartNames returns a.By as the file has it.
func (a *Also) PartNames() (names []string) {
	for _, part := range a.By {
		names = append(names, part.String())
	}
	return names
}

// IsByCustomer reports whether the count depends on the caller, and on nothing else about the request.
func (a *Also) IsByCustomer() bool {
	return len(a.By) > 0 && !slices.ContainsFunc(a.By, func(p Part) bool { return p.Kind != ByCustomer && p.Kind != ByKey })
}
