package policy

import (
	"slices"

	"github.com/overten/sluice/limiter"
)

// A scope gives a key separate rate limits and slots, but no second quota. So a request in a scope
// takes from two counts, and each has a part of the key's tier. These are the layers of the two parts.
const (
	ratesLayer  = "rates"
	quotasLayer = "quotas"
)

// HasQuotas reports whether the tier or one of its meters has a window of a day or longer.
func HasQuotas(t *limiter.Tier) bool {
	hasQuota := func(t *limiter.Tier) bool {
		return slices.ContainsFunc(t.Windows(), func(w limiter.Window) bool { return isQuota(w, t.KindOf(w)) })
	}
	return hasQuota(t) || slices.ContainsFunc(t.Meters(), hasQuota)
}

func isQuota(w limiter.Window, kind limiter.Kind) bool {
	return (&allowance{kind: kind}).spanOf(w) != rateSpan
}

// SplitQuotas returns t in two parts. quotas has the windows of a day or longer, of requests and of
// meters, and no other limit. rates has all the rest.
func (p *Policy) SplitQuotas(t *limiter.Tier) (rates, quotas *limiter.Tier) {
	base := plain(t)
	rates = p.partOf(base, ratesLayer, base.Ref()+layerSeparator+ratesLayer)
	quotas = p.partOf(base, quotasLayer, base.Ref()+layerSeparator+quotasLayer)
	return rates, quotas.WithQuota(t.Quota()).RenewingOn(t.RenewsOn())
}

// partOf returns base with ratesLayer or quotasLayer. ref names the result.
func (p *Policy) partOf(base *limiter.Tier, layer, ref string) *limiter.Tier {
	t, _ := p.parsed.get(ref, func(string) (*limiter.Tier, error) { // any part of a valid tier is valid
		if layer == quotasLayer {
			return withLayer(base, quotasLayer, keepQuotas)
		}
		return withLayer(base, ratesLayer, keepRates)
	})
	return t
}

func keepRates(spec *limiter.TierSpec) { keepWindows(spec, false) }

func keepQuotas(spec *limiter.TierSpec) {
	keepWindows(spec, true)
	spec.Excluded, spec.UnlimitedRuns, spec.PeriodsOnly = nil, true, true
}

// keepWindows keeps only the quotas or only the rate limits, and removes the meters that have none left.
func keepWindows(spec *limiter.TierSpec, quotas bool) {
	spec.Windows, spec.Kind = filterWindows(spec.Windows, spec.Kind, quotas)
	meters, kinds := spec.Meters, spec.MeterKinds
	spec.Meters, spec.MeterKinds = nil, make(map[string]limiter.Kind)
	for _, m := range meters {
		if windows, kind := filterWindows(m.Windows, kinds[m.Name], quotas); len(windows) > 0 {
			spec.Meters, spec.MeterKinds[m.Name] = append(spec.Meters, limiter.MeterSpec{Name: m.Name, Windows: windows}), kind
		}
	}
}

// filterWindows returns the quotas or the rate limits among windows of this kind, and the kind of these.
func filterWindows(windows []limiter.Window, kind limiter.Kind, quotas bool) (kept []limiter.Window, keptKind limiter.Kind) {
	for _, w := range windows {
		if isQuota(w, kind) != quotas {
			continue
		}
		if kept = append(kept, w); !w.IsCalendar() {
			keptKind = kind
		}
	}
	return kept, keptKind
}
