package httplimit

import (
	"context"
	"maps"
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
)

// SetMeter says how many units of a meter a request has really used. ctx is that of the request. For each meter the last
// call counts, and the middleware settles it as it does the cost of [SetCost]. The request need not have reserved the
// meter. A key of Config.Also that has Meters of its own keeps those.
//
// It works for runs and for requests that Config.Reserve or Config.Usage selects. For others it does nothing: they take
// Config.Meters. With nested middleware it reaches each that has reserved the meter, or the innermost if none has.
func SetMeter(ctx context.Context, name string, units uint32) {
	for _, s := range reservingMeter(ctx, name) {
		s.warnIfLate()
		s.ticket.SetMeter(name, units)
	}
}

func reservingMeter(ctx context.Context, name string) []*settlement {
	return reserving(ctx, func(s *settlement) bool {
		_, reserved := s.ticket.Reserved(name)
		return reserved
	})
}

// metersOf returns what Config.Meters says about r, with the units of each meter cut to admit.MaxCost. Without Config.Meters it
// returns no meters.
func (m *middleware) metersOf(r *http.Request) client.Meters {
	if m.Meters == nil {
		return client.Meters{}
	}
	meters := m.Meters(r)
	for name, units := range meters.All() {
		if units > admit.MaxCost {
			all := maps.Collect(meters.All())
			all[name] = admit.MaxCost
			meters = client.MetersOf(all)
		}
	}
	return meters
}
