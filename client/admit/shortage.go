package admit

import (
	"cmp"
	"math/rand/v2"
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

	period client.Calendar // Sliding also for nodes of 0.2.0, as a message about a quota must say whose it is
}

// Cause returns s for [contract.Explain].
func (s *Shortage) Cause() contract.Cause {
	// The units that requests in progress have reserved are not used up.
	left := s.Limit - min(s.Limit, s.Used-s.Reserved)
	return contract.Cause{Reason: client.RateLimited.String(), Subject: s.Subject, DeniedBy: s.Unit, Quota: quota(s.Renewal, s.period, left)}
}

// Shortage returns the window that makes a rate-limited request wait longest. Its RetryAfter is
// above 0. If only other requests' reservations are in the way, the wait is cut to a random 10 to
// 20 s, because most reserved units are given back. Nodes of 0.5.0 suggest no such wait, so for
// meters Shortage also works it out from the reserved units.
func (v *Verdict) Shortage() Shortage {
	checks, each := v.decisions()
	var longest Shortage
	soon := 10*time.Second + rand.N(10*time.Second)
	consider := func(d *client.Decision, unit string, requested, reserved uint32, windows []client.WindowState) {
		needed := requested
		if tokens := v.tokens.of(unit); tokens != nil { // once the key is idle, the prompt alone must fit
			needed = max(tokens.Need.Prompt, 1)
		}
		for _, w := range windows {
			renewal := w.EndsAt
			if w.Fixed {
				renewal = time.Time{}
			}
			// The node may expect room sooner, because of reservations or as limits are halved for a while.
			if expected := cmp.Or(d.EarlyRetryAfter, d.RetryAfter); w.RetryAfter > expected {
				w.RetryAfter, renewal = expected, time.Time{}
			}
			if reserved > 0 && uint64(w.Used)+uint64(needed) <= uint64(w.Limit)+uint64(reserved) {
				w.RetryAfter, renewal = min(w.RetryAfter, soon), time.Time{}
			}
			if w.RetryAfter > longest.RetryAfter {
				longest = Shortage{w, unit, requested, min(reserved, w.Used), renewal, d.Subject, client.Sliding}
				if d.Subject != client.NoSubject || d.DeniedCalendar != client.Sliding {
					longest.period = v.namedPeriod(w.Calendar)
				}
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
	return Shortage{w, contract.Requests, *checks[0].Cost, 0, v.renewal(), v.Subject, v.namedPeriod(d.DeniedCalendar)}
}
