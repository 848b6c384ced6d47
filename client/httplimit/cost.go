package httplimit

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"

	"github.com/overten/sluice/client"
)

// A severalKeysLimiter also decides about several keys together. *client.Client is one.
type severalKeysLimiter interface {
	CheckAll(context.Context, ...client.CheckRequest) (client.AllDecision, error)
	AcquireAll(context.Context, ...client.AcquireRequest) (client.AllGrant, error)
}

// errOneKey says that Config.Also needs another limiter.
var errOneKey = errors.New("httplimit: Config.Also needs a limiter with the methods CheckAll and AcquireAll, as *client.Client has them")

// A settlement is what a handler says about the real cost of a request that holds a lease.
type settlement struct {
	outer    context.Context // of the request as the middleware got it, which has the settlement of an outer one
	reserved client.Meters
	giveUp   func()    // settles, and gives up the leases
	once     sync.Once // calls giveUp

	mu   sync.Mutex // guards the rest
	cost *uint32    // nil: not said
	used map[string]uint32
}

type settlementContextKey struct{}

// settlementOf returns the settlement of the innermost middleware that holds a lease for the request of ctx, or nil.
func settlementOf(ctx context.Context) *settlement {
	s, _ := ctx.Value(settlementContextKey{}).(*settlement)
	return s
}

// end settles what was said and gives up the leases, unless that was done before.
func (s *settlement) end() { s.once.Do(s.giveUp) }

// setMeter notes that the request has used units of the meter name, cut to maxCost, in place of an earlier number. It locks
// s.mu, and sends nothing: end does.
func (s *settlement) setMeter(name string, units uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used == nil {
		s.used = map[string]uint32{}
	}
	s.used[name] = min(units, maxCost)
}

// said returns what the handler has said so far.
func (s *settlement) said() (cost *uint32, used client.Meters) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cost, client.MetersOf(s.used)
}

// SetCost says what a request has really cost, in units. ctx is that of the request. If it is called more than once, the
// last cost counts. The middleware settles the cost when the handler returns: what the request took too much is given
// back, and what it took too little is counted, even above the limit. A key of Config.Also that has a Cost of its own
// keeps that.
//
// Settling ends a run, also after a response with 202. If a worker in another process goes on with the run, leave the cost
// to it: see client.Lease.Settle.
//
// It works for runs and for requests that Config.Reserve selects. For others it does nothing: their cost is Config.Cost.
func SetCost(ctx context.Context, units uint32) {
	if s := settlementOf(ctx); s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cost = client.Cost(min(units, maxCost))
	}
}

// Settle does at once what the middleware otherwise does when the handler returns: it settles what [SetCost] and [SetMeter] have
// said, and gives up the slot of a run. Call it before you write the end of a long or flushed response, so that a client which
// has read the response finds the slot free and the cost settled. ctx is that of the request.
//
// Call it in the handler's goroutine, and after WriteHeader if the status is 202. It blocks as long as calls of the limiter may
// take, and logs failures to Config.Log. It reaches all of nested middlewares. Later calls of Settle, SetCost and SetMeter do
// nothing, and so does Settle for a request that is no run and has reserved nothing.
func Settle(ctx context.Context) {
	for s := settlementOf(ctx); s != nil; s = settlementOf(s.outer) {
		s.end()
	}
}

// askAboutSeveral asks for the units of a request, of its own key and of further ones together: it gets all or none. own is
// for the key of the request. also is what Config.Also returned; a key without Cost or Meters takes those of own. With run
// it asks for a slot of each key too, and with reserve for leases whose units can be settled. In both cases the caller must
// end an allowed answer by giveUp. A denial is no error. It blocks as long as calls of the limiter may take.
func (m *middleware) askAboutSeveral(r *http.Request, own client.CheckRequest, also []client.CheckRequest, run, reserve bool) (answer, error) {
	limiter := m.limiter.(severalKeysLimiter) // New has checked it
	checks := slices.Insert(slices.Clone(also), 0, own)
	for i := range checks {
		if checks[i].Cost == nil {
			checks[i].Cost = own.Cost
		}
		checks[i].Meters = cmp.Or(checks[i].Meters, own.Meters)
	}
	if !run && !reserve {
		d, err := limiter.CheckAll(r.Context(), checks...)
		tightest := d.Tightest()
		return answer{
			allowed: d.Allowed, decided: d.Decided(), reason: tightest.Reason, retryAfter: d.RetryAfter, decision: tightest,
			meters: own.Meters, further: also,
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
		allowed: g.Granted, decided: g.Decided(), reason: tightest.Reason, retryAfter: g.RetryAfter, decision: tightest.Decision,
		meters: own.Meters, further: also,
	}
	if len(g.Each) == len(runs) {
		a.lease, a.held = g.Each[0].Lease, g.Each[1:]
	}
	return a, err
}

// acquisition returns the request for the lease of a run, or of a reservation. id names it.
func (m *middleware) acquisition(of client.CheckRequest, id string, run bool) client.AcquireRequest {
	return client.AcquireRequest{
		Key: of.Key, Tier: of.Tier, Limits: of.Limits, RunID: id, NoJoin: true, TTL: m.RunTTL,
		RequestCost: of.Cost, Meters: of.Meters, WithoutSlot: !run,
	}
}

// giveUp releases the leases of a request, and settles the cost and the meters that the handler has noted in s. A further
// key keeps a Cost or Meters of its own. status is that of the HTTP response: if it is 202 and the handler has noted
// nothing, the lease of the request's own key is detached for a worker instead. giveUp blocks for the limiter's answers,
// also if ctx has ended. It returns all errors joined, which are for the log. It locks s.mu. Call it once, and only for an answer
// that is allowed.
func (a *answer) giveUp(ctx context.Context, status int, s *settlement) error {
	cost, used := s.said()
	if cost == nil && used == (client.Meters{}) {
		return errors.Join(Finish(ctx, a.lease, status), client.AllGrant{Each: a.held}.Release(ctx))
	}
	var both, onlyCost, onlyMeters, neither client.AllGrant // by what their keys have of the request
	for i, one := range a.held {
		group := &neither
		switch sameCost, sameMeters := a.further[i].Cost == nil, a.further[i].Meters == (client.Meters{}); {
		case sameCost && sameMeters:
			group = &both
		case sameCost:
			group = &onlyCost
		case sameMeters:
			group = &onlyMeters
		}
		group.Each = append(group.Each, one)
	}
	both.Each = append(both.Each, client.Grant{Lease: a.lease})
	return errors.Join(
		both.SettleMeters(ctx, cost, used), onlyCost.SettleMeters(ctx, cost, client.Meters{}), onlyMeters.SettleMeters(ctx, nil, used), neither.Release(ctx),
	)
}
