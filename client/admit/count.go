package admit

import (
	"cmp"
	"iter"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// A Count is the state of one window that a request counts against.
type Count struct {
	// WindowState has no Per if the nodes haven't listed the windows of Unit: see Request.Explain. It is
	// then the window with the fewest units left, and Used may be too low.
	client.WindowState
	Key    int    // as in Verdict.Culprit
	Unit   string // the name of a meter, or contract.Requests
	Shadow bool
	Denies bool // it is the window of Verdict.Denier
}

// Counts yields the windows that the request counts against, as far as the nodes have reported them.
// The meter of a Lockout is among them only if it denies the request.
func (v *Verdict) Counts() iter.Seq[Count] {
	return func(yield func(Count) bool) {
		if !contract.ShowsLimits(v.Reason.String()) {
			return
		}
		checks, each := v.decisions()
		for key := range each {
			d, check := &each[key], &checks[key]
			denying := v.denyingUnit(key, d)
			countsRequests := *check.Cost > 0 || check.Meters == client.Meters{}
			if countsRequests && !v.yieldWindows(yield, Count{Key: key, Unit: contract.Requests, Shadow: d.Shadow}, requestsOf(d), denying) {
				return
			}
			for name, state := range d.Meters {
				_, isNamed := unitsOf(check.Meters, name)
				if (isNamed || name == denying) && !v.yieldWindows(yield, Count{Key: key, Unit: name, Shadow: d.Shadow}, state, denying) {
					return
				}
			}
		}
	}
}

// denyingUnit returns the meter or contract.Requests if a window of this key denies the request, and
// otherwise "". d is the decision about the key.
func (v *Verdict) denyingUnit(key int, d *client.Decision) string {
	if key != v.Culprit || v.Reason != client.RateLimited && v.Reason != client.CostExceedsLimit {
		return ""
	}
	return cmp.Or(d.DeniedBy, contract.Requests)
}

// yieldWindows yields c with each window of state. denying is the result of denyingUnit.
func (v *Verdict) yieldWindows(yield func(Count) bool, c Count, state client.MeterState, denying string) bool {
	for _, w := range windowsOf(&state) {
		c.WindowState = w
		c.Denies = c.Unit == denying && (len(state.Windows) == 0 || w == denyingWindow(v.Reason, state))
		if c.Denies && v.lock > w.Reset { // the client can't use the window before the lock ends
			c.Reset, c.EndsAt = v.lock, v.Decision.ResetAt
		}
		if !yield(c) {
			return false
		}
	}
	return true
}
