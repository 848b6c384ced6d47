package metrics

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/overten/sluice/limiter"
)

// Decisions are the numbers of checks and acquisitions in one tier since the node started. They are those that callers
// of this node made, whichever node decided them.
type Decisions struct {
	Tier  string                     // "": keys without a tier
	Count [limiter.MaxReasons]uint64 // by limiter.Reason; index 0 is for those that were allowed
}

// Decisions returns the counts of all tiers, sorted by name. The counts never decrease. The slice is the caller's. It locks m.mu
// briefly.
func (m *Metrics) Decisions() []Decisions {
	var all []Decisions
	for name, t := range m.allTiers() {
		d := Decisions{Tier: name}
		for r := range d.Count {
			for e := range degrees {
				d.Count[r] += sumStripes(func(s Stripe) *atomic.Uint64 { return &t.each[s].checks[r][e] })
				d.Count[r] += sumStripes(func(s Stripe) *atomic.Uint64 { return &t.each[s].acquisitions[r][e] })
			}
		}
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b Decisions) int { return strings.Compare(a.Tier, b.Tier) })
	return all
}
