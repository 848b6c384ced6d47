package gateway

import (
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter/contract"
)

// A caller is whom a request counts for, with what the gateway has found out about it.
type caller struct {
	route.Caller
	hash         lookup.Hash // of a listed or looked-up key
	lookedUpName string      // the application's name for the key

	// standIn says that Tier comes from the built-in policy, because the gateway has no policy file. Its
	// limits then say nothing about the caller.
	standIn      bool
	nodesMaxBody int64 // see applyNodesMaxBody
	countedHere  bool  // it is an address that the nodes can't count

	hidesKey        bool  // it is an address, but the upstream might read a key: see findHiddenKey
	planMaxBody     int64 // see findMaxBody
	judgedByAddress bool  // the verdict is about its address's status, wrong keys or preflights, not about its own count
}

// callerOf returns the request's caller, with its tier and status in the gateway's own policy. Without
// an API key that is the client's address, in the anonymous tier. The tier is nil for a key that the
// policy lacks although it requires known keys, and for one that is yet to be looked up.
func (r *rules) callerOf(in *request) caller {
	p := r.Policy
	c := caller{standIn: p.BuiltIn()}
	if in.key.Text != "" {
		res, _ := p.Resolve(in.key.Text, "") // no error: without a default tier, an unlisted key is rejected or looked up
		c.Key, c.IsID, c.hash, c.Plan = in.key.Text, in.key.IsID, res.SHA256, account.Unverified()
		if !res.LookUp {
			c.UsePlan(p, account.OfKey(&res))
		}
		return c
	}
	c.Key, c.Anonymous, c.TierName = in.addressKey(), true, r.anonymous.Named
	c.Tier, c.Status = r.anonymous.Local, policy.Active
	// The policy requires no address to be known, but may block one.
	if res := route.AddressEntry(p, c.Key, c.Tier); res.Known {
		c.Status, c.ListedTier = res.Status, res.Tier
	} else {
		c.countedHere = r.anonymous.OnlyLocal
	}
	return c
}

// restrictUnknownKey keeps a key that is accepted, but is no customer's, from a customer's privileges.
// Call it after the key's lookup.
//
// Anyone can make up a key, so only a customer gets the upstream's key, and only a customer is free of
// its address's limit on public routes. The gateway decides that from its own policy and lookups. It
// therefore holds whatever the nodes say, and also when they aren't asked. A gateway without a policy
// file has no upstream key for clients' keys, and asks the nodes on public routes: see visitor.go.
func (c *caller) restrictUnknownKey(r *rules, rule *route.Rule) {
	switch {
	case c.Anonymous || c.Status != policy.Active || c.IsCustomer():
	case c.IsUnverified() && (r.UpstreamKey != "" || rule.Public && r.anonymous.OnlyLocal):
		c.endFallback() // it may be a customer's, so it is told to retry
	case rule.Public && r.hasCustomers:
		c.Visitor = true
	case !rule.Public && r.UpstreamKey != "":
		c.Plan = account.Plan{}
	}
}

// rejection returns the error for a request that must not pass however much of its limit is left, such
// as one with an unknown key, or nil. rule and plain are the results of [route.Table.Match].
func (c *caller) rejection(in *request, rule *route.Rule, plain bool) *contract.Error {
	switch {
	case c.Status == policy.Suspended:
		return c.suspension()
	case c.lookupDenial() != client.NotDenied:
		e, _ := admit.Denial(c.lookupDenial(), 0)
		return &e
	case c.Anonymous && !(rule.Public && plain), c.hidesKey, c.Status != policy.Active:
		return &contract.Error{Code: contract.InvalidAPIKey}
	case !plain:
		return route.Ambiguous
	case strings.ContainsFunc(in.http.Header.Get("Upgrade"), httptext.Unprintable):
		return &contract.Error{Code: contract.InvalidRequest, Message: "The Upgrade header names no protocol."}
	case !rule.IsFor(c.Tier):
		return &contract.Error{Code: contract.Forbidden, Message: "The tier of " + c.tierOwner() + " may not use this endpoint."}
	}
	return c.bodyRejection(in.bodySize())
}

// memoryOwner returns the owner that the budget charges for the request's body. That is the address if neither
// the policy nor the application knows the key, because a client can invent any number of those.
func (c *caller) memoryOwner(in *request) string {
	if c.TierName == "" || c.IsUnverified() {
		return in.addressKey()
	}
	return c.Key
}

// suspension returns the error for a suspended caller.
func (c *caller) suspension() *contract.Error {
	cause := contract.Cause{Reason: client.KeySuspended.String()}
	if !c.Anonymous {
		cause.Subject = c.Subject()
	}
	return new(contract.Explain(cause))
}

// tierOwner returns whose tier decides what the caller may use, for a message.
func (c *caller) tierOwner() string {
	if c.SharesLimits() {
		return "this API key's organization"
	}
	return "this API key"
}
