package envoy

import (
	"context"
	"sync"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/decide"
)

// settleKeyReports handles the api_key descriptors of a request that report a response's cost and
// don't fit. With envoy.api_key_budgets they take what is left, as they do on rules. That needs a
// setting because it also uses up the key's limit on the other ports. Without it, they count
// nothing, and the log says so.
//
// Only requests that came through Envoy's rate limit service make a key expect a report. A report counts
// toward the day or month in which it arrives.
func (s *rateLimit) settleKeyReports(ctx context.Context, items []decide.Item, results []decide.Result) error {
	var candidates []decide.Item
	var theirResults []*decide.Result
	for i := range items {
		if items[i].Cost > 1 && mayHaveLeftUnits(&results[i]) {
			candidates = append(candidates, items[i])
			theirResults = append(theirResults, &results[i])
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	if !s.Decider.Envoy().APIKeyBudgets {
		s.warnOfRejectedReports(ctx, candidates, theirResults)
		return nil
	}
	for i, claim := range s.claimReports(ctx, candidates) {
		if !claim.Expected || claim.Left == 0 {
			continue
		}
		last, err := s.take(ctx, &claim.Rule, limiter.Cost(candidates[i].Cost), claim.Left)
		if err != nil {
			return err
		}
		showRemaining(theirResults[i], last.Remaining)
	}
	return nil
}

// mayHaveLeftUnits reports whether a check may have been rejected although its key has units left.
// A shadow tier's would-be denial hides the remaining units, and so does the denial of an unverified
// key that has the default tier.
func mayHaveLeftUnits(r *decide.Result) bool {
	if r.Allowed {
		return r.Shadow && r.Remaining == 0
	}
	return r.Remaining > 0 || r.Reason == limiter.ReasonLookupPending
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

const (
	warnAfterReports = 3                    // rejected reports, at most ReportWait apart, that cause a warning
	warnEvery        = 10 * time.Minute     // the least time between two warnings in the log
	renewNoteAfter   = decide.ReportFor / 4 // the pause after a warning
	recheckAfter     = time.Second          // the pause after a denial turned out not to be a report
)

const rejectedReportsWarning = "costs for api_key descriptors are repeatedly rejected and not counted. " +
	"If Envoy reports these costs after the response, keys can exceed their limits. To count them, set envoy.api_key_budgets: true in the policy"

// warnOfRejectedReports warns, in the log and in the status, if reports keep being rejected. Recognizing a report takes a
// call to the key's holder, so it pauses while the result would be of no use.
func (s *rateLimit) warnOfRejectedReports(ctx context.Context, items []decide.Item, results []*decide.Result) {
	now := s.Decider.Now()
	if s.rejected.paused(now) {
		return
	}
	for i, claim := range s.claimReports(ctx, items) {
		if !claim.Expected || results[i].Allowed {
			continue
		}
		if s.rejected.count(now) {
			s.Decider.ReportUncounted(rejectedReportsWarning)
			if s.rejected.lines.Due(now, warnEvery) {
				s.Decider.Log.Warn(rejectedReportsWarning, "identity", claim.Key.ID.String(), "cost", items[i].Cost, "remaining", results[i].Remaining)
			}
		}
		return
	}
	s.rejected.pause(now, recheckAfter)
}

// rejectedReports decides when to warn of rejected reports. It is safe for concurrent use.
type rejectedReports struct {
	lines throttle.Throttle

	mu       sync.Mutex // guards what follows
	reports  int        // since the last warning
	latest   time.Time  // of the latest report
	pausedAt time.Time
	pauseFor time.Duration
}

func (r *rejectedReports) paused(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pausedLocked(now)
}

func (r *rejectedReports) pausedLocked(now time.Time) bool {
	return now.Sub(r.pausedAt).Abs() < r.pauseFor
}

// pause starts a pause unless one is in progress.
func (r *rejectedReports) pause(now time.Time, length time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.pausedLocked(now) {
		r.pausedAt, r.pauseFor = now, length
	}
}

// count counts a rejected report, and reports whether a warning is due.
func (r *rejectedReports) count(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pausedLocked(now) {
		return false
	}
	if now.Sub(r.latest) > limiter.ReportWait {
		r.reports = 0
	}
	r.latest = now
	r.reports++
	if r.reports < warnAfterReports {
		return false
	}
	r.reports, r.pausedAt, r.pauseFor = 0, now, renewNoteAfter
	return true
}
