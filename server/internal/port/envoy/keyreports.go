package envoy

import (
	"context"
	"slices"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/decide"
)

// settleKeyReports handles the api_key descriptors of a request that report a response's cost and
// don't fit. The key and its organization each take the cost, or what they have left, as rules do.
//
// Only requests that came through Envoy's rate limit service make a key expect a report. A report counts
// toward the day or month in which it arrives.
func (s *rateLimit) settleKeyReports(ctx context.Context, items []decide.Item, results []decide.Result) error {
	var candidates []decide.Item
	var theirResults []*decide.Result
	for i := range items {
		if mayHaveLeftUnits(&results[i]) {
			candidates, theirResults = append(candidates, items[i]), append(theirResults, &results[i])
		}
	}
	if !slices.ContainsFunc(candidates, func(item decide.Item) bool { return item.MayBeReport }) {
		return nil
	}
	for i, claim := range s.claimReports(ctx, candidates) {
		if err := s.takeReport(ctx, &claim, theirResults[i]); err != nil {
			return err
		}
	}
	return nil
}

// takeReport counts a report in each count that its result r has left out.
func (s *rateLimit) takeReport(ctx context.Context, claim *decide.Claim, r *decide.Result) error {
	for _, count := range claim.Counts {
		isCounted := r.Allowed && !count.Tier.Shadow()
		if !claim.Expected || isCounted || count.Cost <= 1 || count.Left == 0 {
			continue
		}
		last, err := s.take(ctx, &count.Rule, count.Cost, count.Left)
		if err != nil {
			return err
		}
		if last.Limit > 0 && (r.Shadow || !count.Tier.Shadow()) {
			showRemaining(r, last.Remaining)
		}
	}
	return nil
}

// mayHaveLeftUnits reports whether a check may have been rejected although one of its counts has units
// left. The result of a key with an organization shows only the stricter count. A shadow tier's would-be
// denial hides the remaining units, and so does the denial of an unverified key that has the default tier.
func mayHaveLeftUnits(r *decide.Result) bool {
	if r.Allowed {
		return r.OverShadowLimit
	}
	return r.Remaining > 0 || r.Subject != contract.NoSubject || r.Reason == limiter.ReasonLookupPending
}

// showRemaining lowers the remaining units in a result after its report has taken some.
func showRemaining(r *decide.Result, remaining uint32) {
	taken := r.Remaining - min(remaining, r.Remaining)
	r.Remaining -= taken
	for i := range r.Windows {
		w := &r.Windows[i]
		w.Used += taken
		w.Remaining -= min(taken, w.Remaining)
	}
}
