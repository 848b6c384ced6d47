package policy

import (
	"maps"
	"slices"

	"github.com/overten/sluice/limiter"
)

// KeepingTiersOf returns the policy to use when p replaces before in a running process. If both have a
// key_lookup, the result also has the last definition of each tier that p has removed, because the
// application may still give it to customers. Calls can't name such a tier, and the fingerprint is that of p.
func (p *Policy) KeepingTiersOf(before *Policy) *Policy {
	if p.keyLookup == nil || before.keyLookup == nil {
		return p
	}
	removed := make(map[string]*limiter.Tier)
	for _, t := range slices.Concat(before.tiers, before.RemovedTiers()) {
		if p.byName[t.Name()] == nil && len(removed) < MaxTiers {
			removed[t.Name()] = t
		}
	}
	if len(removed) == 0 {
		return p
	}
	return &Policy{contents: p.contents, removed: removed}
}

// RemovedTiers returns the tiers that [Policy.KeepingTiersOf] has kept, sorted by name.
func (p *Policy) RemovedTiers() (tiers []*limiter.Tier) {
	for _, name := range slices.Sorted(maps.Keys(p.removed)) {
		tiers = append(tiers, p.removed[name])
	}
	return tiers
}

// OfLookup is [Policy.OfCall] for a tier that a key lookup has returned. It also finds removed tiers.
func (p *Policy) OfLookup(named string) (*limiter.Tier, error) {
	if len(p.removed) > 0 {
		if name, day := limiter.CutRenewalDay(named); p.removed[name] != nil {
			return p.removed[name].RenewingOn(day), nil
		}
	}
	return p.OfCall(named)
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
