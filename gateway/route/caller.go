package route

import (
	"cmp"
	"slices"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
)

// A Caller is the API key that a request counts for, or the client's address if the request has no key.
type Caller struct {
	Key       string // the API key, or the result of AddressKey
	Anonymous bool   // the request has no API key
	IsID      bool   // Key is no secret, but the ID by which a trusted proxy names the customer
	Visitor   bool   // the key is no customer's and the route is public, so its address's limits apply too

	// Plan has no Tier if the policy requires keys to be listed, and does not list this one.
	account.Plan
	TierName string // to send to the nodes; empty: their default tier
	Shared   Limit  // of the organization, if the key has one and also has limits of its own

	ListedTier *limiter.Tier // replaces the limits of Tier for an anonymous caller whose address the policy lists
}

// UsePlan gives the caller a plan, and the names by which the nodes know its tiers.
func (c *Caller) UsePlan(p *policy.Policy, plan account.Plan) {
	c.Plan = plan
	switch {
	case plan.Source == account.Policy:
		c.TierName = plan.Tier.Name()
	case plan.IsLookedUp() && plan.Status == policy.Active:
		c.TierName = policy.LookupName(plan.Tier)
	default:
		return
	}
	if o := &plan.Organization; plan.Counts == account.BothCounts {
		c.Shared = Limit{Key: o.Name, TierName: policy.OrganizationTier, Tier: o.Tier}
		if _, listed := p.Organization(o.Name); !listed {
			c.Shared.Key, c.Shared.TierName = keyname.OrganizationKey(o.Name), policy.LookupName(o.Tier)
		}
	}
}

// Own returns the limit of the caller's key or address.
func (c *Caller) Own() Limit {
	own := Limit{Key: c.Key, TierName: c.TierName, Tier: cmp.Or(c.ListedTier, c.Tier)}
	if c.Counts == account.FallbackCount {
		own.Key = keyname.UnverifiedKey(c.Key)
	}
	// A key that may not be used names no organization, so that it never gets a cached denial of the
	// organization instead of its own error.
	if c.SharesLimits() && c.Status == policy.Active {
		own.Organization = c.Organization.Name
	}
	return own
}

// Tiers returns the tiers that limit the caller: its own, and then that of Shared.
func (c *Caller) Tiers() []*limiter.Tier {
	return slices.DeleteFunc([]*limiter.Tier{c.Tier, c.Shared.Tier}, func(t *limiter.Tier) bool { return t == nil })
}

// SharesLimits reports whether the key has no limits of its own, so that its Tier is the organization's.
func (c *Caller) SharesLimits() bool { return c.Counts == account.SharedCount }

// IsUnverified reports whether the key has to be looked up, and the application has said nothing about it.
func (c *Caller) IsUnverified() bool { return c.Source == account.Nobody }

// IsCustomer reports whether the policy or the application knows the caller's key, or a trusted proxy
// has named the caller. A key whose lookup has failed is no customer's yet.
func (c *Caller) IsCustomer() bool { return c.IsKnown() || c.IsID && !c.IsUnverified() }
