package admit

import (
	"cmp"
	"slices"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// A Denier describes the limit that has denied a request, for logs. Fields are zero if they don't
// apply to the reason, or if the nodes didn't report them.
type Denier struct {
	Reason  client.Reason
	Subject client.Subject
	Unit    string // the name of a meter, or contract.Requests
	// Window has only a Limit for the concurrency limit, and no Per if the nodes didn't list the windows.
	Window client.WindowState
}

// Denier returns the limit behind a denial.
func (v *Verdict) Denier() Denier {
	d := &v.Decision
	denier := Denier{Reason: v.Reason, Subject: v.Subject}
	switch v.Reason {
	case client.ConcurrencyLimited:
		denier.Window.Limit = v.slots
	case client.NotInPlan:
		denier.Unit = d.DeniedBy
	case client.RateLimited, client.CostExceedsLimit:
		denier.Unit = cmp.Or(d.DeniedBy, contract.Requests)
		state, ok := d.Meters[denier.Unit]
		if !ok {
			state = client.MeterState{Limit: d.Limit, Windows: d.Windows}
		}
		denier.Window = denyingWindow(v.Reason, state)
		if denier.Window.Per == 0 {
			denier.Window.Calendar = d.DeniedCalendar
		}
	}
	return denier
}

// WouldBeDenier returns the limit behind WouldDeny, which must be set.
func (v *Verdict) WouldBeDenier() Denier {
	w := v.WouldDeny
	denier := Denier{Reason: w.Reason, Subject: w.Subject}
	if w.Reason == client.ConcurrencyLimited {
		denier.Window.Limit = v.slots
		return denier
	}
	longest := time.Duration(-1)
	denier.Unit, denier.Window.Limit = contract.Requests, cmp.Or(v.shadowLimit, v.Decision.Limit)
	for name, state := range w.Meters {
		if state.Reason == w.Reason && (state.RetryAfter > longest || state.RetryAfter == longest && name < denier.Unit) {
			longest, denier.Unit, denier.Window = state.RetryAfter, name, denyingWindow(w.Reason, state)
		}
	}
	return denier
}

// denyingWindow returns the window of state that denies a request for this reason.
func denyingWindow(reason client.Reason, state client.MeterState) client.WindowState {
	switch {
	case len(state.Windows) == 0:
		return client.WindowState{Limit: state.Limit, RetryAfter: state.RetryAfter}
	case reason == client.CostExceedsLimit:
		return smallestWindow(state)
	}
	return slices.MaxFunc(state.Windows, func(a, b client.WindowState) int { return cmp.Compare(a.RetryAfter, b.RetryAfter) })
}
