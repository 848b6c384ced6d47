// Package admit checks one HTTP request against its limits, for both the Go middleware (package
// httplimit) and the gateway. [Admit] asks the limiter about a request, and returns a [Verdict] for
// the response and a [Ticket] for what the request holds. The caller serves or rejects the request,
// and then calls [Ticket.Settle].
package admit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/overten/sluice/client"
)

// MaxCost is the most units that the limiter's API accepts.
const MaxCost = 1_000_000_000

// A Limiter decides about the requests of one key. *client.Client is one.
type Limiter interface {
	Check(context.Context, client.CheckRequest) (client.Decision, error)
	Acquire(context.Context, client.AcquireRequest) (client.Grant, error)
}

// A GroupLimiter also decides about several keys together. *client.Client is one.
type GroupLimiter interface {
	Limiter
	CheckAll(context.Context, ...client.CheckRequest) (client.AllDecision, error)
	AcquireAll(context.Context, ...client.AcquireRequest) (client.AllGrant, error)
}

var errOneKey = errors.New("the limiter can't decide about several keys together")

// A Request says what an HTTP request takes from its limits.
type Request struct {
	Key, Tier string
	// Organization is set if the key has only the limits of this organization, as in client.CheckRequest.
	Organization  string
	Quota         string // as in client.CheckRequest
	CustomersOnly bool   // as in client.CheckRequest
	Explain       bool   // as in client.CheckRequest, for all of its keys

	Cost   uint32
	Meters client.Meters
	Tokens *Tokens // nil: it is not a request to a model
	// MoreTokens are reserved in further meters, and fitted to each meter's limits. They need Tokens.
	MoreTokens []*Tokens

	// Also has further keys whose limits it must fit, which takes a GroupLimiter. A key without a
	// Cost has that of the request, and one without Meters has its Meters and Tokens.
	Also []client.CheckRequest
	// WithoutSlot has the indexes in Also of the keys of which even a run takes no slot.
	WithoutSlot []int

	Lockout Lockout
	Charge  *ChargeRule // nil: every response is paid for

	Run     bool          // it takes a slot of each key
	Reserve bool          // its real cost is settled afterwards, which Tokens imply
	RunID   string        // a name for the run that the client may have chosen; "": a new one
	TTL     time.Duration // of its leases; 0: the client's default

	// These say whether Cost is an estimate and not a fixed price, and which of Meters are. Tokens always are.
	EstimatedCost   bool
	EstimatedMeters client.Meters
}

// NeedsLease reports whether the request holds anything while it is served.
func (r *Request) NeedsLease() bool {
	return r.Run || r.reserves() || len(r.Charge.refundable(r.Meters)) > 0
}

// reserves reports whether the request's real cost or tokens are to be settled.
func (r *Request) reserves() bool { return r.Reserve || r.Tokens != nil }

// Admit asks the limiter whether req may pass. The Ticket is nil unless it may and NeedsLease. If
// there is a Ticket, the caller must settle it.
func Admit(ctx context.Context, l Limiter, req Request) (Verdict, *Ticket) {
	if req.Lockout.Meter != "" {
		return req.Lockout.admit(ctx, l, req)
	}
	return decide(ctx, l, req)
}

// decide is Admit, but counts no strike after a denial.
func decide(ctx context.Context, l Limiter, req Request) (v Verdict, t *Ticket) {
	if req.NeedsLease() {
		v, t = acquire(ctx, l, req)
	} else {
		v = check(ctx, l, &req)
	}
	switch undecided := v.Err == nil && !v.Decided; {
	case req.Cost > MaxCost && (undecided || errors.Is(v.Err, client.ErrUndecided)): // no tier has such a limit
		v.Allowed, v.Reason, v.Err = false, client.CostExceedsLimit, nil
		return v, nil
	case undecided && hasEnded(ctx):
		// The request's own deadline may have ended the call. If clients can choose that deadline,
		// as with a header, they must not get past a limiter that fails open.
		v.Allowed, v.Err = false, client.ErrUndecided
		return v, nil
	}
	return v, t
}

// hasEnded also looks at the deadline, because ctx ends a little later than calls with that deadline.
func hasEnded(ctx context.Context) bool {
	end, ok := ctx.Deadline()
	return ok && !time.Now().Before(end) || ctx.Err() != nil
}

// own returns what the request takes from its own key, without Tokens.
func (r *Request) own() client.CheckRequest {
	return client.CheckRequest{
		Key: r.Key, Tier: r.Tier, Organization: r.Organization, Quota: r.Quota, Cost: new(min(r.Cost, MaxCost)), Meters: r.Meters,
		CustomersOnly: r.CustomersOnly, Explain: r.Explain,
	}
}

// checks returns what the request takes from each key, its own first, without Tokens.
func (r *Request) checks() []client.CheckRequest {
	own := r.own()
	checks := append(make([]client.CheckRequest, 0, 1+len(r.Also)), own)
	for _, c := range r.Also {
		c.Cost, c.Meters, c.Explain = cmp.Or(c.Cost, own.Cost), cmp.Or(c.Meters, own.Meters), c.Explain || r.Explain
		checks = append(checks, c)
	}
	return checks
}

// hasRequestMeters reports whether the key at index i of checks takes the request's meters.
func (r *Request) hasRequestMeters(i int) bool {
	return i == 0 || r.Also[i-1].Meters == client.Meters{}
}

// check decides about a request that holds nothing.
func check(ctx context.Context, l Limiter, req *Request) Verdict {
	if len(req.Also) == 0 {
		own := req.own()
		own.Meters = req.Lockout.watch(own.Meters)
		d, err := l.Check(ctx, own)
		v := Local(req, d)
		v.Err = err
		return v
	}
	group, ok := l.(GroupLimiter)
	if !ok {
		return Verdict{Err: errOneKey}
	}
	checks := req.checks()
	sent := checks
	if req.Lockout.Meter != "" {
		sent = slices.Clone(checks)
		for i := range sent {
			sent[i].Meters = req.Lockout.watch(sent[i].Meters)
		}
	}
	all, err := group.CheckAll(ctx, sent...)
	d := all.Tightest()
	v := Verdict{
		Allowed: all.Allowed, Decided: all.Decided(), Reason: d.Reason, Subject: d.Subject, RetryAfter: all.RetryAfter,
		Decision: d, WouldDeny: d.WouldDeny, Err: err, checks: checks, each: all.Each,
	}
	if i := slices.IndexFunc(all.Each, func(one client.Decision) bool { return one.WouldDeny != nil }); i >= 0 {
		v.shadowLimit, v.Culprit = all.Each[i].Limit, i
	}
	if !all.Allowed {
		v.Culprit = max(0, slices.IndexFunc(all.Each, func(one client.Decision) bool {
			return one.Reason == d.Reason && one.RetryAfter == d.RetryAfter
		}))
	}
	return v
}
