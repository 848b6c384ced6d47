package policy

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/overten/sluice/limiter"
)

// KeepingTiersOf returns the policy to use when p replaces before in a running process. It has the
// fingerprint of p, and keeps what requests may still depend on:
//
//   - If both have a key_lookup, the last definition of each tier that p has removed. The application
//     may still give it to customers, but calls can't name it.
//   - The default tier, if that was the only tier and p has no default.
func (p *Policy) KeepingTiersOf(before *Policy) *Policy {
	kept := &Policy{contents: p.contents, removed: p.removedSince(before)}
	if (len(before.tiers) == 1 || before.keptDefaultUsed != nil) && p.NeedsNamedTiers() {
		if kept.defaultTier = p.byName[before.defaultTier.Name()]; kept.defaultTier != nil {
			kept.keptDefaultUsed = cmp.Or(before.keptDefaultUsed, new(atomic.Bool))
		}
	}
	if len(kept.removed) == 0 && kept.defaultTier == p.defaultTier {
		return p
	}
	return kept
}

func (p *Policy) removedSince(before *Policy) map[string]*limiter.Tier {
	if p.keyLookup == nil || before.keyLookup == nil {
		return nil
	}
	removed := make(map[string]*limiter.Tier)
	for _, t := range slices.Concat(before.tiers, before.RemovedTiers()) {
		if p.byName[t.Name()] == nil && len(removed) < MaxTiers {
			removed[t.Name()] = t
		}
	}
	return removed
}

// NeedsNamedTiers reports whether a call fails if it names no tier, for a key that is neither listed
// nor looked up.
func (p *Policy) NeedsNamedTiers() bool {
	return p.defaultTier == nil && !p.requireKnown && (p.keyLookup == nil || p.keyLookup.Prefixes != nil)
}

// ReliesOnKeptDefault reports whether only [Policy.KeepingTiersOf] has given p its default tier, and a
// call has needed it since.
func (p *Policy) ReliesOnKeptDefault() bool {
	return p.keptDefaultUsed != nil && p.keptDefaultUsed.Load()
}

// RemovedTiers returns the tiers that [Policy.KeepingTiersOf] has kept, sorted by name.
func (p *Policy) RemovedTiers() (tiers []*limiter.Tier) {
	for _, name := range slices.Sorted(maps.Keys(p.removed)) {
		tiers = append(tiers, p.removed[name])
	}
	return tiers
}

// meterOfRemoved is [Policy.Meter] for the meters of removed tiers.
func (p *Policy) meterOfRemoved(name string) (string, bool) {
	for _, t := range p.removed {
		if m := t.Meter(name); m != nil {
			return m.MeterName(), true
		}
	}
	return "", false
}
