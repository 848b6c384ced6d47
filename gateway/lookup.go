package gateway

import (
	"strconv"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// The gateway looks up keys itself, because it needs a key's tier before it calls a node: for the
// route's tiers, max_body and the organization. It then names the tier in the call, and the nodes
// take only the status from their own lookup. See gatewayv1.LookedUp.

// LookupStatus returns how key lookups are going, or nil if the policy has no key_lookup.
func (g *Gateway) LookupStatus() *lookup.Status { return g.lookups.Status() }

// lookUp completes the caller's plan with what the application says about its key. For a key that
// isn't cached it blocks for LookupTimeout at most.
//
// It also runs on public and unlimited routes, and while limiting is off, so that invalid keys are
// rejected everywhere.
func (c *caller) lookUp(in *request) {
	switch {
	case c.IsLookedUp():
		c.fetchPlan(in)
	case c.Source == account.Policy && !c.Anonymous:
		c.verifyListed(in)
	}
}

// fetchPlan gives a key that the policy doesn't list the plan that the application has for it.
func (c *caller) fetchPlan(in *request) {
	p := in.rules.Policy
	answer, pending := in.gateway.lookups.Get(p, c.Key, c.hash)
	if pending != nil {
		in.awaitLookups(pending)
		answer = pending.Answer(p)
	}
	plan := answer.Plan()
	if !answer.Answered && p.KeyLookup().UseDefaultTier { // see fallback.go
		plan = plan.Fallback(p)
	}
	c.UsePlan(p, plan)
	c.lookedUpName = answer.Name
}

// verifyListed gives a listed key the status that the application has for it and whatever its entry
// doesn't name, and the quota and the status that are cached for its organization.
// It blocks only as [lookup.Cache.Verify] says, for
// LookupTimeout at most.
func (c *caller) verifyListed(in *request) {
	p, cache := in.rules.Policy, in.gateway.lookups
	if p.KeyLookup() == nil {
		return
	}
	var answer lookup.Answer
	if c.Status != policy.Revoked && p.KeyLookup().Covers(c.Key) {
		var pending *lookup.Pending
		if answer, pending = cache.Verify(p, c.Key, c.hash, lookup.Patience); pending != nil {
			in.awaitLookups(pending)
			answer = pending.Verified(p)
		}
	}
	plan := c.Plan
	if listed, ok := p.Organization(c.Organization.Name); ok {
		o, _ := cache.Listed(p, listed)
		plan = plan.In(o, c.SharesLimits())
	}
	lookedUp := answer.Plan()
	if plan = plan.Over(lookedUp); plan.Status != c.Status {
		plan.Source = account.Application // the nodes may not know that, and would count the rejected request
	}
	c.UsePlan(p, plan)
	if plan.Status == policy.Active && lookedUp.Tier != nil {
		c.TierName = tierBelowEntry(&plan, &lookedUp)
	}
}

// tierBelowEntry returns the tier to send for a listed key that the application knows too. The nodes apply
// the key's entry to it, so the plan is right even if their own lookup is late.
func tierBelowEntry(plan, lookedUp *account.Plan) string {
	if plan.Counts == account.SharedCount {
		return policy.LookupName(plan.Tier)
	}
	name := plan.Tier.Name()
	if lookedUp.Counts != account.SharedCount {
		name, _ = limiter.CutRenewalDay(policy.LookupName(lookedUp.Tier))
	}
	if day := plan.Tier.RenewsOn(); day > 1 {
		return name + "@" + strconv.Itoa(day)
	}
	return name
}

// lookupDenial returns why the lookup rejects the caller, or NotDenied. The nodes must not be
// called about such a key: they would wait for a lookup, and the call might fail open.
func (c *caller) lookupDenial() client.Reason {
	if !c.IsLookedUp() {
		return client.NotDenied
	}
	return client.Reason(c.Refusal())
}

// shareSuspension makes the nodes look the caller's key up, once in each TTL, if its organization is listed
// in the policy and is suspended in the application. They learn such a status only from a looked-up key,
// and need it for the organization's listed keys.
func (c *caller) shareSuspension(in *request) {
	p := in.rules.Policy
	listed, ok := p.Organization(c.Organization.Name)
	if !ok || in.rules.LimitingOff || c.Organization.Status == listed.Status || p.Listed(c.hash).Known {
		return
	}
	if in.gateway.suspensions.Count(listed.Name, "", time.Now(), p.KeyLookup().TTL) > 0 {
		// The request is rejected whatever the result is.
		_, _ = in.gateway.limiter.Check(failopen.WithRejected(in.http.Context()), client.CheckRequest{Key: c.Key, Cost: client.Cost(0)})
	}
}

// awaitsLookup reports whether the caller is rejected only because its key has no answer yet.
func (c *caller) awaitsLookup() bool { return c.lookupDenial() == client.LookupPending }
