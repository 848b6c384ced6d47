package decide

import (
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/nameindex"
	"github.com/overten/sluice/server/metrics"
)

// rules are a policy with the counters of its tiers. They are immutable, and a call goes by the same ones from its beginning to its
// end.
type rules struct {
	policy    *policy.Policy
	names     *nameindex.Names
	tiers     map[*limiter.Tier]tierCounters // of its tiers, their variants for unknown keys, and nil
	calls     tierCounters                   // of all limits that calls bring
	tierNames map[uint64]string              // by the hash in lease references

	limitsNameMeters bool // limits may have meters that the policy doesn't know
	hasFallback      bool // the policy has on_failure: default_tier
	hasCustomers     bool
	coverage         limiter.Coverage
}

// tierCounters has the counters of a tier. A tier of the same name in the next policy keeps them.
type tierCounters struct {
	counts  *metrics.Tier
	denials *denialLines
}

// newRules returns the rules of a policy. names must be those of p. Each tier gets its counters in counts. old are the rules that
// they replace, or nil: tiers of the same name share their denialLines. The caller stores the result.
func newRules(p *policy.Policy, names *nameindex.Names, sealer *limiter.Sealer, counts *metrics.Metrics, old *rules) *rules {
	tiers := p.Tiers()
	r := &rules{policy: p, names: names, tiers: make(map[*limiter.Tier]tierCounters, len(tiers)+1), tierNames: make(map[uint64]string, len(tiers))}
	_, hasCallLimits := p.CallLimits()
	r.limitsNameMeters = hasCallLimits && p.MeterBounds() == nil
	r.hasFallback = p.KeyLookup() != nil && p.KeyLookup().UseDefaultTier
	r.hasCustomers, r.coverage = p.HasCustomers(), p.Coverage()
	kept := make(map[string]*denialLines)
	if old != nil {
		for _, of := range old.tiers {
			kept[of.denials.tier] = of.denials
		}
		kept[old.calls.denials.tier] = old.calls.denials
	}
	countersFor := func(label string) tierCounters {
		of := tierCounters{counts.Tier(label), kept[label]}
		if of.denials == nil {
			of.denials = newDenialLines(label, of.counts)
		}
		return of
	}
	r.tiers[nil], r.calls = countersFor(""), countersFor(policy.CallLimitsLabel)
	for _, tier := range tiers {
		r.tierNames[sealer.Tier(tier.Name())] = tier.Name()
		r.tiers[tier] = countersFor(tier.Name())
		r.tiers[tier.For(r.coverage.UnknownKeyClass())] = r.tiers[tier]
	}
	for _, tier := range p.RemovedTiers() {
		r.tiers[tier] = countersFor(tier.Name())
	}
	return r
}

// countersOf returns the counters of a tier, which is nil for keys that have none. Most items of a batch have the tier of the one before.
func (c *Call) countersOf(tier *limiter.Tier) tierCounters {
	if c.counters.counts == nil || tier != c.tier {
		c.tier, c.counters = tier, c.rules.countersOf(tier)
	}
	return c.counters
}

// countersOf returns the counters of a tier, which may be nil. A key with limits of its own has a tier of its own: it counts for the tier of
// that name in the policy. All limits that calls bring share one set. A name that the policy lacks gets the counters of keys
// without a tier.
func (r *rules) countersOf(tier *limiter.Tier) tierCounters {
	if tier != nil && policy.IsCallLimits(tier.Name()) {
		return r.calls
	}
	if of, ok := r.tiers[tier]; ok {
		return of
	}
	named, _ := r.policy.OfLookup(tier.Name())
	return r.tiers[named]
}

// adoptionTier is the tier under which a lease is taken up again after a crash, if its own tier can't
// be told. Adoption enforces no limit, so the numbers only say how a settlement is stored.
const adoptionTier = "=1/1m"

// tierOfLease returns the name of the lease's tier, "" if it is not known. If the policy has no tier with the hash of.Tier, it
// tries limits: the text of the limits that the renewal brought, or "". These count only if they have that hash.
func (r *rules) tierOfLease(of limiter.LeaseRef, limits string, sealer *limiter.Sealer) string {
	if name, ok := r.tierNames[of.Tier]; ok {
		return name
	}
	if policy.IsCallLimits(limits) {
		if tier, ok := r.policy.ByRef(limits); ok && sealer.Tier(tier.Name()) == of.Tier {
			return tier.Name()
		}
	}
	if r.policy.KeyLookup() != nil { // the application may have given limits, which the caller never saw
		return adoptionTier
	}
	return ""
}
