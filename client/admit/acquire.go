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

// acquire asks for the leases of a request. Each key's leader chooses the tokens that suit that key's
// limit and balance.
func acquire(ctx context.Context, l Limiter, req Request) (Verdict, *Ticket) {
	amounts := req.amounts()
	all, err := acquireAll(ctx, l, &req, amounts)
	for i, a := range amounts {
		if fitted := a.stateIn(all).Fitted; fitted > 0 {
			amounts[i].units = min(a.units, fitted-min(fitted, a.fixed))
		}
	}
	checks := req.withTokens(amounts)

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
		v.ticket = &Ticket{
			ctx: ctx, also: req.Also, checks: checks, grants: all.Each,
			reserves: req.reserves(), charge: req.Charge, onlyForCharge: !req.Run && !req.reserves(),
		}
		return v, v.ticket
	}
	for _, one := range all.Each {
		v.each = append(v.each, one.Decision)
	}
	return v, nil
}

func acquireAll(ctx context.Context, l Limiter, req *Request, amounts []ask) (client.AllGrant, error) {
	id, checks := runID(ctx, req.RunID, req.Key), req.withTokens(amounts)
	runs := make([]client.AcquireRequest, len(checks))
	for i, c := range checks {
		runs[i] = client.AcquireRequest{
			Key: c.Key, Tier: c.Tier, Limits: c.Limits, Organization: c.Organization, Quota: c.Quota, RunID: id, NoJoin: true, TTL: req.TTL,
			RequestCost: c.Cost, Meters: req.Lockout.watch(c.Meters), Estimates: new(req.estimates(i)), CustomersOnly: c.CustomersOnly,
			WithoutSlot: !req.Run || slices.Contains(req.WithoutSlot, i-1), Explain: c.Explain,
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
	for name := range r.EstimatedMeters.All() {
		names = append(names, name)
	}
	for _, t := range r.Reservations() {
		names = append(names, t.Meter)
	}
	return append(names, r.Charge.refundable(r.Meters)...)
}

// amounts returns the tokens to ask for, or nil without Tokens. It leaves out keys that have
// meters of their own.
func (r *Request) amounts() []ask {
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
			fixed, _ := unitsOf(r.own().Meters, t.Meter)
			amounts = append(amounts, ask{key, t, min(t.Need.Total(), MaxCost-min(fixed, MaxCost)), fixed})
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

// smallestWindow returns the window with the smallest limit. Only a denial lists the windows.
func smallestWindow(state client.MeterState) client.WindowState {
	if len(state.Windows) == 0 {
		return client.WindowState{Limit: state.Limit}
	}
	return slices.MinFunc(state.Windows, func(a, b client.WindowState) int { return int(a.Limit) - int(b.Limit) })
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
