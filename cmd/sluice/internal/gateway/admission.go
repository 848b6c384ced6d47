package gateway

import (
	"cmp"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
)

// A caller is the API key that a request counts for, or the client's address if the request has no key.
type caller struct {
	key     string        // the API key, or the result of addressKey
	address bool          // the request has no API key
	named   string        // tier to send to the limiter; empty: the node's default
	tier    *limiter.Tier // nil: the policy requires keys to be listed, and does not list this one
	status  policy.Status
	limit   uint32 // for the headers, until there is a decision
	// organization is the one that the policy's directory has for the key, whose limit the request must fit too; "": none.
	organization string
	sharedTier   *limiter.Tier // that of the organization
}

// tiers returns the tier of c and that of its organization, as far as it has them.
func (c caller) tiers() []*limiter.Tier {
	return slices.DeleteFunc([]*limiter.Tier{c.tier, c.sharedTier}, func(t *limiter.Tier) bool { return t == nil })
}

// callerOf returns the caller of req, with its tier and status in the gateway's own policy. It asks no node.
func (r *rules) callerOf(req *http.Request) caller {
	p := r.Policy
	key := r.keys.of(req.Header)
	if key == "" {
		key = addressKey(clientAddress(req, r.TrustedProxies))
		tier := r.addresses.tier
		c := caller{key: key, address: true, named: tier.Name(), tier: tier, status: policy.Active, limit: tier.Limit()}
		// The policy requires no address to be known, but may block one.
		if res, _ := p.Resolve(key, c.named); res.Known { // no error: the tier was found in it
			c.status = res.Status
		}
		return c
	}
	res, _ := p.Resolve(key, "") // no error: a policy without a default tier requires known keys
	c := caller{key: key, tier: res.Tier, status: res.Status}
	if res.Known {
		c.named = res.Tier.Name()
	}
	if res.Organization != nil {
		c.organization, c.sharedTier = res.Organization.Name, res.Organization.Tier
	}
	c.limit = cmp.Or(c.tier, p.DefaultTier(), p.Tiers()[0]).Limit()
	return c
}

// staticRefusal returns the error for a request that must not pass however much of its limit is left, such as one
// with an unknown key. It returns nil if there is no such reason. x.caller must be set.
func (x *exchange) staticRefusal(route *Route) *contract.Error {
	r, c := x.request, x.caller
	clear := unambiguous(r.URL) && plainMethod(r.Method) && x.rules.routes.alike(r)
	switch {
	case c.status == policy.Suspended:
		e, _ := httplimit.Denial(client.KeySuspended, 0)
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
		return &contract.Error{Code: contract.Forbidden, Message: "The tier of this API key may not use this endpoint."}
	case c.tier.MaxBody() > 0 && r.ContentLength > c.tier.MaxBody():
		return &contract.Error{Code: contract.PayloadTooLarge}
	}
	return nil
}

// unprintable reports whether c is not of printable ASCII.
func unprintable(c rune) bool { return c < ' ' || c > '~' }

// An answer is the limiter's decision about a request or a run.
type answer struct {
	allowed    bool
	reason     client.Reason
	retryAfter time.Duration
	decision   client.Decision   // about the rate; zero if there is none
	held       client.AllGrant   // the leases of a run or reservation that was granted
	each       []client.Decision // about the key, and about its organization

	cost   uint32 // what was asked for
	meters client.Meters
}

// ask charges the caller for a request of this route and returns the limiter's answer. For a run it also takes a slot,
// and either both succeed or neither. If the upstream is to say the real cost, a.held has the reservation until then.
func (x *exchange) ask(route *Route) (answer, error) {
	a, err := x.askOnce(route)
	if err != nil || x.model == nil || !x.model.capBy(a, route.Usage) {
		return a, err
	}
	if a.allowed { // with too large a reservation
		none := client.Meters{}
		for name := range a.meters.All() {
			none = none.And(client.Meter(name, 0))
		}
		if err := a.held.SettleMeters(x.request.Context(), client.Cost(0), none); err != nil {
			x.warn(runStays, err)
		}
	}
	return x.askOnce(route)
}

