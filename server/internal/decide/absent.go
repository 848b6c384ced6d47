package decide

import (
	"github.com/overten/sluice/limiter"
)

// A caller gets no number for a limit that its plan doesn't have. The engine reports none for a tier
// without windows. This file removes the others: those of placeholder windows and of unlimited runs.

// hideAbsentLimits removes such numbers from the result of an item with this tier. A limit that has denied
// the item keeps them.
func (r *Result) hideAbsentLimits(tier *limiter.Tier) {
	r.Windows = limiter.ShownStates(r.Windows)
	deniedByWindows := r.Reason == limiter.ReasonRateLimited && r.Meters.Denier(&r.Decision) == nil
	if r.Limit == limiter.MaxLimit && tier.ShownLimit() == 0 && !deniedByWindows {
		if r.Limit, r.Remaining = 0, 0; r.RetryAfter == 0 {
			r.SetReset(0)
		}
	}
	for i := range r.Meters {
		m := &r.Meters[i]
		m.Windows = limiter.ShownStates(m.Windows)
		if m.Limit != limiter.MaxLimit || m.Reason != limiter.ReasonNone {
			continue
		}
		if of := tier.Meter(m.Name); of == nil || of.ShownLimit() == 0 {
			m.Decision = limiter.Decision{Allowed: true, Exactness: m.Exactness}
		}
	}
	if l := r.Lease; l != nil && tier.UnlimitedRuns() && l.Reason != limiter.ReasonConcurrencyLimited {
		l.Limit = 0
	}
}

// limitOf returns the limit to show for a tier, which may be nil, or 0.
func limitOf(t *limiter.Tier) uint32 {
	if t == nil {
		return 0
	}
	return t.ShownLimit()
}

// runLimitOf returns the concurrency limit to show for a tier, or 0.
func runLimitOf(t *limiter.Tier) uint32 {
	if t.UnlimitedRuns() {
		return 0
	}
	return t.Concurrent()
}
