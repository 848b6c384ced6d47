package policy

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/overten/sluice/limiter"
)

// An Override has the limits that a key's entry gives that key alone. Which tier they change may depend on
// the call or on a lookup. The methods of a nil *Override behave like those of one that names nothing.
type Override struct {
	limits
	variant string
	monthly []string // the names, as in a limiter.Quota, whose monthly limit it replaces

	// The result for the tier that the policy alone gives the key, and for the latest other one.
	usual, latest atomic.Pointer[overridden]
}

// overridden is an Override applied to a tier.
type overridden struct {
	base *limiter.Tier
	only bool
	tier *limiter.Tier // nil if the windows can't be combined
}

// onlySuffix follows the variant in the Ref of a result of Override.within.
const onlySuffix = "-only"

// combinationRule says why windows from two layers may not make a valid tier.
const combinationRule = "there can be four windows at most, and one with burst or fixed can only be combined with calendar_day and calendar_month"

// newOverride returns the override of the key with hash h, or nil if l names nothing.
func newOverride(h keyHash, l limits) *Override {
	if !l.limitsUsage() && !l.hasZone {
		return nil
	}
	o := &Override{limits: l, variant: variant(h)}
	if l.windows.replacesMonth() {
		o.monthly = append(o.monthly, limiter.QuotaRequests)
	}
	for name, a := range l.meters {
		if a.replacesMonth() {
			o.monthly = append(o.monthly, name)
		}
	}
	return o
}

// variant returns what tells the tier of one key from others of its name, see limiter.TierSpec. It stays the
// same when the limits change: a node that has not read the change yet finds its own tier by it. It reveals
// neither the key nor the hash in the directory.
func variant(h keyHash) string {
	of := sha256.Sum256(append([]byte("sluice override v1 "), h[:]...))
	return hex.EncodeToString(of[:16])
}

func (o *Override) limitsUsage() bool { return o != nil && o.limits.limitsUsage() }

// over returns base with the changes of o. It returns nil if base is nil, or if their windows can't be combined.
func (o *Override) over(base *limiter.Tier) *limiter.Tier {
	if o == nil {
		return base
	}
	return o.applied(base, false)
}

// within returns the tier for a key that shares the plan base, and also has the limits of o. It has
// the name and the settings of base, but no other limits.
func (o *Override) within(base *limiter.Tier) *limiter.Tier { return o.applied(base, true) }

func (o *Override) applied(base *limiter.Tier, only bool) *limiter.Tier {
	if base == nil {
		return nil
	}
	base = plain(base)
	for _, known := range [...]*overridden{o.usual.Load(), o.latest.Load()} {
		if known != nil && known.base == base && known.only == only {
			return known.tier
		}
	}
	result, layer := &overridden{base: base, only: only}, o.variant
	if only {
		layer += onlySuffix
	}
	result.tier, _ = withLayer(base, layer, func(spec *limiter.TierSpec) {
		if only {
			spec.Windows, spec.Kind, spec.Meters, spec.MeterKinds = nil, limiter.Kind{}, nil, nil
			spec.Excluded, spec.UnlimitedRuns = nil, true
		}
		o.applyTo(spec, replaceBySpan)
	})
	if !o.usual.CompareAndSwap(nil, result) { // the first call is the parser's
		o.latest.Store(result)
	}
	return result.tier
}

// restOf returns the limits of a lookup's quota that o doesn't replace.
func (o *Override) restOf(q limiter.Quota) limiter.Quota {
	if o == nil {
		return q
	}
	return q.Without(o.monthly)
}

// NamesWindow reports whether w, a window that the key has for its requests (meter is "") or for a meter,
// comes from o and not from the key's tier.
func (o *Override) NamesWindow(meter string, w limiter.Window) bool {
	a := o.allowanceFor(meter)
	return a != nil && slices.Contains(a.windows, w)
}

// Names reports whether o says anything about the key's requests (meter is "") or about a meter.
func (o *Override) Names(meter string) bool { return o.allowanceFor(meter) != nil }

// NamesRuns reports whether o has a concurrency limit.
func (o *Override) NamesRuns() bool { return o != nil && o.runs != nil }

// NamesZone reports whether o has a time zone.
func (o *Override) NamesZone() bool { return o != nil && o.hasZone }

func (o *Override) allowanceFor(meter string) *allowance {
	switch {
	case o == nil:
		return nil
	case meter == "":
		return o.windows
	}
	return o.meters[meter]
}

// overriddenTiers yields the tiers that the policy alone gives the keys with an override.
func (p *Policy) overriddenTiers(yield func(*limiter.Tier) bool) {
	for o := range maps.Values(p.overrides) {
		if usual := o.usual.Load(); usual != nil && !yield(usual.tier) {
			return
		}
	}
}

// Overrides returns how many keys in the directory have limits of their own.
func (p *Policy) Overrides() int { return len(p.overrides) }
