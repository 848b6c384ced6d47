package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
)

// newMiddleware returns the handler that limits requests, and has their exchanges serve or deny them. Each request must have
// its exchange in its context. limits has the limit that responses show as long as no decision is known, by the name of the
// tier; "" is the default tier. The error is that of httplimit.New.
func (g *Gateway) newMiddleware(limits map[string]uint32) (http.Handler, error) {
	of := func(r *http.Request) *exchange { return exchangeOf(r.Context()) }
	limit, err := httplimit.New(routeLimiter{g.limiter}, httplimit.Config{
		Key:     func(r *http.Request) (key, tier string, err error) { return of(r).identify(r) },
		Cost:    func(r *http.Request) uint32 { return of(r).cost },
		Meters:  func(r *http.Request) client.Meters { return of(r).meters },
		Run:     func(r *http.Request) bool { return of(r).charged.Run },
		Reserve: func(r *http.Request) bool { return of(r).charged.CostHeader != "" || of(r).model != nil },
		Also:    func(r *http.Request) []client.CheckRequest { return of(r).organization() },
		Refuse:  func(w http.ResponseWriter, r *http.Request, e contract.Error) { of(r).deny(w, r, e) },
		Limits:  limits,
		Log:     g.log,
	})
	if err != nil {
		return nil, err
	}
	return limit(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { of(r).serve(w, r) })), nil
}

// shownLimits returns the limits that responses show as long as no decision is known, by the tiers that calls name. The entry ""
// has that of the default tier, or of the first if there is no default. addresses is the tier of requests without a key, and must
// not be nil.
func shownLimits(p *policy.Policy, addresses *limiter.Tier) map[string]uint32 {
	limits := map[string]uint32{"": cmp.Or(p.DefaultTier(), p.Tiers()[0]).Limit(), addresses.Name(): addresses.Limit()}
	for _, t := range p.Tiers() {
		limits[t.Name()] = t.Limit()
	}
	return limits
}

// identify returns the key and the tier that the request counts for. r is the request with its id. The error is always nil, as
// a request without a key counts for its address. It also sets x.id and x.asked. A preflight has a key apart from that of its
// address.
func (x *exchange) identify(r *http.Request) (key, tier string, err error) {
	x.id, x.asked = client.RequestID(r.Context()), time.Now()
	if x.preflight {
		return "preflights of " + x.caller.key, x.caller.named, nil
	}
	return x.caller.key, x.caller.named, nil
}

// organization returns the check of the caller's organization, or nil if there is none to ask about.
func (x *exchange) organization() []client.CheckRequest {
	if x.caller.organization == "" || x.unlimited() || x.earlyDenial != nil {
		return nil
	}
	return []client.CheckRequest{{Key: x.caller.organization, Tier: policy.OrganizationTier}}
}

// An answer is the limiter's decision about a request or a run.
type answer struct {
	allowed    bool
	reason     client.Reason
	retryAfter time.Duration
	decision   client.Decision   // about the units, the tightest of each; zero if there is none
	each       []client.Decision // about the key, and about its organization
}

// A routeLimiter is the middleware's limiter. It decides what the nodes do not: about unlimited routes, preflights, and
// addresses that their policy cannot count. It notes each other answer in the exchange, which must be in the call's context.
type routeLimiter struct{ nodes Limiter }

// Check decides about a request that takes no lease and has no organization. ctx must have the exchange. Unlimited routes are
// allowed, and preflights are counted in this process, without a call of a node. If the nodes cannot count an address, the
// gateway's own count replaces their answer and error. Except for unlimited routes and preflights, it notes the answer in the
// exchange.
func (l routeLimiter) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	x := exchangeOf(ctx)
	switch {
	case x.unlimited():
		return client.Decision{Allowed: true}, nil // as it is undecided, the headers are the last that are known
	case x.preflight:
		return x.rules.preflights.check(req.Key, x.asked), nil
	case x.earlyDenial != nil:
		d := *x.earlyDenial
		x.noteAnswer(answer{d.Allowed, d.Reason, d.RetryAfter, d, []client.Decision{d}})
		return d, nil
	}
	d, err := l.nodes.Check(ctx, req)
	if x.nodesCannotCount(d.Reason, err) {
		d, err = x.rules.addresses.check(req.Key, time.Now()), nil
	}
	x.noteAnswer(answer{d.Allowed, d.Reason, d.RetryAfter, d, []client.Decision{d}})
	return d, err
}

// CheckAll decides about a request that takes no lease, for its key and its organization.
func (l routeLimiter) CheckAll(ctx context.Context, reqs ...client.CheckRequest) (client.AllDecision, error) {
	all, err := l.nodes.CheckAll(ctx, reqs...)
	d := all.Tightest()
	exchangeOf(ctx).noteAnswer(answer{all.Allowed, d.Reason, all.RetryAfter, d, all.Each})
	return all, err
}

