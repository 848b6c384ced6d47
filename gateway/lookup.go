package gateway

import (
	"fmt"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
)

// The gateway looks up keys itself, because it needs a key's tier before it calls a node: for the
// route's tiers, max_body and the organization. It then names the tier in the call, and the nodes
// take only the status from their own lookup. See gatewayv1.LookedUp.

// LookupStatus returns how key lookups are going, or nil if the policy has no key_lookup.
func (g *Gateway) LookupStatus() *lookup.Status { return g.lookups.Status() }

// lookUp completes x.caller with the application's answer. For a key that isn't cached it blocks
// for LookupTimeout at most.
//
// It also runs on public and unlimited routes, and while limiting is off, so that invalid keys are
// rejected everywhere.
func (x *exchange) lookUp() {
	p := x.rules.Policy
	answer, pending := x.gateway.lookups.Get(p, x.caller.key, x.caller.hash)
	if pending != nil {
		lookup.Wait(x.request.Context(), x.rules.LookupTimeout, pending)
		answer = pending.Answer(p)
	}
	plan := answer.Plan()
	if !answer.Answered && p.KeyLookup().UseDefaultTier { // see fallback.go
		plan = plan.Fallback(p)
	}
	x.caller.usePlan(p, plan)
	x.lookedUpName = answer.Name
}

// verifyListed gives a listed key the status that the application has for it, and the quota and the
// status that are cached for its organization. It blocks only as [lookup.Cache.Verify] says, for
// LookupTimeout at most.
func (x *exchange) verifyListed() {
	c, p, cache := &x.caller, x.rules.Policy, x.gateway.lookups
	if p.KeyLookup() == nil {
		return
	}
	var answer lookup.Answer
	if c.Status != policy.Revoked && p.KeyLookup().Covers(c.key) {
		var pending *lookup.Pending
		if answer, pending = cache.Verify(p, c.key, c.hash, lookup.Patience); pending != nil {
			lookup.Wait(x.request.Context(), x.rules.LookupTimeout, pending)
			answer = pending.Verified(p)
		}
	}
	plan := c.Plan
	if listed, ok := p.Organization(c.Organization.Name); ok {
		o, _ := cache.Listed(p, listed)
		plan = plan.In(o, c.sharesLimits())
	}
	if plan = plan.RestrictedBy(answer.Plan()); plan.Status != c.Status {
		plan.Source = account.Application // the nodes may not know that, and would count the rejected request
	}
	c.usePlan(p, plan)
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
func (x *exchange) shareSuspension() {
	c, p := &x.caller, x.rules.Policy
	listed, ok := p.Organization(c.Organization.Name)
	if !ok || x.rules.LimitingOff || c.Organization.Status == listed.Status || p.Listed(c.hash).Known {
		return
	}
	if x.gateway.suspensions.Count(listed.Name, "", time.Now(), p.KeyLookup().TTL) > 0 {
		// The request is rejected whatever the result is.
		_, _ = x.gateway.limiter.Check(failopen.WithRejected(x.request.Context()), client.CheckRequest{Key: c.key, Cost: client.Cost(0)})
	}
}

// awaitsLookup reports whether the caller is rejected only because its key has no answer yet.
func (c *caller) awaitsLookup() bool { return c.lookupDenial() == client.LookupPending }

// reloadLookupFiles reads the token and the CA for key lookups at once.
func (g *Gateway) reloadLookupFiles() error {
	err := g.lookups.Reload()
	if err == nil {
		return nil
	}
	g.log.Error("rejected the token file or CA file for key lookups, keeping the previous version", "error", err.Error())
	return fmt.Errorf("the gateway rejected the token file or CA file for key lookups and is keeping the previous version: %w", err)
}
