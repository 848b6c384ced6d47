package reload

import (
	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/envoyrules"
	"github.com/overten/sluice/server/internal/port/envoy"
)

// A Snapshot is a policy and the rules for Envoy that are in use together. It never changes once
// it is published.
type Snapshot struct {
	Policy *policy.Policy
	// Rules is nil if the node has no source of rules, and empty until an xDS server has sent any.
	Rules *envoyrules.Config
	// Ruleset is Rules with the policy's settings, ready for requests. It is nil until there are rules.
	Ruleset *envoy.Ruleset

	// checkCharges says that the policy may only charge rules that exist. That holds for rules from
	// files, but not for those of an xDS server, which change without the operator.
	checkCharges bool
	policyPath   string // for errors; "" without a policy file
}

// Fingerprint identifies the policy and the rules. All nodes of a cluster should have the same.
func (s *Snapshot) Fingerprint() string {
	if s.Rules == nil {
		return s.Policy.Fingerprint()
	}
	return s.Rules.FingerprintWith(s.Policy.Fingerprint())
}

// ClusterRules returns the part of the snapshot that package cluster needs.
func (s *Snapshot) ClusterRules() cluster.Rules {
	p := s.Policy
	r := cluster.Rules{
		Policy: s.Fingerprint(), Horizon: p.Longest(), LargestLimit: p.LargestLimit(), Periods: p.Periods(),
		CalendarWindows: p.HasCalendarWindows(),
		Tier: func(ref string) *limiter.Tier {
			tier, _ := p.ByRef(ref)
			return tier
		},
	}
	if s.Rules == nil {
		return r
	}
	for _, rule := range s.Rules.Rules() {
		if !rule.Unlimited {
			r.Horizon = max(r.Horizon, rule.Unit.Length())
			r.LargestLimit = max(r.LargestLimit, min(rule.Limit, limiter.MaxLimit))
			r.Periods = append(r.Periods, rule.Unit.Length())
		}
	}
	return r
}
