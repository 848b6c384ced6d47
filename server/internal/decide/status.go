package decide

import (
	"crypto/sha256"
	"strings"
	"time"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/keyname"
)

// This file applies the most severe status to an item whose limits don't come from this node's own
// lookup, but from the policy, a gateway or the call. A listed key also gets what its entry doesn't name.
// customer/lookup/verify.go says when it waits.

// gatewayPatience replaces lookup.Patience for a gateway's call, which has waited for a lookup already.
const gatewayPatience = 250 * time.Millisecond

// verifyKey is the last step of start for such an API key. of is what the policy says about it.
func (r *resolver) verifyKey(it *resolved, item *Item, of *policy.Resolution) {
	p := r.rules.policy
	organization := "" // as a gateway names it
	if it.plan.Source == account.Gateway {
		organization = item.Organization
	}
	if it.plan.Status == policy.Revoked || organization == "" && !p.KeyLookup().Covers(item.Key) {
		return
	}
	answer, pending, hash := r.askForStatus(it, item, of)
	switch {
	case pending == nil || r.lookups.wait == SkipLookups:
		r.restrictByAnswer(it, &answer, organization)
	case r.lookups.wait == DeferLookups && it.plan.Source == account.Gateway:
		// The gateway has verified the key. If it had to repeat the call for each key that a restarted
		// node lacks, a slow application would deny customers.
		r.restrictByAnswer(it, &answer, organization)
	case r.lookups.wait == DeferLookups:
		r.use(it, account.Unverified())
		it.asksAgain = true
	default:
		r.await(it, hash, pending, nil)
		it.unfinished.verification = &verification{pending, strings.Clone(organization)}
	}
}

// A verification is the lookup of a key that has a plan without it.
type verification struct {
	pending      *lookup.Pending
	organization string // the ID that a gateway has sent with the key, or ""
}

// askForStatus returns the result of [lookup.Cache.Verify] for the item's key, and the hash that it has used.
func (r *resolver) askForStatus(it *resolved, item *Item, of *policy.Resolution) (lookup.Answer, *lookup.Pending, lookup.Hash) {
	p, key, hash, verify := r.rules.policy, item.Key, of.SHA256, r.service.Lookups.Verify
	switch {
	case keyname.IsUnverifiedKey(key) && p.KeyLookup() != nil: // a gateway's lookup has just failed, so a new key may be a made-up one
		var ok bool
		if key, ok = keyname.APIKeyOf(key); !ok {
			return lookup.Answer{}, nil, hash
		}
		hash, verify = sha256.Sum256([]byte(key)), r.service.Lookups.VerifyCached
		r.restrict(it, account.OfKey(new(p.Listed(hash))))
	case !keyname.IsAPIKey(key) || !p.KeyLookup().Covers(key):
		return lookup.Answer{}, nil, hash
	case !of.Known && !of.LookUp: // the call's tier has any_key, so the key may be anything, such as a login
		hash, verify = sha256.Sum256([]byte(key)), r.service.Lookups.VerifyCached
	}
	patience := lookup.Patience
	if r.callerIsGateway() {
		patience = gatewayPatience
	}
	answer, pending := verify(p, key, hash, patience)
	if running := r.lookups.running[hash]; running != nil { // so that the checks of a key stay in order
		pending = running
	}
	return answer, pending, hash
}

// restrictByAnswer applies what the application says about the item's key. organization is the ID that a
// gateway has sent with the key, or "".
func (r *resolver) restrictByAnswer(it *resolved, answer *lookup.Answer, organization string) {
	r.restrict(it, answer.Plan())
	it.explainIfNeeded()
	if organization != "" && organization != answer.Organization.Name {
		r.restrictByOrganization(it, organization)
	}
}

// restrictByOrganization applies the status that the policy and the cache have for an organization that a gateway names.
func (r *resolver) restrictByOrganization(it *resolved, id string) {
	p, cache := r.rules.policy, r.service.Lookups
	if listed, ok := p.Organization(id); ok {
		o, _ := cache.Listed(p, listed)
		r.restrict(it, account.OfOrganization(o, account.Policy))
	} else if last := cache.LastOrganization(p, id); last.Answered {
		r.restrict(it, account.OfOrganization(last.Organization, account.Application))
	}
}

// restrict gives the item the result of [account.Plan.Over].
func (r *resolver) restrict(it *resolved, other account.Plan) {
	if plan := it.plan.Over(other); plan != it.plan {
		r.use(it, plan)
	}
}