func (x *exchange) askOnce(route *Route) (a answer, err error) {
	cost, meters := route.costOf(), client.MetersOf(route.Meters)
	if x.model != nil {
		meters = meters.And(client.Meter(route.Usage, x.model.reserved))
	}
	if route.MetersOnly && meters != (client.Meters{}) {
		cost = 0
	}
	own := client.CheckRequest{Key: x.caller.key, Tier: x.caller.named, Cost: &cost, Meters: meters}
	if route.Run || route.CostHeader != "" || x.model != nil {
		a, err = x.acquire(own, route.Run)
	} else {
		a, err = x.check(own)
	}
	a.cost, a.meters = cost, meters
	return a, err
}

// check asks for the units of own, and for the same of the caller's organization.
func (x *exchange) check(own client.CheckRequest) (answer, error) {
	ctx, l := x.request.Context(), x.gateway.limiter
	if x.caller.organization == "" {
		d, err := l.Check(ctx, own)
		return answer{allowed: d.Allowed, reason: d.Reason, retryAfter: d.RetryAfter, decision: d, each: []client.Decision{d}}, err
	}
	also := own
	also.Key, also.Tier = x.caller.organization, policy.OrganizationTier
	all, err := l.CheckAll(ctx, own, also)
	d := all.Tightest()
	return answer{allowed: all.Allowed, reason: d.Reason, retryAfter: all.RetryAfter, decision: d, each: all.Each}, err
}

// acquire does as check with leases, which hold slots if the request is a run.
func (x *exchange) acquire(units client.CheckRequest, run bool) (answer, error) {
	ctx, l := x.request.Context(), x.gateway.limiter
	own := client.AcquireRequest{
		Key: units.Key, Tier: units.Tier, RequestCost: units.Cost, Meters: units.Meters, WithoutSlot: !run,
		// Support finds the run by the request's id. A client may use a request id again, so the id alone
		// would not be unique.
		RunID: x.id + "-" + rand.Text(),
	}
	if x.caller.organization == "" {
		g, err := l.Acquire(ctx, own)
		return answerOf(client.AllGrant{Granted: g.Granted, RetryAfter: g.RetryAfter, Each: []client.Grant{g}}), err
	}
	also := own
	also.Key, also.Tier = x.caller.organization, policy.OrganizationTier
	all, err := l.AcquireAll(ctx, own, also)
	return answerOf(all), err
}

func answerOf(all client.AllGrant) answer {
	g := all.Tightest()
	a := answer{allowed: all.Granted, reason: g.Reason, retryAfter: all.RetryAfter, decision: g.Decision, held: all}
	for _, one := range all.Each {
		a.each = append(a.each, one.Decision)
	}
	return a
}

// leaseOf returns the lease of the request's own key, or nil.
func leaseOf(held client.AllGrant) *client.Lease {
	if len(held.Each) == 0 {
		return nil
	}
	return held.Each[0].Lease
}

// cannotCount reports whether the limiter is unable to count addresses, because its policy requires all keys to be
// listed or lacks their tier. a and err are its answer about an address.
func cannotCount(a answer, err error) bool {
	if err == nil {
		return !a.allowed && a.reason == client.KeyUnknown
	}
	var e *client.Error
	return errors.As(err, &e) && e.Code == contract.InvalidRequest
}

// comparePolicies logs a warning if the node made decision d by a limit that the caller's tier does not have here.
// The node and the gateway then have different policies, and the gateway may apply the wrong rules for routes and
// uploads.
//
// Half the limit is no difference if the node has lost part of the key's history. The warning waits for policyGrace,
// and is dropped if the gateway has new rules by then, because the node and the gateway read a changed policy at
// slightly different times.
func (x *exchange) comparePolicies(d client.Decision, now time.Time) {
	t, g, rules := x.caller.tier, x.gateway, x.rules
	if t == nil || x.caller.organization != "" || !d.Decided() || d.Limit == 0 || now.Before(rules.settled) {
		return
	}
	for _, w := range t.Windows() {
		if w.Limit == d.Limit || d.Exactness == client.Degraded && (w.Limit+1)/2 == d.Limit {
			return
		}
	}
	if !g.warnedPolicy.Due(now, time.Minute) {
		return
	}
	time.AfterFunc(policyGrace, func() {
		if g.rules.Load() == rules {
			g.log.Warn("the limiter decides by another policy than this gateway has: give both the same file",
				"tier", t.Name(), "limit", t.Limit(), "decided_limit", d.Limit, "request_id", x.id)
		}
	})
}