// Acquire is AcquireAll for a key without an organization.
func (l routeLimiter) Acquire(ctx context.Context, run client.AcquireRequest) (client.Grant, error) {
	all, err := l.AcquireAll(ctx, run)
	return all.Each[0], err
}

// AcquireAll decides about a run or a reservation. If the answer shows that the nodes have a smaller limit of tokens than the
// gateway's policy, it gives back what was granted, changes runs to a smaller reservation, and asks again. It asks again only
// once, with "-2" appended to each RunID in the caller's slice. runs has the key's request, and then that of its organization
// if there is one. ctx must have the exchange, in which the answer is noted.
func (l routeLimiter) AcquireAll(ctx context.Context, runs ...client.AcquireRequest) (client.AllGrant, error) {
	x := exchangeOf(ctx)
	all, err := l.acquire(ctx, runs)
	if err == nil && x.model != nil && x.model.capBy(all, x.route.Usage) {
		if all.Granted {
			x.giveBack(ctx, all)
		}
		x.charge(x.route)
		for i := range runs {
			runs[i].Meters, runs[i].RunID = x.meters, runs[i].RunID+"-2"
		}
		all, err = l.acquire(ctx, runs)
	}
	g := all.Tightest()
	a := answer{allowed: all.Granted, reason: g.Reason, retryAfter: all.RetryAfter, decision: g.Decision}
	for _, one := range all.Each {
		a.each = append(a.each, one.Decision)
	}
	x.noteAnswer(a)
	return all, err
}

// acquire asks once for the leases of runs. For a single run the result has one Grant, also with an error. runs must not be
// empty, and ctx must have the exchange. If the nodes cannot count an address, the gateway's own count decides, without a
// lease or an error.
func (l routeLimiter) acquire(ctx context.Context, runs []client.AcquireRequest) (client.AllGrant, error) {
	if len(runs) > 1 {
		return l.nodes.AcquireAll(ctx, runs...)
	}
	g, err := l.nodes.Acquire(ctx, runs[0])
	if x := exchangeOf(ctx); x.nodesCannotCount(g.Reason, err) {
		d := x.rules.addresses.check(runs[0].Key, time.Now())
		g, err = client.Grant{Granted: d.Allowed, Reason: d.Reason, RetryAfter: d.RetryAfter, Exactness: d.Exactness, Decision: d}, nil
	}
	return client.AllGrant{Granted: g.Granted, RetryAfter: g.RetryAfter, Each: []client.Grant{g}}, err
}

// giveBack releases the leases of granted, so that none of their units stay counted. It waits for the limiter, and only logs a
// failure. x.meters must still name the meters of granted.
func (x *exchange) giveBack(ctx context.Context, granted client.AllGrant) {
	var none client.Meters
	for name := range x.meters.All() {
		none = none.And(client.Meter(name, 0))
	}
	if err := granted.SettleMeters(ctx, client.Cost(0), none); err != nil {
		x.warn("a reservation that was too large is not given back: it may count until its lease expires", err)
	}
}

// nodesCannotCount reports whether the caller is an address that the nodes are unable to count, because their policy requires
// all keys to be listed or lacks the tier of addresses. reason and err are their answer. It warns unless the gateway's policy
// expects that. After true the caller must count the request in x.rules.addresses.
func (x *exchange) nodesCannotCount(reason client.Reason, err error) bool {
	if !x.caller.address || err == nil && reason != client.KeyUnknown {
		return false
	}
	if e := (*client.Error)(nil); err != nil && !(errors.As(err, &e) && e.Code == contract.InvalidRequest) {
		return false
	}
	expected := err == nil && x.rules.Policy.RequireKnownKeys()
	if !expected && x.gateway.warnedAddress.Due(x.asked, time.Minute) {
		x.gateway.log.Warn("the limiter's policy cannot count addresses, so this gateway counts them by itself: "+
			"give both the same policy file, with the tier of anonymous.tier",
			"tier", x.caller.named, "request_id", x.id, "reason", reason.String(), "error", x.errorText(err))
	}
	return true
}

// noteAnswer keeps a for the response, and counts the time that it took.
func (x *exchange) noteAnswer(a answer) {
	now := time.Now()
	x.answer = &a
	x.gateway.metrics.Decided(now.Sub(x.asked))
	x.comparePolicies(a.decision, now)
}

// comparePolicies logs a warning if the node made decision d by a limit that the caller's tier does not have here.
// The node and the gateway then have different policies, and the gateway may apply the wrong rules for routes and
// uploads.
//
// Half the limit is no difference if the node has lost part of the key's history. The warning waits for policyGrace,
// and is dropped if the gateway has new rules by then, because the node and the gateway read a changed policy at
// slightly different times. comparePolicies itself does not wait. It warns once a minute at most, and never for a key with an
// organization.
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
