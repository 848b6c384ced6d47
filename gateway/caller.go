package gateway

import (
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// A caller is the API key that a request counts for, or the client's address if the request has no key.
type caller struct {
	key     string // the API key, or the result of addressKeyOf
	address bool   // the request has no API key
	isID    bool   // key is no secret, but the ID by which a trusted proxy names the customer
	named   string // tier to send to the limiter; empty: the node's default
	// Plan has no Tier if the policy requires keys to be listed, and does not list this one.
	account.Plan
	shared sharedLimit // zero unless the key has an organization and limits of its own

	// standIn says that Tier comes from the built-in policy, because the gateway has no policy file. Its
	// limits then say nothing about the caller.
	standIn      bool
	nodesMaxBody int64 // see applyNodesMaxBody
	countedHere  bool  // it is an address that the nodes can't count

	hidesKey        bool  // it is an address, but the upstream might read a key: see findHiddenKeys
	visitor         bool  // the key is no customer's and the route is public, so its address's limits apply too
	visitorsMaxBody int64 // the max_body of that address; 0: none
	judgedByAddress bool  // the verdict is about its address's status or wrong keys, not about its own count

	hash lookup.Hash // of a listed key, or of a looked-up one, whose Plan comes from exchange.lookUp
}

// A sharedLimit is an organization whose limits a request must fit in addition to those of its key.
type sharedLimit struct {
	key, named string // to send to the limiter
	tier       *limiter.Tier
}

// check returns the organization's part of a request, without a cost.
func (s *sharedLimit) check() client.CheckRequest {
	return client.CheckRequest{Key: s.key, Tier: s.named, Quota: quotaOf(s.tier)}
}

// quotaOf returns the quota to send to the limiter with the name of tier, which may be nil.
func quotaOf(tier *limiter.Tier) string {
	if tier == nil {
		return ""
	}
	return tier.Quota().String()
}

// tiers returns the tiers that limit c: its own, and then that of c.shared.
func (c caller) tiers() []*limiter.Tier {
	return slices.DeleteFunc([]*limiter.Tier{c.Tier, c.shared.tier}, func(t *limiter.Tier) bool { return t == nil })
}

// usePlan gives the caller a plan, and the names by which the limiter knows its tiers.
func (c *caller) usePlan(p *policy.Policy, plan account.Plan) {
	c.Plan = plan
	switch {
	case plan.Source == account.Policy:
		c.named = plan.Tier.Name()
	case plan.IsLookedUp() && plan.Status == policy.Active:
		c.named = policy.NameWithRenewalDay(plan.Tier)
	default:
		return
	}
	if o := &plan.Organization; plan.Counts == account.BothCounts {
		c.shared = sharedLimit{o.Name, policy.OrganizationTier, o.Tier}
		if _, listed := p.Organization(o.Name); !listed {
			c.shared = sharedLimit{keyname.OrganizationKey(o.Name), policy.NameWithRenewalDay(o.Tier), o.Tier}
		}
	}
}

// isUnverified reports whether the key has to be looked up, and the application has said nothing about it.
func (c *caller) isUnverified() bool { return c.Source == account.Nobody }

// sharesLimits reports whether the key has no limits of its own, so that its Tier is the organization's.
func (c *caller) sharesLimits() bool { return c.Counts == account.SharedCount }

// countedOrganization returns the organization that the caller's requests count for in place of its
// key, or "". A key that may not be used has none, so that it never gets a remembered denial of
// the organization instead of its own error.
func (c *caller) countedOrganization() string {
	if c.sharesLimits() && c.Status == policy.Active {
		return c.Organization.Name
	}
	return ""
}

// peek returns a check of the caller's key that takes nothing.
func (c *caller) peek() client.CheckRequest {
	return client.CheckRequest{Key: c.countedKey(), Tier: c.named, Organization: c.countedOrganization(), Quota: quotaOf(c.Tier), Cost: client.Cost(0)}
}

// suspension returns the error for a suspended caller.
func (c *caller) suspension() *contract.Error {
	cause := contract.Cause{Reason: client.KeySuspended.String()}
	if !c.address {
		cause.Subject = c.Subject()
	}
	return new(contract.Explain(cause))
}

// tierOwner returns whose tier decides what the caller may use, for a message.
func (c *caller) tierOwner() string {
	if c.sharesLimits() {
		return "this API key's organization"
	}
	return "this API key"
}

// callerOf returns the caller of req, with its tier and status in the gateway's own policy. It asks no node. Without an API
// key the caller is the client's address, in the anonymous tier. The tier is nil for a key that the policy lacks although it
// requires known keys, and for one that is yet to be looked up.
func (r *rules) callerOf(req *http.Request) caller {
	p := r.Policy
	found := r.keyOf(req)
	if found.Text == "" {
		key := r.addressKeyOf(req)
		c := caller{
			key: key, address: true, named: r.addressTierName(), standIn: p.BuiltIn(),
			Tier: r.anonymous.Local, Status: policy.Active,
		}
		// The policy requires no address to be known, but may block one.
		if res, _ := p.Resolve(key, ""); res.Known { // a listed key causes no error
			c.Status = res.Status
		} else {
			c.countedHere = r.anonymous.Named == ""
		}
		return c
	}
	return r.callerWithKey(found)
}

// callerWithKey is callerOf for a request with an API key.
func (r *rules) callerWithKey(found keysource.Key) caller {
	p, key := r.Policy, found.Text
	res, _ := p.Resolve(key, "") // no error: without a default tier, an unlisted key is rejected or looked up
	c := caller{key: key, isID: found.IsID, hash: res.SHA256, standIn: p.BuiltIn(), Plan: account.Unverified()}
	if !res.LookUp {
		c.usePlan(p, account.OfKey(&res))
	}
	return c
}

// staticRefusal returns the error for a request that must not pass however much of its limit is left, such as one with an
// unknown key. It returns nil if there is no such reason. route and plain are the results of RouteTable.Match.
func (x *exchange) staticRefusal(route *config.Route, plain bool) *contract.Error {
	r, c := x.request, x.caller
	switch {
	case c.Status == policy.Suspended:
		return c.suspension()
	case c.lookupDenial() != client.NotDenied:
		e, _ := admit.Denial(c.lookupDenial(), 0)
		return &e
	case c.address && !(route.Public && plain), c.hidesKey:
		return &contract.Error{Code: contract.InvalidAPIKey}
	case c.Status != policy.Active:
		return &contract.Error{Code: contract.InvalidAPIKey}
	case !plain:
		return &contract.Error{
			Code: contract.InvalidRequest,
			Message: "The path or the method could mean more than one endpoint. Please write both exactly as the API documents them, " +
				"without dot segments, escaped slashes, path parameters or a header that overrides the method.",
		}
	case strings.ContainsFunc(r.Header.Get("Upgrade"), httptext.Unprintable):
		return &contract.Error{Code: contract.InvalidRequest, Message: "The Upgrade header names no protocol."}
	case len(route.Tiers) > 0 && !slices.Contains(route.Tiers, c.Tier.Name()):
		return &contract.Error{Code: contract.Forbidden, Message: "The tier of " + c.tierOwner() + " may not use this endpoint."}
	}
	return x.bodyRefusal()
}
