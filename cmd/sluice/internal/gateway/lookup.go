package gateway

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/account"
	"github.com/overten/sluice/server/lookup"
)

// The gateway looks up keys itself, because it needs a key's tier before it calls a node: for the
// route's tiers, max_body and the organization. It then names the tier in the call, and the nodes
// accept that without waiting for a lookup of their own. See package lookedup.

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

// updateOrganization gives a listed key the quota and the status that the application has for its
// organization, as far as they are cached. It never blocks.
func (x *exchange) updateOrganization() {
	c, p := &x.caller, x.rules.Policy
	listed, _ := p.Organization(c.Organization.Name)
	o, _ := x.gateway.lookups.Listed(p, listed)
	plan := c.In(o, c.sharesLimits())
	if plan.Status != c.Status { // the nodes may not know that, and would count the rejected request
		plan.Source = account.Application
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

// looksUpAllKeys reports whether every API key that the gateway accepts is listed or looked up.
func (c *Config) looksUpAllKeys() bool {
	l := c.Policy.KeyLookup()
	if len(c.KeyPrefixes) == 0 {
		return l.Covers("")
	}
	return !slices.ContainsFunc(c.KeyPrefixes, func(prefix string) bool { return !l.Covers(prefix) })
}

// rejectsUnknownKeys reports whether a key passes only if the policy or the application knows it.
func (c *Config) rejectsUnknownKeys() bool { return c.Policy.RequireKnownKeys() || c.looksUpAllKeys() }

// lookupMistakes returns the probable mistakes in how c and its policy's key_lookup fit together.
func (c *Config) lookupMistakes() (all []Mistake) {
	l := c.Policy.KeyLookup()
	if l == nil {
		return nil
	}
	overlaps := func(own string) bool {
		return l.Covers(own) || slices.ContainsFunc(l.Prefixes, func(prefix string) bool { return strings.HasPrefix(prefix, own) })
	}
	if len(c.KeyPrefixes) > 0 && !slices.ContainsFunc(c.KeyPrefixes, overlaps) {
		all = append(all, Mistake{Text: "no key will be looked up, because key_prefixes does not overlap with the policy's key_lookup.prefixes: " +
			"add the policy's prefixes to key_prefixes"})
	}
	if l.UseDefaultTier && c.UpstreamKey != "" {
		all = append(all, Mistake{Text: "while key lookups are failing or slow, anyone can call the upstream with a random key, " +
			"at the expense of the key in upstream_key_file: set key_lookup.on_failure to deny in the policy"})
	}
	return all
}

// lookedUpMetadata adds lookedup.Metadata to every call and stream of a connection. It is sent even
// without a key_lookup, because a reload can add one while streams are open.
type lookedUpMetadata map[string]string

func (m lookedUpMetadata) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return m, nil
}

func (lookedUpMetadata) RequireTransportSecurity() bool { return false }
