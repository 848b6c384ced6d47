package admit

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/limiter/contract"
)

// Tokens are what a request to a model reserves in a meter.
type Tokens struct {
	Meter string
	Need  modelapi.Need
	// Limits has the smallest limit of the meter for the request's key and for each further one, as
	// far as the caller knows them. They only save calls: the nodes report their own.
	Limits []uint32
	// Unweighted is the prompt's size in tokens if Need has been weighted by a price, and otherwise 0.
	Unweighted uint32
}

// Reservations are the tokens that a request reserves, in each of its meters for tokens.
type Reservations []*Tokens

// Reservations returns the request's Tokens and MoreTokens.
func (r *Request) Reservations() Reservations {
	if r.Tokens == nil {
		return nil
	}
	return append(Reservations{r.Tokens}, r.MoreTokens...)
}

// of returns the Tokens that are reserved in a meter, or nil.
func (all Reservations) of(meter string) *Tokens {
	for _, t := range all {
		if t.Meter == meter {
			return t
		}
	}
	return nil
}

// An ask is how many units of some Tokens to ask for from one key.
type ask struct {
	key    int // index in the request's checks
	tokens *Tokens
	units  uint32
	fixed  uint32 // what the request's own Meters take of the same meter, in addition to units
}

// maxAsks limits the calls for one reservation. With a node of 0.3.0 it takes one call to learn the
// limit, one to learn what is left, and one to reserve that. Another request may settle in between.
const maxAsks = 4

// acquire asks for the leases of a request. Each key reserves the tokens that suit its own limit
// and balance. Its leader chooses that amount in one call. A node of 0.3.0 doesn't, and is called
// again with the amounts that its decisions show to fit.
func acquire(ctx context.Context, l Limiter, req Request) (Verdict, *Ticket) {
	id, amounts := runID(ctx, req.RunID, req.Key), req.firstAmounts()
	checks, all, err := reserve(ctx, l, &req, amounts, id)
	returning := false
	for asks := 1; asks < maxAsks && err == nil && refit(amounts, all); asks++ {
		if waitsForRenewal(amounts, all) {
			break // another call would get the same wait, and count as a second denial
		}
		if all.Granted && deniesToo(amounts, all) {
			break // a shadow tier would deny the next call too, and count the request twice
		}
		if all.Granted && giveBack(ctx, all.Each, checks) != nil {
			id, returning = runID(ctx, "", req.Key), true // the client keeps trying, and until then the run goes on
		}
		refitted, next, nextErr := reserve(ctx, l, &req, amounts, id)
		if !next.Decided() && deniesToo(amounts, all) {
			break // a client that fails open must not override what the nodes have just said
		}
		checks, all, err = refitted, next, nextErr
	}

	g := all.Tightest()
	v := Verdict{
		Allowed: all.Granted, Decided: all.Decided(), Reason: g.Reason, Subject: g.Subject, RetryAfter: all.RetryAfter,
		Decision: g.Decision, WouldDeny: g.WouldDeny, Err: err, checks: checks, tokens: req.Reservations(), slots: g.Limit,
	}
	if i := slices.IndexFunc(all.Each, func(one client.Grant) bool { return one.WouldDeny != nil }); i >= 0 && all.Granted {
		v.slots, v.shadowLimit, v.Culprit = all.Each[i].Limit, all.Each[i].Decision.Limit, i
	}
	if !all.Granted {
		v.Culprit = max(0, slices.IndexFunc(all.Each, func(one client.Grant) bool {
			return one.Reason == g.Reason && one.RetryAfter == g.RetryAfter
		}))
	}
	if err != nil {
		return v, nil
	}
	if all.Granted {
		return v, &Ticket{
			ctx: ctx, also: req.Also, checks: checks, grants: all.Each,
			reserves: req.reserves(), returning: returning,
			charge: req.Charge, onlyForCharge: !req.Run && !req.reserves(),
		}
	}
	for _, one := range all.Each {
		v.each = append(v.each, one.Decision)
	}
	return v, nil
}

// reserve calls the limiter once, and lowers amounts to those that the nodes have chosen. It returns
// the request's checks with these amounts.
func reserve(ctx context.Context, l Limiter, req *Request, amounts []ask, id string) ([]client.CheckRequest, client.AllGrant, error) {
	all, err := acquireAll(ctx, l, req, amounts, id)
	for i, a := range amounts {
		if fitted := a.stateIn(all).Fitted; fitted > 0 {
			amounts[i].units = min(a.units, fitted-min(fitted, a.fixed))
		}
	}
	return req.withTokens(amounts), all, err
}

func acquireAll(ctx context.Context, l Limiter, req *Request, amounts []ask, id string) (client.AllGrant, error) {
	checks := req.withTokens(amounts)
	runs := make([]client.AcquireRequest, len(checks))
	for i, c := range checks {
		runs[i] = client.AcquireRequest{
			Key: c.Key, Tier: c.Tier, Limits: c.Limits, Organization: c.Organization, Quota: c.Quota, RunID: id, NoJoin: true, TTL: req.TTL,
			RequestCost: c.Cost, Meters: req.Lockout.watch(c.Meters), Estimates: new(req.estimates(i)), CustomersOnly: c.CustomersOnly,
			WithoutSlot: !req.Run || slices.Contains(req.WithoutSlot, i-1),
			// A worker's settlement counts for both leases of a pair, so both must have the same units.
			PairLease: i > 0 && req.Also[i-1].Cost == nil && req.hasRequestMeters(i),
		}
	}
	for _, a := range amounts {
		runs[a.key].MinMeters = runs[a.key].MinMeters.And(client.Meter(a.tokens.Meter, a.fixed+a.tokens.Need.Prompt))
	}
	return acquireRuns(ctx, l, runs)
}

