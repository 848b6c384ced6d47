package gateway

import (
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/admit"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/lookup"
)

// A caller is the API key that a request counts for, or the client's address if the request has no key.
type caller struct {
	key     string        // the API key, or the result of addressKey
	address bool          // the request has no API key
	named   string        // tier to send to the limiter; empty: the node's default
	tier    *limiter.Tier // nil: the policy requires keys to be listed, and does not list this one
	status  policy.Status

	organization     string         // its ID, also if the key may not be used; "": none
	organizationOnly bool           // the key has no limits of its own, and tier is the organization's
	suspended        client.Subject // who is suspended, if that is the status
	shared           sharedLimit    // zero unless the key has an organization and limits of its own

	lookedUp   bool        // only the application knows the key; the fields above come from exchange.lookUp
	unverified bool        // the application has said nothing about it
	hash       lookup.Hash // of a looked-up key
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
	return slices.DeleteFunc([]*limiter.Tier{c.tier, c.shared.tier}, func(t *limiter.Tier) bool { return t == nil })
}

// setOrganization notes the key's organization. o is nil or has no name if there is none. c.status
// must be set, and includes the organization's.
func (c *caller) setOrganization(o *policy.Organization, only bool) {
	if c.status == policy.Suspended {
		c.suspended = client.KeySubject
	}
	if o == nil {
		return
	}
	c.organization, c.organizationOnly = o.Name, only
	if c.status == policy.Suspended && o.Status == policy.Suspended {
		c.suspended = client.OrganizationSubject
	}
}

// countedOrganization returns the organization that the caller's requests count for in place of its
// key, or "". A key that may not be used has none, so that it never gets a remembered denial of
// the organization instead of its own error.
func (c *caller) countedOrganization() string {
	if c.organizationOnly && c.status == policy.Active {
		return c.organization
	}
	return ""
}

// peek returns a check of the caller's key that takes nothing.
func (c *caller) peek() client.CheckRequest {
	return client.CheckRequest{Key: c.countedKey(), Tier: c.named, Organization: c.countedOrganization(), Quota: quotaOf(c.tier), Cost: client.Cost(0)}
}

// suspension returns the error for a suspended caller.
func (c *caller) suspension() *contract.Error {
	return new(contract.Explain(contract.Cause{Reason: client.KeySuspended.String(), Subject: c.suspended}))
}

// tierOwner returns whose tier decides what the caller may use, for a message.
func (c *caller) tierOwner() string {
	if c.organizationOnly {
		return "this API key's organization"
	}
	return "this API key"
}

// callerOf returns the caller of req, with its tier and status in the gateway's own policy. It asks no node. Without an API
// key the caller is the client's address, in the anonymous tier. The tier is nil for a key that the policy lacks although it
// requires known keys, and for one that is yet to be looked up.
func (r *rules) callerOf(req *http.Request) caller {
	p := r.Policy
	key := r.keys.of(req.Header)
	if key == "" {
		key = addressKey(clientAddress(req, r.TrustedProxies))
		tier := r.addresses.tier
		c := caller{key: key, address: true, named: tier.Name(), tier: tier, status: policy.Active}
		// The policy requires no address to be known, but may block one.
		if res, _ := p.Resolve(key, c.named); res.Known { // no error: the tier was found in it
			c.status = res.Status
		}
		return c
	}
	res, _ := p.Resolve(key, "") // no error: without a default tier, an unlisted key is rejected or looked up
	if res.LookUp {
		return caller{key: key, status: policy.Unknown, lookedUp: true, hash: res.SHA256}
	}
	c := caller{key: key, tier: res.Tier, status: res.Status}
	if res.Known {
		c.named = res.Tier.Name()
	}
	c.setOrganization(res.Organization, res.OrganizationOnly)
	if o := res.Organization; o != nil && !c.organizationOnly {
		c.shared = sharedLimit{o.Name, policy.OrganizationTier, o.Tier}
	}
	return c
}

// staticRefusal returns the error for a request that must not pass however much of its limit is left, such as one with an
// unknown key. It returns nil if there is no such reason. x.caller must be set. route has the rules to judge by, and must not
// be nil. staticRefusal writes no response.
func (x *exchange) staticRefusal(route *Route) *contract.Error {
	r, c := x.request, x.caller
	clear := unambiguous(r.URL) && plainMethod(r.Method) && x.rules.routes.alike(r)
	switch {
	case c.status == policy.Suspended:
		return c.suspension()
	case c.lookupDenial() != client.NotDenied:
		e, _ := admit.Denial(c.lookupDenial(), 0)
		return &e
	case c.address && !(route.Public && clear):
		return &contract.Error{Code: contract.InvalidAPIKey}
	case c.status != policy.Active:
		return &contract.Error{Code: contract.InvalidAPIKey}
	case !clear:
		return &contract.Error{
			Code:    contract.InvalidRequest,
			Message: "The path has dot segments, escaped separators or parameters that hide them or its route, or the method is not in capitals or named by a header. Please send both in their plain form.",
		}
	case strings.ContainsFunc(r.Header.Get("Upgrade"), unprintable):
		return &contract.Error{Code: contract.InvalidRequest, Message: "The Upgrade header names no protocol."}
	case len(route.Tiers) > 0 && !slices.Contains(route.Tiers, c.tier.Name()):
		return &contract.Error{Code: contract.Forbidden, Message: "The tier of " + c.tierOwner() + " may not use this endpoint."}
	case c.tier.MaxBody() > 0 && r.ContentLength > c.tier.MaxBody():
		return &contract.Error{Code: contract.PayloadTooLarge}
	}
	return nil
}

// unprintable reports whether c is not of printable ASCII.
func unprintable(c rune) bool { return c < ' ' || c > '~' }
