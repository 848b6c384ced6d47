package rpc

import (
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/keynames"
	"github.com/overten/sluice/server/metrics"
)

// rules are a policy with the counters of its tiers. They are immutable, and a call goes by the same ones from its beginning to its
// end.
type rules struct {
	policy    *policy.Policy
	names     *keynames.Names
	tiers     map[*limiter.Tier]ofTier // of its tiers, and of nil
	calls     ofTier                   // of all limits that calls bring
	tierNames map[uint64]string        // by the hash in lease references
}

// ofTier has the counters of a tier. A tier of the same name in the next policy keeps them.
type ofTier struct {
	counts  *metrics.Tier
	denials *denials
}

// newRules returns the rules of a policy. old are the rules that they replace, or nil.
func newRules(p *policy.Policy, names *keynames.Names, sealer *limiter.Sealer, counts *metrics.Metrics, old *rules) *rules {
	tiers := p.Tiers()
	r := &rules{policy: p, names: names, tiers: make(map[*limiter.Tier]ofTier, len(tiers)+1), tierNames: make(map[uint64]string, len(tiers))}
	kept := make(map[string]*denials)
	if old != nil {
		for _, of := range old.tiers {
			kept[of.denials.tier] = of.denials
		}
		kept[old.calls.denials.tier] = old.calls.denials
	}
	countersOf := func(label string) ofTier {
		of := ofTier{counts.Tier(label), kept[label]}
		if of.denials == nil {
			of.denials = newDenials(label, of.counts)
		}
		return of
	}
	r.tiers[nil], r.calls = countersOf(""), countersOf(policy.CallLimitsLabel)
	for _, tier := range tiers {
		r.tierNames[sealer.Tier(tier.Name())] = tier.Name()
		r.tiers[tier] = countersOf(tier.Name())
	}
	return r
}

// seek returns the counters of a tier, which may be nil. A key with limits of its own has a tier of its own: it counts for the tier of
// that name in the policy.
func (r *rules) seek(tier *limiter.Tier) ofTier {
	if tier != nil && policy.IsCallLimits(tier.Name()) {
		return r.calls
	}
	if of, ok := r.tiers[tier]; ok {
		return of
	}
	named, _ := r.policy.Tier(tier.Name())
	return r.tiers[named]
}

// tierOfLease returns the name of the tier of a lease, "" if it is not known. It is that of limits, which came with the renewal, if they
// are the lease's.
func (r *rules) tierOfLease(of limiter.LeaseRef, limits string, sealer *limiter.Sealer) string {
	if name, ok := r.tierNames[of.Tier]; ok || !policy.IsCallLimits(limits) {
		return name
	}
	if tier, ok := r.policy.ByRef(limits); ok && sealer.Tier(tier.Name()) == of.Tier {
		return tier.Name()
	}
	return ""
}

// SetPolicy has calls, and batches of streams, go by p if they begin from now on.
func (s *Server) SetPolicy(p *policy.Policy) {
	names := keynames.New(p, s.service.hasher, s.service.seen)
	s.service.rules.Store(newRules(p, names, s.service.sealer, s.service.metrics, s.service.rules.Load()))
}
