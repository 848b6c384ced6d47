package decide

import (
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
)

// This file tells the key table how much room each count is entitled to: see limiter/secondary.go.
//
// A customer's own count and its organization's have ClassCustomer. Any other count has a sponsor if it
// is a scope of a customer's key, or if the same request also names a customer.

// noteRoom sets what classify needs to know about the item's key. of is what the policy says about it.
func (r *resolver) noteRoom(it *resolved, item *Item, of *policy.Resolution) {
	switch {
	case keyname.IsItem(item.Key):
		it.classIfUnknown = limiter.ClassItem
	case keyname.IsAddress(item.Key):
		it.classIfUnknown = limiter.ClassSecondary
	default:
		it.classIfUnknown = r.rules.coverage.UnknownKeyClass()
	}
	it.isMadeUp = of.LookUp && !keyname.IsAPIKey(item.Key)
	if item.Scope != "" {
		it.unscoped = &unscopedKeys{own: r.service.Hasher.Key(item.Key)}
		it.scopeOf = it.unscoped.own.Sponsor()
		if item.TierIsForScope {
			it.unscoped.tierOfScope, _ = r.rules.policy.OfCall(item.Tier) // start reports an unknown tier
		}
	}
}

// classify gives the item's tier the class of its count. The item must have an active plan.
func (r *resolver) classify(it *resolved) {
	switch {
	case !it.isCustomer():
		it.tier = it.tier.For(it.classIfUnknown)
	case it.scopeOf != 0 && !it.countsForOrganization(): // a customer may have any number of scopes
		it.tier, it.sponsor = it.tier.For(limiter.ClassUnlisted), r.sponsorOf(it)
	}
}

// isCustomer reports whether the item has an active plan from the policy or the application.
func (it *resolved) isCustomer() bool {
	switch it.plan.Source {
	case account.Caller, account.Nobody:
		return false
	case account.Gateway: // it also names a tier for addresses, items and unverified keys
		return it.countsForOrganization() || !it.isMadeUp && it.refused == limiter.ReasonNone
	}
	return it.refused == limiter.ReasonNone
}

// sponsorOf returns the sponsor that stands for a customer. All keys of an organization have the same.
func (r *resolver) sponsorOf(customer *resolved) limiter.Sponsor {
	switch id := customer.plan.Organization.Name; {
	case customer.countsForOrganization():
		return customer.key.Sponsor()
	case id != "":
		return r.service.Hasher.Organization(id).Sponsor()
	case customer.scopeOf != 0:
		return customer.scopeOf
	}
	return customer.key.Sponsor()
}

// assignSponsor makes the customer among the items of one request the sponsor of the other keys.
func (r *resolver) assignSponsor(all []resolved) {
	var customer *resolved
	for i := range all {
		if it := &all[i]; it.isCustomer() && (customer == nil || it.namesOrganization()) {
			customer = it
		}
	}
	for i := range all {
		if it := &all[i]; customer != nil && !it.isCustomer() {
			it.sponsor = r.sponsorOf(customer)
		}
	}
}
