package policy

import (
	"cmp"
	"strings"

	"github.com/overten/sluice/limiter"
)

// A Layer is what one source says about the plan of a key: a lookup, or the key's entry in the policy.
// It changes only what it names, so the zero Layer changes nothing.
type Layer struct {
	Tier     *limiter.Tier // nil: it names none
	Quota    limiter.Quota
	RenewsOn uint8 // 0: it names none

	override *Override // nil: it has no limits of its own
	shares   bool      // it names OrganizationTier
}

// Override returns the limits that a key's entry has for that key alone, or nil.
func (l *Layer) Override() *Override { return l.override }

// SharesPlan reports whether a key's entry names OrganizationTier.
func (l *Layer) SharesPlan() bool { return l.shares }

var emptyLayer Layer

// ResolveLayers combines the sources of a key's plan. From the most general to the most specific, they are
// the tier of the call or the default tier, the key's organization, its lookup and its entry in the policy.
// Any of them may be nil.
//
// It returns the key's tier, with its own limits, its quota and its billing day. That day is also returned
// by itself, as 0 if no layer names one. shared says that the key has no limits of its own, and the tier is
// then its organization's. The tier is nil if no layer has one, or if the entry's windows can't be combined
// with that tier's.
func ResolveLayers(base *limiter.Tier, o *Organization, lookedUp, listed *Layer) (tier *limiter.Tier, renewsOn uint8, shared bool) {
	lookedUp, listed = cmp.Or(lookedUp, &emptyLayer), cmp.Or(listed, &emptyLayer)
	tier, renewsOn = cmp.Or(listed.Tier, lookedUp.Tier), cmp.Or(listed.RenewsOn, lookedUp.RenewsOn)
	switch {
	case o == nil:
		tier = listed.override.over(cmp.Or(tier, base))
	case listed.shares, tier == nil && !listed.override.limitsUsage():
		return o.Tier, o.RenewsOn, true
	case tier == nil: // the organization's count enforces the rest of its plan
		tier, renewsOn = listed.override.within(o.Tier), cmp.Or(renewsOn, o.RenewsOn)
	default:
		tier, renewsOn = listed.override.over(tier), cmp.Or(renewsOn, o.RenewsOn)
	}
	if tier == nil {
		return nil, renewsOn, false
	}
	if quota := lookedUp.Quota; quota != (limiter.Quota{}) {
		tier = tier.WithQuota(listed.override.restOf(quota))
	}
	return tier.RenewingOn(int(renewsOn)), renewsOn, false
}

// layerSeparator comes before each layer in the Ref of a tier. The whole form is
//
//	name{~layer}[@day][#meter]
//
// where name is that of a tier, or limits for [ParseCallLimits], and a layer is one of:
//
//	=600/1m;20      a customer's custom limits
//	VARIANT         the limits of a listed key: see Override.over
//	VARIANT-only    the same without the tier's other limits: see Override.within
//	unsold          custom limits with the default tier's excluded meters: see Policy.WithoutUnsold
//	rates, quotas   the two parts of a tier for a request in a scope: see Policy.SplitQuotas
//
// A node leaves out a layer that it doesn't know, because it may not have the latest policy yet.
const layerSeparator = "~"

// withLayer returns a new tier like base, which must have no quota or renewal day, with one more layer in
// its Ref. change edits the spec.
func withLayer(base *limiter.Tier, layer string, change func(*limiter.TierSpec)) (*limiter.Tier, error) {
	spec := base.Spec()
	if change(&spec); spec.Variant != "" {
		layer = spec.Variant + layerSeparator + layer
	}
	spec.Variant = layer
	return limiter.NewTier(spec)
}

// plain returns t without its quota, renewing on the 1st.
func plain(t *limiter.Tier) *limiter.Tier { return t.WithQuota(limiter.Quota{}).RenewingOn(1) }

// ByRef returns the tier or the meter whose [limiter.Tier.Ref] is ref, and false if there is none. It
// accepts limits that a call has brought to another node, whether this policy allows them or not. That
// node has checked them against its own policy, and policies change one node at a time.
func (p *Policy) ByRef(ref string) (*limiter.Tier, bool) {
	t := p.byRef(ref)
	return t, t != nil
}

func (p *Policy) byRef(ref string) *limiter.Tier {
	if t := p.byName[ref]; t != nil {
		return t
	}
	if of, meter, ok := strings.Cut(ref, "#"); ok {
		if t := p.byRef(of); t != nil {
			return t.Meter(meter)
		}
		return nil
	}
	if original, day := limiter.CutRenewalDay(ref); day > 0 {
		if t := p.byRef(original); t != nil {
			return t.RenewingOn(day)
		}
		return nil
	}
	if below, layer, ok := strings.CutLast(ref, layerSeparator); ok {
		if base := p.byRef(below); base != nil {
			return cmp.Or(p.layerOver(base, layer, ref), base)
		}
		return nil
	}
	if IsCallLimits(ref) {
		t, _ := p.parsed.get(ref, ParseCallLimits)
		return t
	}
	return p.removed[ref]
}

// layerOver returns base with a layer, or nil if that is unknown or doesn't fit. ref names the result.
func (p *Policy) layerOver(base *limiter.Tier, layer, ref string) *limiter.Tier {
	if IsCallLimits(layer) {
		t, _ := p.customized(base, layer, ref)
		return t
	}
	if layer == unsoldLayer {
		return p.WithoutUnsold(base)
	}
	if layer == ratesLayer || layer == quotasLayer {
		return p.partOf(base, layer, ref)
	}
	variant, only := strings.CutSuffix(layer, onlySuffix)
	switch o := p.overrides[variant]; {
	case o == nil:
		return nil
	case only:
		return o.within(base)
	default:
		return o.over(base)
	}
}
