package policy

import (
	"slices"
	"strconv"
	"strings"

	"github.com/overten/sluice/limiter"
)

// This file has the tiers of customers for whom the application returns limits next to a tier.

// WithLimits returns the text by which [Policy.OfLookup] finds a tier with a customer's custom limits.
func WithLimits(tier, limits string) string { return tier + layerSeparator + limits }

// CutLimits is the inverse of [WithLimits], and leaves out a renewal day. limits is empty for any other text.
func CutLimits(text string) (tier, limits string) {
	text, _ = limiter.CutRenewalDay(text)
	if tier, limits, _ = strings.Cut(text, layerSeparator); !IsCallLimits(limits) {
		return text, ""
	}
	return tier, limits
}

// CustomLimitsOf returns the limits that a lookup has returned next to the tier of t, or "".
func CustomLimitsOf(t *limiter.Tier) string {
	if first, _, _ := strings.Cut(t.Spec().Variant, layerSeparator); IsCallLimits(first) {
		return first
	}
	return ""
}

// LookupName returns the name that nodes and gateways send each other for the tier of a looked-up key or
// organization. It includes the renewal day. [Policy.OfLookup] turns it back into the tier.
func LookupName(t *limiter.Tier) string {
	if IsCallLimits(t.Name()) {
		return t.Name() // without the unsold layer, which the receiver adds
	}
	return t.Ref()
}

// OfLookup is [Policy.OfCall] for a tier that a key lookup has returned. It also finds removed tiers, and
// the results of [WithLimits].
func (p *Policy) OfLookup(named string) (*limiter.Tier, error) {
	if t := p.byName[named]; t != nil {
		return t, nil
	}
	ref, day := limiter.CutRenewalDay(named)
	if t := p.removed[ref]; t != nil {
		return t.RenewingOn(day), nil
	}
	name, limits := CutLimits(ref)
	if limits == "" {
		return p.OfCall(named)
	}
	base := p.byRef(name)
	if base == nil || IsCallLimits(name) {
		return nil, ErrUnknownTier
	}
	if _, err := p.limitsOfCall(limits); err != nil {
		return nil, err
	}
	t, err := p.customized(base, limits, ref)
	if err != nil {
		return nil, err
	}
	return t.RenewingOn(day), nil
}

// unsoldLayer is the layer of a result of [Policy.WithoutUnsold].
const unsoldLayer = "unsold"

// WithoutUnsold keeps custom limits from unlocking a meter by omitting it. If t is custom limits without
// a tier, the result denies each meter that is none in the default tier, unless t has windows for it.
// Any other t, including nil, is returned unchanged.
func (p *Policy) WithoutUnsold(t *limiter.Tier) *limiter.Tier {
	if t == nil || p.defaultTier == nil || len(p.defaultTier.Excluded()) == 0 || !IsCallLimits(t.Name()) || t.Ref() != t.Name() {
		return t
	}
	restricted, _ := p.parsed.get(t.Ref()+layerSeparator+unsoldLayer, func(string) (*limiter.Tier, error) {
		return withLayer(t, unsoldLayer, func(spec *limiter.TierSpec) { // the result is valid, because t is
			spec.Excluded = slices.DeleteFunc(slices.Clone(p.defaultTier.Excluded()), func(name string) bool { return t.Meter(name) != nil })
		})
	})
	return restricted
}

// customized returns base with the limits in text. ref names the result.
func (p *Policy) customized(base *limiter.Tier, text, ref string) (*limiter.Tier, error) {
	return p.parsed.get(ref, func(string) (*limiter.Tier, error) {
		text := strings.Clone(text) // it may be part of a message
		named, err := ParseCallLimits(text)
		if err != nil {
			return nil, err
		}
		t, err := withLayer(base, text, func(spec *limiter.TierSpec) { limitsOf(named, namesRuns(text)).applyTo(spec, replaceBySpan) })
		if err != nil {
			return nil, badLimits("can't be combined with the windows that the customer keeps from its tier, because %s", combinationRule)
		}
		return t, nil
	})
}

// namesRuns reports whether valid limits have a number of runs, which may be 0.
func namesRuns(text string) bool {
	parts := strings.Split(text, ";")
	if len(parts) < 2 {
		return false
	}
	_, err := strconv.Atoi(parts[1])
	return err == nil
}
