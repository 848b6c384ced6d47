package envoy

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// byRules decides a request by the rules of set, which must have its domain, and answers as envoyproxy/ratelimit would. It counts
// the hits, also for the metrics, and logs denials. A refusal is an answer; the error is for an invalid request, or if no
// decision is possible. It blocks for the limiter. After an error some hits may be counted.
func (s *rateLimit) byRules(ctx context.Context, set *Ruleset, req *envoyv1.RateLimitRequest) (*envoyv1.RateLimitResponse, error) {
	all := make([]ruling, len(req.GetDescriptors()))
	for i, d := range req.GetDescriptors() {
		var err error
		if all[i], err = s.rulingOf(set, req, d, pathOf(i)); err != nil {
			return nil, s.reportInvalid(ctx, err)
		}
	}
	dropReplaced(all)
	if err := s.decideRulings(ctx, set, all); err != nil {
		return nil, err
	}
	if err := s.settleBudgets(ctx, all, set.of.Together); err != nil {
		return nil, err
	}
	if err := s.findWaitsOfCharges(ctx, all); err != nil {
		return nil, err
	}
	resp := &envoyv1.RateLimitResponse{OverallCode: envoyv1.Code_CODE_OK, DynamicMetadata: dynamicMetadata(req, all)}
	for i := range all {
		r := &all[i]
		resp.Statuses = append(resp.Statuses, r.status())
		if r.activeRule != nil {
			r.count(s.hide)
		}
	}
	if refuser := longestRefusal(all); refuser != nil {
		resp.OverallCode = envoyv1.Code_CODE_OVER_LIMIT
		set.logDenial(refuser, s.Decider.Now())
		r, wait := longestWait(all, refuser)
		resp.ResponseHeadersToAdd = s.headersByRule(set.of.Headers, r, wait)
	} else if r := shownRuling(all, set.of.Headers); r != nil {
		resp.ResponseHeadersToAdd = s.headersByRule(set.of.Headers, r, 0)
	}
	return resp, nil
}

// hide returns what metrics show in place of a value that the files lack: what sluice inspect --key prints as its identity.
func (s *rateLimit) hide(value string) string { return s.Decider.Hasher.Key(value).ID.String() }

// dropReplaced sets activeRule to nil in each ruling whose rule is named in Replaces of another ruling's rule. Unlimited rules
// stay.
func dropReplaced(all []ruling) {
	replaced := make(map[string]bool)
	for i := range all {
		if r := all[i].activeRule; r != nil {
			for _, name := range r.Replaces {
				replaced[name] = true
			}
		}
	}
	for i := range all {
		if r := all[i].activeRule; r != nil && !r.Unlimited && r.Name != "" && replaced[r.Name] {
			all[i].activeRule = nil
		}
	}
}

// decideRulings counts the hits and sets the verdict in each ruling that has a rule with a limit. It blocks for the limiter. It
// decides each by itself or, with set.of.Together, those that can refuse the request together. A refused request then counts only
// on charges, and the hits of rulings that would pass move to withheld. Call it after dropReplaced, and settleBudgets next. It
// also gives negative hits back. After an error the rulings must not be used, though some hits may be counted.
func (s *rateLimit) decideRulings(ctx context.Context, set *Ruleset, all []ruling) error {
	var together, each []*ruling
	refused := false
	for i := range all {
		r := &all[i]
		if r.activeRule == nil || r.Unlimited {
			continue
		}
		if err := s.giveBack(ctx, set, r); err != nil {
			return err
		}
		switch {
		case r.Limit == 0:
			r.over, r.reset = r.hits > 0 || r.looks && !r.charge, r.Unit.Length()
			refused = refused || r.over && r.refuses()
		case set.of.Together && r.refuses() && r.hits > 0 && canJoin(together, r):
			together = append(together, r)
		default:
			each = append(each, r)
		}
	}
	if refused {
		together, each = nil, append(each, together...)
	}
	if len(together) > 0 {
		if err := s.ask(ctx, together, true); err != nil {
			return err
		}
		for _, r := range together {
			refused = refused || r.over
		}
	}
	if set.of.Together && refused {
		for _, r := range slices.Concat(each, together) { // the metrics count no hits of those that let the request pass either
			if !r.charge && !r.over {
				r.hits, r.withheld = 0, r.hits
			}
		}
	}
	return s.ask(ctx, each, false)
}

// canJoin reports whether r can be decided together with others: they are fewer than limiter.MaxTogether, and none has the key of
// r.
func canJoin(others []*ruling, r *ruling) bool {
	return len(others) < limiter.MaxTogether && !slices.ContainsFunc(others, func(other *ruling) bool { return other.key == r.key })
}

// giveBack does nothing unless r.negative is set. Then it sets r.hits to 0, and has the limiter give those hits back if the rule
// is a charge. For another rule it only counts the descriptor in the metrics, as uncounted. r must have a rule that is not
// unlimited. It blocks for the limiter, and returns its error.
func (s *rateLimit) giveBack(ctx context.Context, set *Ruleset, r *ruling) error {
	if !r.negative {
		return nil
	}
	units := r.hits
	r.hits = 0
	if !r.charge {
		set.unruled[r.Domain].Add(metrics.NegativeHits, 1)
		return nil
	}
	if units == 0 || r.Limit == 0 {
		return nil
	}
	return s.Decider.GiveBack(ctx, r.key, units, r.Unit.Length())
}

// ask has the limiter decide rulings, all of which have a limit above 0, and stores the verdicts in them. It blocks until then.
// With together, none counts its hits unless all pass. After an error no ruling is changed, but hits may have been counted. With
// together there may be limiter.MaxTogether at most, each with another key. An empty list does nothing.
func (s *rateLimit) ask(ctx context.Context, all []*ruling, together bool) error {
	if len(all) == 0 {
		return nil
	}
	checks := make([]decide.Item, len(all))
	for i, r := range all {
		var err error
		if checks[i], err = r.check(); err != nil {
			return err
		}
	}
	results := make([]decide.Result, len(all))
	if _, err := s.decideItems(ctx, metrics.CheckBatch, together, checks, results); err != nil {
		return err
	}
	for i, r := range all {
		r.decided(&results[i])
	}
	return nil
}

// headersByRule returns the headers of an answer by the ruling r. names are those that the policy gives them, nil for Sluice's
// own, and empty for none. wait is for Retry-After; 0: there is none. Only Sluice's own headers have Retry-After. r must have a
// rule.
func (s *rateLimit) headersByRule(names *policy.EnvoyHeaders, r *ruling, wait time.Duration) (all []*envoyv1.Header) {
	if names != nil {
		if *names == (policy.EnvoyHeaders{}) {
			return nil
		}
		for _, h := range [...]struct {
			name  string
			value uint64
		}{{names.Limit, uint64(r.Limit)}, {names.Remaining, uint64(r.remaining)}, {names.Reset, uint64((r.reset + time.Second - 1) / time.Second)}} {
			all = append(all, &envoyv1.Header{Key: h.name, Value: strconv.FormatUint(h.value, 10)})
		}
		return all
	}
	window := limiter.WindowState{Limit: r.Limit, Per: r.Unit.Length(), Remaining: r.remaining, Reset: r.reset, RetryAfter: wait}
	return new(headerList).set(s.headers().AppendWindow(nil, window))
}
