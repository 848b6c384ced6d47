package metrics

import (
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/customer/policy"
)

// ReportLosses counts and logs what the previous policy had and the new one lacks. That may be a file that was cut off
// by mistake. If lost is empty, ReportLosses does nothing.
func (m *Metrics) ReportLosses(log *slog.Logger, lost []policy.Loss) {
	m.policy.reportLosses(log, lost)
}

// ReportLosses does the same as [Metrics.ReportLosses].
func (g *Gateway) ReportLosses(log *slog.Logger, lost []policy.Loss) {
	g.policy.reportLosses(log, lost)
}

// reportLosses counts each loss by its part of the policy, and logs one warning for all. If lost is empty it does nothing.
func (p *policyState) reportLosses(log *slog.Logger, lost []policy.Loss) {
	if len(lost) == 0 {
		return
	}
	details := make([]string, len(lost))
	for i, l := range lost {
		p.lost[l.Part].Add(1)
		details[i] = l.Detail
	}
	log.Warn("the new policy removes keys or settings that the previous policy had: if this is a mistake, restore the previous file", "lost", strings.Join(details, "; "))
}

// A TierError is the reason why no tier was found for a check or an acquisition, which then failed.
type TierError uint8

// The reasons.
const (
	UnknownTier   TierError = iota // the policy lacks the tier that the caller named
	MissingTier                    // the caller named no tier, and the policy has no default tier
	RefusedLimits                  // the caller brought limits that are wrong, or that the policy does not allow
	UnknownMeter                   // the caller named a meter that nothing defines
	tierErrorCount
)

var tierErrorNames = [tierErrorCount]string{"unknown", "missing", "refused", "meter"}

// TierFailed counts a check or an acquisition that failed because no tier was found.
func (m *Metrics) TierFailed(why TierError) { m.tierErrors[why].Add(1) }

var (
	lossesDesc = prometheus.NewDesc("sluice_policy_losses_total",
		"Policy reloads that removed something important, by part: `keys` (key_lookup, or more than half of the listed "+
			"keys), `require_known_keys`, `tiers` (a tier or a meter), `default_tier` or `call_limits`.", []string{"part"}, nil)
	tierErrorsDesc = prometheus.NewDesc("sluice_tier_errors_total",
		"Checks and acquisitions that failed because no limits could be found for them, by reason: `unknown` (the tier is "+
			"not in the policy), `missing` (the call has no tier and the policy has no default), `refused` (the per-request "+
			"limits are invalid or not allowed), or `meter` (the meter is not defined).",
		[]string{"reason"}, nil)
)

func collectLosses(to chan<- prometheus.Metric, lost *[policy.Parts]atomic.Uint64) {
	for part := range lost {
		to <- counter(lossesDesc, lost[part].Load(), policy.Part(part).String())
	}
}

func (m *Metrics) collectTierErrors(to chan<- prometheus.Metric) {
	for why, name := range tierErrorNames {
		to <- counter(tierErrorsDesc, m.tierErrors[why].Load(), name)
	}
}
