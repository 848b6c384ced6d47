package decide

import (
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
)

// This file finds the plans that take more than the policy's entry for a key: those of looked-up keys,
// of organizations, and of their keys. It fetches the entries, and package account combines them.

// MaxQuotaLimits is how many limits an Item.Quota may have.
const MaxQuotaLimits = limiter.MaxTierMeters + 1

// startWithoutTier is the rest of start if Policy.Resolve has returned cause. That is the item's error, unless
// a gateway has sent a customer's tier that this node's policy has removed, or doesn't have yet.
func (r *resolver) startWithoutTier(it *resolved, item *Item, cause error) error {
	if !errors.Is(cause, policy.ErrUnknownTier) || !r.isFromGateway(item) {
		return r.unknownTier(item, it.place, cause)
	}
	of, _ := r.rules.policy.Resolve(item.Key, "") // after an error the key is neither listed nor looked up
	r.identify(it, item, &of)
	switch _, err := r.rules.policy.OfLookup(item.Tier); {
	case err == nil && (of.LookUp || of.Known):
		return r.startCustomer(it, item, &of)
	case of.LookUp && keyname.IsAPIKey(item.Key): // the cache may have the customer's last tier, and reports the missing one
		return r.startLookup(it, item)
	}
	return r.unknownTier(item, it.place, cause)
}

// isCustomerOfGateway reports whether a gateway has sent the item for an API key that the application may know.
func (r *resolver) isCustomerOfGateway(item *Item) bool {
	return r.isFromGateway(item) && keyname.IsAPIKey(item.Key) && r.rules.policy.KeyLookup().Covers(item.Key)
}

// isClientAddress reports whether a gateway has sent the address of a client without a key.
func (r *resolver) isClientAddress(item *Item) bool {
	return keyname.IsAddress(item.Key) && r.callerIsGateway()
}

// resolutionOfAddress gives such an address the tier that the gateway names, or else the default tier.
// It needn't be a known key, because the gateway serves it on public routes anyway.
func resolutionOfAddress(p *policy.Policy, name string) policy.Resolution {
	tier := p.DefaultTier()
	if name != "" {
		tier, _ = p.OfCall(name) // Resolve has found it
	}
	if tier == nil {
		return policy.Resolution{}
	}
	return policy.Resolution{Tier: tier, Status: policy.Active}
}

// guessedAddressTier is the tier that a gateway of 0.6.0 without a policy tries first for an address.
const guessedAddressTier = "pro"

// unknownTier returns the error of an item that has no tier. It counts and logs that, unless a gateway is
// finding out whether there is a tier for addresses, in which case no request fails.
func (r *resolver) unknownTier(item *Item, place int, cause error) error {
	isGuess := (item.Tier == "" || item.Tier == guessedAddressTier) && r.isClientAddress(item)
	if !isGuess {
		r.recordUnknownTier(item.Tier)
	}
	return unresolved(cause, r.field(place))
}

// startCustomer is the rest of start for a key that the application may know, or that has an organization.
// of is what the policy says about it.
func (r *resolver) startCustomer(it *resolved, item *Item, of *policy.Resolution) error {
	plan := account.OfKey(of)
	switch fromGateway := r.isFromGateway(item); {
	case of.LookUp && !fromGateway:
		return r.startLookup(it, item)
	case of.LookUp, fromGateway && item.Organization != "" && !of.Known && of.Status == policy.Active:
		plan = r.planOfGateway(item)
	case of.Organization != nil:
		// A gateway may have got a changed policy first, in which the key has no tier of its own. It then
		// doesn't name the organization in a second item, so nobody else would count that.
		shared := of.OrganizationOnly || fromGateway && item.Organization == of.Organization.Name
		o, _ := r.service.Lookups.Listed(r.rules.policy, of.Organization) // a listed key waits only for its own lookup
		plan = plan.In(o, shared)
	case of.Known && fromGateway && item.Organization != "": // this node's own lookup may take too long
		lookedUp := r.planOfGateway(item)
		lookedUp.Source, lookedUp.Organization.Name = account.Application, strings.Clone(item.Organization)
		plan = plan.Over(lookedUp)
	}
	if of.Known && item.Organization == "" && r.isCustomerOfGateway(item) {
		plan = plan.Over(r.lookupOfGateway(item))
	}
	if err := r.usePlanFor(it, item, plan); err != nil {
		return err
	}
	r.verifyKey(it, item, of)
	return nil
}

