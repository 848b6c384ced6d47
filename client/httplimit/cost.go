package httplimit

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/overten/sluice/client"
)

// A severalKeysLimiter also decides about several keys together. *client.Client is one.
type severalKeysLimiter interface {
	CheckAll(context.Context, ...client.CheckRequest) (client.AllDecision, error)
	AcquireAll(context.Context, ...client.AcquireRequest) (client.AllGrant, error)
}

// errOneKey says that Config.Also needs another limiter.
var errOneKey = errors.New("httplimit: Config.Also needs a limiter with the methods CheckAll and AcquireAll, as *client.Client has them")

type costContextKey struct{}

// SetCost says what a request has really cost, in units. ctx is that of the request. If it is called more than once, the
// last cost counts. The middleware settles the cost when the handler returns: what the request took too much is given
// back, and what it took too little is counted, even above the limit. A key of Config.Also that has a Cost of its own
// keeps that.
//
// It works for runs and for requests that Config.Reserve selects. For others it does nothing: their cost is Config.Cost.
func SetCost(ctx context.Context, units uint32) {
	if cost, ok := ctx.Value(costContextKey{}).(*atomic.Pointer[uint32]); ok {
		cost.Store(&units)
	}
}

// askAboutSeveral asks for the units of a request, of its own key and of further ones together, and for a slot of each if
// it is a run. With reserve the units can be settled. own is for the key of the request.
func (m *middleware) askAboutSeveral(r *http.Request, own client.CheckRequest, also []client.CheckRequest, run, reserve bool) (answer, error) {
	limiter := m.limiter.(severalKeysLimiter) // New has checked it
	checks := slices.Insert(slices.Clone(also), 0, own)
	for i := range checks {
		if checks[i].Cost == nil {
			checks[i].Cost = own.Cost
		}
	}
	if !run && !reserve {
		d, err := limiter.CheckAll(r.Context(), checks...)
		tightest := d.Tightest()
		return answer{
			allowed: d.Allowed, decided: d.Decided(), reason: tightest.Reason, retryAfter: d.RetryAfter, decision: tightest, further: also,
		}, err
	}
	id := m.runID(r, own.Key)
	runs := make([]client.AcquireRequest, len(checks))
	for i, check := range checks {
		runs[i] = m.acquisition(check, id, run)
	}
	g, err := limiter.AcquireAll(r.Context(), runs...)
	tightest := g.Tightest()
	a := answer{
		allowed: g.Granted, decided: g.Decided(), reason: tightest.Reason, retryAfter: g.RetryAfter, decision: tightest.Decision, further: also,
	}
	for i, one := range g.Each {
		switch {
		case i == 0:
			a.lease = one.Lease
		case also[i-1].Cost == nil:
			a.sameCost.Each = append(a.sameCost.Each, one)
		default:
			a.ownCost.Each = append(a.ownCost.Each, one)
		}
	}
	return a, err
}

// acquisition returns the request for the lease of a run, or of a reservation. id names it.
func (m *middleware) acquisition(of client.CheckRequest, id string, run bool) client.AcquireRequest {
	return client.AcquireRequest{
		Key: of.Key, Tier: of.Tier, Limits: of.Limits, RunID: id, NoJoin: true, TTL: m.RunTTL, RequestCost: of.Cost, WithoutSlot: !run,
	}
}

// giveUp ends what a request holds, when it was answered with status. cost is what the handler has said, or nil.
func (a *answer) giveUp(ctx context.Context, status int, cost *uint32) error {
	if cost == nil {
		also := client.AllGrant{Each: append(a.sameCost.Each, a.ownCost.Each...)}
		return errors.Join(Finish(ctx, a.lease, status), also.Release(ctx))
	}
	settled := client.AllGrant{Each: append(a.sameCost.Each, client.Grant{Lease: a.lease})}
	return errors.Join(settled.Settle(ctx, *cost), a.ownCost.Release(ctx))
}
