package envoy

import (
	"fmt"
	"log/slog"
	"sync"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/envoyrules"
	"github.com/overten/sluice/server/metrics"
)

// A Ruleset is a configuration of envoyproxy/ratelimit, with what the policy says about it. It is safe for concurrent use.
type Ruleset struct {
	config  *envoyrules.Config
	of      policy.Envoy
	rules   map[*envoyrules.Rule]*activeRule
	unruled map[string]*metrics.Domain // by domain: what is not counted
	// overrides has the counts of limits that requests bring, by domain.
	overrides     map[string]*ruleCounts
	log           *slog.Logger
	warnShortened sync.Once
}

// An activeRule is a rule with all that decisions by it need.
type activeRule struct {
	*envoyrules.Rule
	tier     *limiter.Tier // nil if the rule has no limit, or refuses everything
	charge   bool          // each hit counts: see policy.Envoy
	metadata *structpb.Struct
	counts   *ruleCounts
}

// NewRuleset returns the Ruleset of a configuration. It logs charges of the policy that name no rule, and later what the rules
// deny. of is the section envoy of the policy. The rules get their counters in counts. The error names a rule whose limit or
// metadata cannot be used. It keeps c and log, and activates nothing: the caller has Config.Rules return the result.
func NewRuleset(c *envoyrules.Config, of policy.Envoy, counts *metrics.Metrics, log *slog.Logger) (*Ruleset, error) {
	s := &Ruleset{
		config: c, of: of, rules: make(map[*envoyrules.Rule]*activeRule),
		unruled: make(map[string]*metrics.Domain), overrides: make(map[string]*ruleCounts), log: log,
	}
	for _, domain := range c.Domains() {
		s.unruled[domain], s.overrides[domain] = counts.Domain(domain), &ruleCounts{Rule: counts.Rule(domain, overrideLabel)}
	}
	type limit struct {
		requests uint32
		unit     envoyrules.Unit
	}
	tiers := make(map[limit]*limiter.Tier) // most rules share theirs with others
	for _, r := range c.Rules() {
		of := limit{r.Limit, r.Unit}
		if tiers[of] == nil && r.Limit > 0 && !r.Unlimited {
			var err error
			if tiers[of], err = envoyrules.Tier(r.Limit, r.Unit); err != nil {
				return nil, fmt.Errorf("rule %s of the domain %s: %w", r.Path, r.Domain, err)
			}
		}
		active := &activeRule{Rule: r, tier: tiers[of], counts: &ruleCounts{Rule: counts.Rule(r.Domain, r.Path)}}
		if r.Metadata != nil {
			var err error
			if active.metadata, err = structpb.NewStruct(r.Metadata); err != nil {
				return nil, fmt.Errorf("rule %s of the domain %s: metadata: %w", r.Path, r.Domain, err)
			}
		}
		s.rules[r] = active
	}
	for _, charge := range of.Charges {
		r := c.Rule(charge.Domain, charge.Rule)
		if r == nil {
			log.Warn("envoy.charges in the policy refers to a rule that this node does not have: fix the rule's name, "+
				"or the intended rule is counted like any other rule",
				"domain", charge.Domain, "rule", charge.Rule)
			continue
		}
		s.rules[r].charge = true
	}
	return s, nil
}

// DropOtherCounts removes from counts, the Metrics that NewRuleset got, the counters of all rules and domains that s lacks. Call
// it once s has replaced the Ruleset before.
func (s *Ruleset) DropOtherCounts(counts *metrics.Metrics) {
	used := make(map[*metrics.Rule]bool, len(s.rules))
	for _, r := range s.rules {
		used[r.counts.Rule] = true
	}
	for _, c := range s.overrides {
		used[c.Rule] = true
	}
	counts.KeepRules(used, s.config.Has)
}

// overrideLabel is what metrics call all limits that requests bring.
const overrideLabel = "(request)"

const shortenedWarning = "a limit in an Envoy request was shortened to 30 days, the longest supported window, so more requests than intended can be allowed"

// override returns a new rule for the limit that a descriptor brings. limit must not be nil, and s must have the domain. matched
// is the rule of the files for the descriptor, or nil: the new rule takes from it only whether it is a charge. The error names
// the field that is not valid, below at, the descriptor's path such as descriptors[0].
func (s *Ruleset) override(domain string, limit *envoyv1.Override, matched *activeRule, at string) (*activeRule, error) {
	unit := ratelimitv3.RateLimitResponse_RateLimit_Unit(limit.GetUnit()) // it has the same numbers, and WEEK too
	r := &envoyrules.Rule{Domain: domain, Path: overrideLabel, Limit: limit.GetRequestsPerUnit(), Unit: envoyrules.ParseUnit(unit.String())}
	if r.Unit == 0 {
		return nil, invalid(at+".limit.unit", "must be from SECOND to YEAR, is "+typev3.RateLimitUnit(limit.GetUnit()).String())
	}
	if times := limit.GetUnitMultiplier(); times != nil {
		if times.GetValue() == 0 {
			return nil, invalid(at+".limit.unit_multiplier", "must be 1 or more, or absent")
		}
		r.Unit = r.Unit.Times(times.GetValue())
	}
	if r.Unit.Shortened() {
		s.warnShortened.Do(func() {
			s.log.Warn(shortenedWarning, "domain", domain, "per", r.Unit.String())
		})
	}
	active := &activeRule{Rule: r, charge: matched != nil && matched.charge, counts: s.overrides[domain]}
	if r.Limit == 0 {
		return active, nil
	}
	var err error
	active.tier, err = envoyrules.Tier(r.Limit, r.Unit)
	return active, err
}