// usePlanFor is the end of start: it uses the plan, with the quota that a gateway has sent, and validates the units.
func (r *resolver) usePlanFor(it *resolved, item *Item, plan account.Plan) error {
	takesQuota := plan.Source == account.Gateway || plan.Counts == account.SharedCount || plan.Counts == account.OrganizationCount
	if item.Quota != nil && takesQuota && plan.Tier != nil && r.isFromGateway(item) {
		quota, err := limiter.NewQuota(item.Quota)
		if err != nil {
			return r.field(it.place).Named("quota").OutOfRange("%v", err)
		}
		plan = plan.WithQuota(quota)
	}
	r.use(it, plan)
	if plan.Source == account.Gateway { // the ID may be in the item's memory, which will hold other requests
		it.plan.Organization = policy.Organization{}
	}
	return r.resolveUnits(it, item)
}

// planOfGateway returns the plan of a key that a gateway has looked up itself. The item's tier must be valid.
func (r *resolver) planOfGateway(item *Item) account.Plan {
	e := account.Entry{Key: account.Terms{Tier: item.Tier, Status: policy.Active}}
	if item.Organization != "" {
		e.Key.Tier, e.OrganizationID, e.Organization = "", item.Organization, e.Key
	}
	plan, _ := account.OfEntry(r.rules.policy, &e)
	plan.Source = account.Gateway
	return plan
}

// lookupOfGateway returns what a gateway has sent about a listed key from its lookup: the tier, the billing
// day and the quota. This node's own lookup replaces that, but may take too long.
func (r *resolver) lookupOfGateway(item *Item) account.Plan {
	tier, day := limiter.CutRenewalDay(item.Tier)
	terms := account.Terms{Tier: tier, Status: policy.Active, RenewsOn: uint8(day)} //nolint:gosec // at most 31
	if item.Quota != nil {
		terms.Quota, _ = limiter.NewQuota(item.Quota) // a gateway sends only valid ones
	}
	plan, _ := account.OfEntry(r.rules.policy, &account.Entry{Key: terms}) // without a tier it changes nothing
	return plan
}

// isOrganization reports whether an item names an organization, in the usual form or in a gateway's.
func (r *resolver) isOrganization(item *Item) bool {
	id, ok := keyname.OrganizationID(item.Key)
	return item.namesOrganization() || ok && id != "" && r.isFromGateway(item)
}

// startOrganization is the rest of start for an item that names an organization. If one of the keys
// belongs to that, its plan is used, so that the call has the same limits as a proxy's request with that key.
func (r *resolver) startOrganization(it *resolved, item *Item, keys []resolved) error {
	if !item.namesOrganization() {
		return r.startOrganizationOfGateway(it, item, keys)
	}
	p := r.rules.policy
	it.named = r.service.Hasher.Organization(item.Key)
	listed, isListed := p.Organization(item.Key)
	if !isListed && p.KeyLookup() == nil {
		return r.unknownTier(item, it.place, policy.ErrUnknownOrganization)
	}
	switch member, rejected := memberOf(item.Key, keys), withoutOrganization(keys); {
	case member != nil:
		if !isListed {
			it.listed = member.listed
		}
		return r.usePlanFor(it, item, member.plan.OfItsOrganization(p))
	case isListed:
		r.startListed(it, listed)
	case rejected != nil: // it may be this key's organization
		r.use(it, account.Plan{Status: rejected.Status, Source: rejected.Source})
	default:
		if err := r.startSearch(it, item.Key); err != nil {
			return err
		}
	}
	return r.usePlanFor(it, item, it.plan)
}

