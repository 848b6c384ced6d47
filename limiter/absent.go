package limiter

import (
	"slices"
	"time"
)

// This file has what a tier says about limits that it doesn't have. A tier without windows allows any
// number of requests, and checks count nothing for it. A meter that a tier lacks is unlimited too,
// unless the tier excludes it.

// UnlimitedRuns reports whether the tier has no concurrency limit. [Tier.Concurrent] is then
// MaxConcurrent, which is as many leases as the table keeps for one key.
func (t *Tier) UnlimitedRuns() bool { return t.spec.UnlimitedRuns }

// Excludes reports whether the tier denies every call that names this meter, with ReasonNotInPlan.
func (t *Tier) Excludes(meter string) bool { return slices.Contains(t.spec.Excluded, meter) }

// Excluded returns the meters that the tier excludes, sorted. The caller must not change the slice.
func (t *Tier) Excluded() []string { return t.spec.Excluded }

// IsPlaceholder reports whether w allows MaxLimit units in a second or a minute, which people write to
// mean "no limit". Such a window is enforced like any other, but its numbers are shown only if it denies
// a request.
func (w Window) IsPlaceholder() bool {
	return w.Limit == MaxLimit && (w.Per == time.Second || w.Per == time.Minute)
}

// ShownWindows returns the tier's windows without placeholders. The caller must not change the slice.
func (t *Tier) ShownWindows() []Window {
	if !slices.ContainsFunc(t.spec.Windows, Window.IsPlaceholder) {
		return t.spec.Windows
	}
	return slices.DeleteFunc(slices.Clone(t.spec.Windows), Window.IsPlaceholder)
}

// ShownLimit is [Tier.Limit] for headers and messages. It is 0 if the tier has no [Tier.ShownWindows].
func (t *Tier) ShownLimit() uint32 {
	if t.minLimit == MaxLimit && !slices.ContainsFunc(t.spec.Windows, func(w Window) bool { return !w.IsPlaceholder() }) {
		return 0
	}
	return t.minLimit
}

// ShownStates removes the placeholders from states, in place, and returns the rest.
func ShownStates(states []WindowState) []WindowState {
	return slices.DeleteFunc(states, func(s WindowState) bool { return s.IsPlaceholder() && s.RetryAfter == 0 })
}