// acquireRuns is AcquireAll. A single run needs no GroupLimiter.
func acquireRuns(ctx context.Context, l Limiter, runs []client.AcquireRequest) (client.AllGrant, error) {
	if len(runs) == 1 {
		g, err := l.Acquire(ctx, runs[0])
		return client.AllGrant{Granted: g.Granted, RetryAfter: g.RetryAfter, Each: []client.Grant{g}}, err
	}
	group, ok := l.(GroupLimiter)
	if !ok {
		return client.AllGrant{}, errOneKey
	}
	return group.AcquireAll(ctx, runs...)
}

// estimates returns the names of the amounts that are estimates for the key at index i of checks. A
// further key's own cost or meters are never settled, so they are fixed.
func (r *Request) estimates(i int) (names []string) {
	if r.EstimatedCost && (i == 0 || r.Also[i-1].Cost == nil) {
		names = append(names, contract.Requests)
	}
	if !r.hasRequestMeters(i) {
		return names
	}
	if r.EstimatedMeters {
		for name := range r.Meters.All() {
			names = append(names, name)
		}
	}
	for _, t := range r.Reservations() {
		names = append(names, t.Meter)
	}
	return append(names, r.Charge.refundable(r.Meters)...)
}

// firstAmounts returns the tokens to ask for, or nil without Tokens. It leaves out keys that have
// meters of their own.
func (r *Request) firstAmounts() []ask {
	if r.Tokens == nil {
		return nil
	}
	reservations := r.Reservations()
	amounts := make([]ask, 0, len(reservations)*(1+len(r.Also)))
	for key := range 1 + len(r.Also) {
		for _, t := range reservations {
			if !r.hasRequestMeters(key) {
				continue
			}
			var limit uint32
			if key < len(t.Limits) {
				limit = t.Limits[key]
			}
			fixed, _ := unitsOf(r.own().Meters, t.Meter)
			amounts = append(amounts, ask{key, t, t.Need.Under(limit), fixed})
		}
	}
	return amounts
}

func (r *Request) withTokens(amounts []ask) []client.CheckRequest {
	checks := r.checks()
	for _, a := range amounts {
		checks[a.key].Meters = checks[a.key].Meters.And(client.Meter(a.tokens.Meter, a.units))
	}
	return checks
}

// stateIn returns what the decision all says about the meter, or the zero value. For a shadow tier
// that is what it would say if it were enforced, so that a dry run makes the same reservations.
func (a ask) stateIn(all client.AllGrant) client.MeterState {
	if a.key >= len(all.Each) {
		return client.MeterState{}
	}
	if w := all.Each[a.key].WouldDeny; w != nil {
		if state, ok := w.Meters[a.tokens.Meter]; ok {
			return state
		}
	}
	return all.Each[a.key].Decision.Meters[a.tokens.Meter]
}

// refit lowers amounts according to the decision about them, and reports whether any has changed.
func refit(amounts []ask, all client.AllGrant) (changed bool) {
	for i, a := range amounts {
		state := a.stateIn(all)
		if state.Fitted > 0 {
			continue
		}
		amounts[i].units = a.tokens.Need.Refit(a.units, modelapi.Balance{
			Limit:     smallestWindow(state).Limit,
			Remaining: state.Remaining,
			Idle:      state.Reason == client.RateLimited && state.Reserved == 0,
		})
		changed = changed || amounts[i].units != a.units
	}
	return changed
}

// deniesToo reports whether the decision all shows that not even amounts would fit.
func deniesToo(amounts []ask, all client.AllGrant) bool {
	return slices.ContainsFunc(amounts, func(a ask) bool {
		state := a.stateIn(all)
		return state.Reason != client.NotDenied && state.Remaining < a.units
	})
}

// waitsForRenewal reports whether the decision all is a denial until the end of a period in which
// not even amounts would fit.
func waitsForRenewal(amounts []ask, all client.AllGrant) bool {
	return all.RetryAfter > 0 && slices.ContainsFunc(amounts, func(a ask) bool {
		return slices.ContainsFunc(a.stateIn(all).Windows, func(w client.WindowState) bool {
			return !w.EndsAt.IsZero() && w.RetryAfter >= all.RetryAfter && w.Remaining < a.units
		})
	})
}

// smallestWindow returns the window with the smallest limit. Only a denial lists the windows.
func smallestWindow(state client.MeterState) client.WindowState {
	if len(state.Windows) == 0 {
		return client.WindowState{Limit: state.Limit}
	}
	return slices.MinFunc(state.Windows, func(a, b client.WindowState) int { return int(a.Limit) - int(b.Limit) })
}

// giveBack releases leases so that nothing of what checks took stays counted.
func giveBack(ctx context.Context, grants []client.Grant, checks []client.CheckRequest) (err error) {
	for i, g := range grants {
		var none client.Meters
		for name := range checks[i].Meters.All() {
			none = none.And(client.Meter(name, 0))
		}
		if failed := g.Lease.SettleMeters(ctx, client.Cost(0), none); failed != nil {
			err = failed
		}
	}
	return err
}

// maxRunID is the longest run id that the limiter accepts, in bytes.
const maxRunID = 256

// runID returns the name of a run: chosen, or a new name if that is "". It returns a hash of chosen
// if that is too long, is not UTF-8, or contains the key, which must not be logged.
func runID(ctx context.Context, chosen, key string) string {
	switch {
	case chosen == "":
		// The request id lets an operator find the run in the logs, but two requests may share one.
		return client.RequestID(ctx) + "-" + rand.Text()
	case len(chosen) > maxRunID || !utf8.ValidString(chosen) || contract.TellsKey(chosen, key):
		return fmt.Sprintf("sha256-%x", sha256.Sum256([]byte(chosen)))
	}
	return chosen
}