// startOrganizationOfGateway is for an organization that the policy doesn't list, and whose tier a gateway names.
func (r *resolver) startOrganizationOfGateway(it *resolved, item *Item, keys []resolved) error {
	id, _ := keyname.OrganizationID(item.Key)
	tier, err := r.rules.policy.OfLookup(item.Tier)
	if errors.Is(err, policy.ErrUnknownTier) && r.rules.policy.KeyLookup() != nil { // as for an entry with this tier
		r.recordUnknownTier(item.Tier)
		return r.usePlanFor(it, item, account.OfOrganization(policy.Organization{}, account.Nobody))
	}
	if err != nil {
		return r.unknownTier(item, it.place, err)
	}
	if it.named = r.service.Hasher.Organization(id); it.place > 0 && len(keys) > 0 {
		it.listed = keys[0].listed // a gateway names the key first
	}
	o := policy.Organization{Name: id, Tier: tier, Status: policy.Active}
	if err := r.usePlanFor(it, item, account.OfOrganization(o, account.Gateway)); err != nil {
		return err
	}
	r.restrictByOrganization(it, id)
	return nil
}

// memberOf returns one of the keys that belongs to the organization with this ID, or nil. It prefers a
// looked-up key, whose answer is current.
func memberOf(id string, keys []resolved) (member *resolved) {
	for i := range keys {
		plan := &keys[i].plan
		if plan.Organization.Name == id && plan.Counts != account.OrganizationCount && (member == nil || plan.IsLookedUp() && !member.plan.IsLookedUp()) {
			member = &keys[i]
		}
	}
	return member
}

// withoutOrganization returns the rejection of a looked-up key whose organization may not be known, or nil.
func withoutOrganization(keys []resolved) *account.Plan {
	i := slices.IndexFunc(keys, func(it resolved) bool {
		return it.plan.Counts != account.OrganizationCount && (it.plan.Source == account.Nobody || it.plan.IsLookedUp() && it.refused != limiter.ReasonNone)
	})
	switch {
	case i < 0:
		return nil
	case keys[i].plan.Source == account.Nobody:
		return new(account.Unverified())
	}
	return &keys[i].plan
}

// chooseCount is the part of use for an active plan that has more than the key's own count.
//
// This is where a key without limits of its own becomes its organization, and is an ordinary item for a
// single count from then on. A key with both gets a companion: see organization.go.
func (r *resolver) chooseCount(it *resolved) {
	switch id := it.plan.Organization.Name; it.plan.Counts {
	case account.SharedCount:
		it.key = r.service.Hasher.Organization(id)
		_, it.listedOrganization = r.rules.policy.Organization(id)
	case account.OrganizationCount:
		_, it.listedOrganization = r.rules.policy.Organization(id)
	case account.BothCounts:
		it.addsOrganization = !it.keyOnly
	case account.FallbackCount:
		it.key = it.unfinished.fallback
	}
}

// isMember reports whether the item's key counts only for its organization.
func (it *resolved) isMember() bool {
	return it.plan.Counts == account.SharedCount && it.refused == limiter.ReasonNone
}

// namesOrganization reports whether the item names an active organization, rather than one of its keys.
func (it *resolved) namesOrganization() bool {
	return it.plan.Counts == account.OrganizationCount && it.refused == limiter.ReasonNone && !it.isCompanion
}

// countsForOrganization reports whether it.key is an organization's.
func (it *resolved) countsForOrganization() bool {
	return it.isMember() || it.plan.Counts == account.OrganizationCount && it.refused == limiter.ReasonNone
}

// addsUp reports whether the item takes one key's units from its organization.
func (it *resolved) addsUp() bool { return it.countsForOrganization() && !it.namesOrganization() }

// hashOfCount returns the SHA-256 by which operators' tools find the name of it.key. A looked-up
// organization is found by that of one of its keys.
func (it *resolved) hashOfCount() [sha256.Size]byte {
	if it.listedOrganization {
		return [sha256.Size]byte{}
	}
	return it.listed
}
