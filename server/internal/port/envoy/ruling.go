package envoy

import (
	"math"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/overten/sluice/limiter"
	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/envoyrules"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// A ruling is what a rule says about one descriptor of a request.
type ruling struct {
	*activeRule                  // nil: no rule matches, or another one replaces it
	matched     *envoyrules.Rule // of the files, even if the request brings a limit; nil: none
	entries     []envoyrules.Entry
	key         limiter.Key
	hits        limiter.Cost // 0: to look only
	negative    bool         // hits are to be given back
	looks       bool         // the descriptor has a hits_addend of 0
	shadow      bool         // the rule refuses nothing
	withheld    limiter.Cost // hits that did not count, as another rule refuses the request

	over      bool          // the limit does not let the hits pass, or charges are above it
	remaining uint32        // 0 if over
	left      uint32        // what the limiter has left, even if over
	reset     time.Duration // until remaining grows
	wait      time.Duration // until the hits would pass; 0: they did, or never will
}

// rulingOf returns what is to be decided for d, a descriptor of req whose path for errors is at, such as descriptors[0]. set must
// have the domain of req. The error names the field that is not valid. The ruling has no verdict yet. If no rule matches and d
// brings no limit, its activeRule is nil, and the metrics count d as uncounted.
func (s *rateLimit) rulingOf(set *Ruleset, req *envoyv1.RateLimitRequest, d *envoyv1.Descriptor, at string) (r ruling, err error) {
	r.entries = make([]envoyrules.Entry, len(d.GetEntries()))
	for i, e := range d.GetEntries() {
		r.entries[i] = envoyrules.Entry{Key: text(e.GetKey()), Value: text(e.GetValue())}
	}
	domain := text(req.GetDomain())
	found := set.config.Find(domain, r.entries)
	r.activeRule, r.matched = set.rules[found], found
	if d.GetLimit() != nil {
		if r.activeRule, err = set.override(domain, d.GetLimit(), r.activeRule, at); err != nil {
			return r, err
		}
		if r.Unit.Shortened() {
			s.Decider.ReportMistake(shortenedWarning)
		}
		found = nil
	}
	if r.activeRule == nil {
		set.unruled[domain].Add(metrics.NoRule, 1)
		return r, nil
	}
	hits := uint64(max(1, req.GetHitsAddend()))
	if d.GetHitsAddend() != nil {
		hits = d.GetHitsAddend().GetValue()
	}
	r.hits, r.negative = limiter.Cost(min(hits, uint64(limiter.MaxCost))), d.GetIsNegativeHits()
	r.looks, r.shadow = hits == 0 && !r.negative, r.Shadow || s.Shadow
	r.key = s.Decider.Hasher.Rule(envoyrules.AppendHistory(nil, domain, found, r.Unit, r.entries))
	return r, nil
}

// refuses reports whether the rule alone can refuse a request.
func (r *ruling) refuses() bool { return !r.shadow && !r.Quota && !r.charge }

// check returns the item with which the limiter decides r, whose rule must have a limit above 0. That of a charge has the limit
// limiter.MaxLimit, so that its hits count even above the rule's limit.
func (r *ruling) check() (decide.Item, error) {
	c := decide.Item{Rule: &decide.Rule{Key: r.key, Tier: r.tier}, Cost: uint32(r.hits), Explain: r.charge || r.negative || r.Limit > limiter.MaxLimit}
	c.ExpectsReport = r.hits == 1 && !r.charge
	c.MayBeReport = r.hits > 1 || r.hits == 1 && r.charge || r.negative
	var err error
	if r.charge {
		c.Rule.Tier, err = envoyrules.Tier(limiter.MaxLimit, r.Unit)
	}
	return c, err
}

// decided sets over, remaining, left, reset and wait from d, the limiter's result for the item of r.check. d must have no error.
// It changes nothing else, and asks nobody.
func (r *ruling) decided(d *decide.Result) {
	r.over, r.remaining, r.reset, r.wait = !d.Allowed, d.Remaining, d.Reset, d.RetryAfter
	r.left = d.Remaining
	if len(d.Windows) > 0 {
		used := d.Windows[0].Used
		r.over, r.remaining = used > r.Limit, r.Limit-min(used, r.Limit)
	}
	if r.over {
		r.remaining = 0
	}
	if !r.charge && uint32(r.hits) > r.Limit { // no wait helps, and 0 would mean to try again at once
		r.reset = r.Unit.Length()
	}
}

// count adds the hits of r, which must have a rule and be decided, to the rule's metrics. hide returns what a label shows in
// place of a request's value that the files lack.
func (r *ruling) count(hide func(string) string) {
	result, near := metrics.WithinLimit, false
	switch {
	case r.Unlimited:
		result = metrics.Unlimited
	case r.over && r.shadow:
		result = metrics.ShadowMode
	case r.over:
		result = metrics.OverLimit
	default:
		near = r.remaining < r.Limit-uint32(uint64(r.Limit)*4/5)
	}
	to := &r.counts.RuleHits
	if label, varies := r.Label(r.entries, hide); varies {
		to = r.counts.Labeled(label)
	}
	to.Add(result, uint64(r.hits), near)
}

// status returns the answer for the descriptor. r must be decided. The code is OK without a rule, and in shadow mode.
func (r *ruling) status() *envoyv1.DescriptorStatus {
	s := &envoyv1.DescriptorStatus{Code: envoyv1.Code_CODE_OK}
	switch {
	case r.activeRule == nil:
		return s
	case r.Unlimited:
		s.LimitRemaining = math.MaxUint32
		return s
	case r.over && !r.shadow:
		s.Code = envoyv1.Code_CODE_OVER_LIMIT
	}
	s.CurrentLimit = &envoyv1.RateLimit{Name: r.Name, RequestsPerUnit: r.Limit, Unit: envoyUnits[r.Unit.Base()]}
	if times := r.Unit.Multiplier(); times > 1 {
		s.CurrentLimit.UnitMultiplier = wrapperspb.UInt32(times)
	}
	s.LimitRemaining = r.remaining
	s.DurationUntilReset = durationpb.New((r.reset + time.Second - 1).Truncate(time.Second)) // Envoy cuts off fractions
	return s
}

var envoyUnits = map[envoyrules.Unit]envoyv1.Unit{
	envoyrules.Second: envoyv1.Unit_UNIT_SECOND,
	envoyrules.Minute: envoyv1.Unit_UNIT_MINUTE,
	envoyrules.Hour:   envoyv1.Unit_UNIT_HOUR,
	envoyrules.Day:    envoyv1.Unit_UNIT_DAY,
	envoyrules.Week:   envoyv1.Unit_UNIT_WEEK,
	envoyrules.Month:  envoyv1.Unit_UNIT_MONTH,
	envoyrules.Year:   envoyv1.Unit_UNIT_YEAR,
}
