package policy

import (
	"cmp"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// limits are what a tier, a key's entry or a customer's custom limits name. They change only that.
type limits struct {
	windows *allowance            // nil: not named
	meters  map[string]*allowance // by name
	runs    *runs                 // nil: not named
	zone    *time.Location        // nil for UTC
	hasZone bool
}

// An allowance is how many requests, or units of a meter, are allowed. Without windows it is unlimited.
type allowance struct {
	windows []limiter.Window
	kind    limiter.Kind
	none    bool // the plan doesn't include the meter
}

// runs is a concurrency limit.
type runs struct {
	limit     uint32
	unlimited bool
}

// limitsOf returns the limits that a result of ParseCallLimits names.
func limitsOf(t *limiter.Tier, namesRuns bool) *limits {
	l := &limits{windows: &allowance{windows: t.Windows()}, meters: make(map[string]*allowance)}
	if namesRuns {
		l.runs = &runs{limit: t.Concurrent()}
	}
	for _, m := range t.Meters() {
		l.meters[m.MeterName()] = &allowance{windows: m.Windows()}
	}
	return l
}

// limitsUsage reports whether l names anything that needs a count. A time zone alone doesn't.
func (l *limits) limitsUsage() bool { return l.windows != nil || l.runs != nil || len(l.meters) > 0 }

// applyTo changes what l names in spec. combine returns the allowance that results from spec's and l's.
func (l *limits) applyTo(spec *limiter.TierSpec, combine func(inherited, own allowance) allowance) {
	if l.windows != nil {
		a := combine(allowance{windows: spec.Windows, kind: spec.Kind}, *l.windows)
		spec.Windows, spec.Kind = a.windows, a.kind
	}
	for name, own := range l.meters {
		putMeter(spec, name, combine(takeMeter(spec, name), *own))
	}
	if l.runs != nil {
		spec.Concurrent, spec.UnlimitedRuns = l.runs.limit, l.runs.unlimited
	}
	if l.hasZone {
		spec.Zone = l.zone
	}
}

// takeMeter removes a meter from spec, and returns its windows.
func takeMeter(spec *limiter.TierSpec, name string) (a allowance) {
	if i := slices.IndexFunc(spec.Meters, func(m limiter.MeterSpec) bool { return m.Name == name }); i >= 0 {
		a = allowance{windows: spec.Meters[i].Windows, kind: spec.MeterKinds[name]}
		spec.Meters = slices.Delete(spec.Meters, i, i+1)
	}
	delete(spec.MeterKinds, name)
	spec.Excluded = slices.DeleteFunc(slices.Clone(spec.Excluded), func(other string) bool { return other == name })
	return a
}

// putMeter adds a meter that spec doesn't have.
func putMeter(spec *limiter.TierSpec, name string, a allowance) {
	switch {
	case a.none:
		spec.Excluded = append(spec.Excluded, name)
	case len(a.windows) > 0:
		spec.Meters = append(spec.Meters, limiter.MeterSpec{Name: name, Windows: a.windows})
		if spec.MeterKinds == nil {
			spec.MeterKinds = make(map[string]limiter.Kind)
		}
		spec.MeterKinds[name] = a.kind
	}
}

// replaceAll ignores the inherited allowance.
func replaceAll(_, own allowance) allowance { return own }

// replaceBySpan returns own with the inherited windows of the spans that it has no window for. An
// allowance without windows replaces everything.
func replaceBySpan(inherited, own allowance) allowance {
	if len(own.windows) == 0 {
		return own
	}
	all := allowance{windows: slices.Clone(own.windows), kind: own.kind}
	for _, w := range inherited.windows {
		if own.hasSpan(inherited.spanOf(w)) {
			continue
		}
		if all.windows = append(all.windows, w); !w.IsCalendar() && all.kind.IsSliding() {
			all.kind = inherited.kind
		}
	}
	slices.SortStableFunc(all.windows, func(a, b limiter.Window) int { return cmp.Compare(all.spanOf(a), all.spanOf(b)) })
	return all
}

// A span says which windows replace each other. It is rateSpan, or the length of a quota.
type span time.Duration

const (
	rateSpan  span = 0
	daySpan        = span(day)
	monthSpan      = span(30 * day)
)

// spanOf returns the span of one of a's windows. A sliding window of a day or longer is a quota, so that
// raising a rate limit doesn't remove a weekly one either. A token bucket is always a rate limit.
func (a *allowance) spanOf(w limiter.Window) span {
	switch {
	case w.Per == limiter.CalendarDay:
		return daySpan
	case w.Per == limiter.CalendarMonth:
		return monthSpan
	case w.Per < day || a.kind.IsBucket():
		return rateSpan
	}
	return span(w.Per)
}

func (a *allowance) hasSpan(s span) bool {
	return slices.ContainsFunc(a.windows, func(w limiter.Window) bool { return a.spanOf(w) == s })
}

// replacesMonth reports whether a, which may be nil, takes the place of a monthly quota.
func (a *allowance) replacesMonth() bool { return a != nil && a.hasSpan(monthSpan) }
