package decide

import (
	"crypto/sha256"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/lookup"
)

// An account is what the policy, the application or a gateway says about an API key.
type account struct {
	tier         *limiter.Tier
	status       policy.Status       // takes the organization's into account
	organization policy.Organization // its Name is empty if the key has none
	// organizationOnly says that the key has no limits of its own, and tier is the organization's.
	organizationOnly bool
}

func listedAccount(r *policy.Resolution) account {
	a := account{tier: r.Tier, status: r.Status, organizationOnly: r.OrganizationOnly}
	if r.Organization != nil {
		a.organization = *r.Organization
	}
	return a
}

func answeredAccount(a *lookup.Answer) account {
	return account{a.Tier, a.Status, a.Organization, a.OrganizationOnly}
}

// useGatewayAccount is useAccount for a key that a gateway has looked up itself. Resolve must have
// accepted the item's tier.
func (c *Call) useGatewayAccount(it *resolved, item *Item) {
	tier, _ := c.rules.policy.OfCall(item.Tier)
	a := account{tier: tier, status: policy.Active}
	if item.Organization != "" {
		o := policy.Organization{Name: item.Organization, Tier: tier, Status: policy.Active}
		if listed, ok := c.rules.policy.Organization(o.Name); ok {
			o = *listed
		}
		a = account{o.Tier, o.Status, o, true}
	}
	c.useAccount(it, &a, nil)
}

// useAccount gives an item the tier and status of its key's account. it.key must be the key's own.
//
// This is the one place where a key without limits of its own becomes its organization. From here on
// the item is an ordinary one for a single count. For any other key of an organization, useAccount
// leaves it to the caller to count the organization too. If organization is not nil, it gets the key's.
func (c *Call) useAccount(it *resolved, a *account, organization *policy.Organization) {
	it.tier, it.refused = a.tier, refusalOf(a.status)
	o := &a.organization
	if organization != nil {
		*organization = *o
	}
	switch {
	case a.status == policy.Suspended && o.Status == policy.Suspended:
		it.subject = contract.OrganizationSubject
	case a.status == policy.Suspended:
		it.subject = contract.KeySubject
	case a.status != policy.Active:
	case a.organizationOnly:
		it.member, it.organizationOnly = it.key, true
		c.countAs(it, o.Name)
	case o.Name != "":
		it.subject, it.skipsOrganization = contract.KeySubject, true
	}
}

// countAs makes an item count for the organization with this ID.
func (c *Call) countAs(it *resolved, id string) {
	it.key, it.subject = c.service.Hasher.Organization(id), contract.OrganizationSubject
	_, it.listedOrganization = c.rules.policy.Organization(id)
}

// countsForOrganization reports whether it.key is an organization's.
func (it *resolved) countsForOrganization() bool {
	return it.subject == contract.OrganizationSubject && it.refused == limiter.ReasonNone
}

// namesOrganization reports whether the item names an organization, rather than one of its keys.
func (it *resolved) namesOrganization() bool {
	return it.countsForOrganization() && !it.organizationOnly
}

// hashOfCount returns the SHA-256 by which operators' tools find the name of it.key. A looked-up
// organization is found by that of one of its keys.
func (it *resolved) hashOfCount() [sha256.Size]byte {
	if it.listedOrganization {
		return [sha256.Size]byte{}
	}
	return it.listed
}

// warnOfSkippedOrganization warns once that a call has counted a key but not its organization.
func (c *Call) warnOfSkippedOrganization(it *resolved) {
	warned := &c.service.warnedOfSkipped
	isGateway := it.lookedUp && c.callerLooksUp()
	if isGateway {
		warned = &c.service.warnedOfGateway
	}
	switch {
	case warned.Load() || !it.takesUnits() || warned.Swap(true):
	case isGateway:
		c.service.Log.Warn("a sluice gateway is not looking up keys that the nodes look up, " +
			"so its requests don't count toward those keys' organizations: give the gateway the same policy file as the nodes")
	default:
		c.service.Log.Warn("a call counted a key that has limits of its own, but not the key's organization: "+
			"remove the key's tier so that it has only its organization's limits, or name both in CheckAll or AcquireAll",
			"call", c.method.String(), c.nameOf(it))
	}
}

// takesUnits reports whether an item stands for a request. A peek doesn't. Nor does an
// acquisition with the shortest TTL, by which clients find a lease whose response was lost.
func (it *resolved) takesUnits() bool {
	if it.lease != nil {
		return it.lease.TTL > limiter.MinTTL
	}
	return it.cost > 0 || it.takesMeters()
}
