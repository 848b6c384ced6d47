package admit

import (
	"cmp"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// A Shortage is a window that denies a request.
type Shortage struct {
	client.WindowState
	Unit      string // the name of a meter, or contract.Requests
	Requested uint32
	Reserved  uint32 // the part of Used that requests in progress have reserved
	// Renewal is the end of the window's day or month if the request must wait until then, and otherwise zero.
	Renewal time.Time
	Subject client.Subject // whose window it is

	period    client.Calendar // that a message may name: see namedPeriod
	shortened bool            // RetryAfter is less than the window's own wait
}

// Cause returns s for [contract.Explain].
func (s *Shortage) Cause() contract.Cause {
	// The units that requests in progress have reserved are not used up.
	left := s.Limit - min(s.Limit, s.Used-s.Reserved)
	return contract.Cause{Reason: client.RateLimited.String(), Subject: s.Subject, DeniedBy: s.Unit, Quota: quota(s.Renewal, s.period, left)}
}

// Shortage returns the window that makes a rate-limited request wait longest. Its RetryAfter is
// above 0, and no longer than the early retry that the node suggests.
func (v *Verdict) Shortage() Shortage {
	checks, each := v.decisions()
	var longest Shortage
	consider := func(d *client.Decision, unit string, requested, reserved uint32, windows []client.WindowState) {
		for _, w := range windows {
			// The node may expect room sooner, because of reservations or as limits are halved for a while.
			expected := cmp.Or(d.EarlyRetryAfter, d.RetryAfter)
			shortened, renewal := w.RetryAfter > expected, w.EndsAt
			if shortened || w.Fixed {
				renewal = time.Time{}
			}
			w.RetryAfter = min(w.RetryAfter, expected)
			// An early retry waits for the other limits, so a window with exactly that wait is its cause.
			isCause := longest.shortened && !shortened && w.RetryAfter == longest.RetryAfter
			if w.RetryAfter > longest.RetryAfter || isCause {
				longest = Shortage{w, unit, requested, min(reserved, w.Used), renewal, d.Subject, v.namedPeriod(w.Calendar), shortened}
			}
		}
	}
	for i, d := range each {
		if cost := *checks[i].Cost; cost > 0 {
			consider(&d, contract.Requests, cost, 0, d.Windows)
		}
		for name, units := range checks[i].Meters.All() {
			consider(&d, name, units, d.Meters[name].Reserved, d.Meters[name].Windows)
		}
	}
	if longest.RetryAfter > 0 {
		longest.RetryAfter = max(cmp.Or(v.Decision.EarlyRetryAfter, longest.RetryAfter), v.lock)
		return longest
	}
	d := v.Decision // a call without meters gets no list of windows, and so no period
	w := client.WindowState{Limit: d.Limit, Used: d.Limit - d.Remaining, RetryAfter: max(v.suggestedWait(), 1)}
	return Shortage{w, contract.Requests, *checks[0].Cost, 0, v.renewal(), v.Subject, v.namedPeriod(d.DeniedCalendar), false}
}
