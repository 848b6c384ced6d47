package httplimit

import (
	"context"
	"maps"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// SetMeter says how many units of a meter a request has really used. ctx is that of the request. For each meter the last
// call counts, and the middleware settles it as it does the cost of [SetCost]. The request need not have reserved the
// meter. A key of Config.Also that has Meters of its own keeps those.
//
// It works for runs and for requests that Config.Reserve selects. For others it does nothing: they take Config.Meters. Of
// nested middlewares it reaches each that has reserved the meter, or the innermost if none has.
func SetMeter(ctx context.Context, name string, units uint32) {
	innermost, found := settlementOf(ctx), false
	for s := innermost; s != nil; s = settlementOf(s.outer) {
		for reserved := range s.reserved.All() {
			if reserved == name {
				s.setMeter(name, units)
				found = true
			}
		}
	}
	if !found && innermost != nil {
		innermost.setMeter(name, units)
	}
}

// metersOf returns what Config.Meters says about r, with the units of each meter cut to maxCost. Without Config.Meters it
// returns no meters.
func (m *middleware) metersOf(r *http.Request) client.Meters {
	if m.Meters == nil {
		return client.Meters{}
	}
	meters := m.Meters(r)
	for name, units := range meters.All() {
		if units > maxCost {
			all := maps.Collect(meters.All())
			all[name] = maxCost
			meters = client.MetersOf(all)
		}
	}
	return meters
}

// showMeters sets in h the headers of each meter that a request has named and that has a limit, unless an outer middleware
// shows tighter numbers of a meter that does not deny here. It remembers the numbers of a under key, the request's API key.
// Without a decision it shows the last that are known, or zeros. It returns the names of the headers, also of those that it
// left as they were: pass them to keepHeaders.
func (m *middleware) showMeters(h http.Header, key string, a *answer, now time.Time) (headers []string) {
	named := a.meters
	for i := range a.further {
		named = named.And(a.further[i].Meters)
	}
	for name := range named.All() {
		state := a.decision.Meters[name]
		if a.decided && state.Limit == 0 {
			continue
		}
		d := client.Decision{Limit: state.Limit, Remaining: state.Remaining, Reset: state.Reset, Exactness: a.decision.Exactness}
		numbers := m.known.RateLimit(key+"\xff"+name, 0, d, now) // no key has that byte, as keys are UTF-8
		limit, remaining, reset := contract.MeterHeaders(name)
		if state.Reason != client.NotDenied || !showsTighter(h, remaining, reset, numbers, now) {
			numbers.SetMeter(h, name, now)
		}
		headers = append(headers, limit, remaining, reset)
	}
	return headers
}
