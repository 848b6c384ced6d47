package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/exporter"
)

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

var tierErrorsDesc = prometheus.NewDesc("sluice_tier_errors_total",
	"Checks and acquisitions that failed because no limits could be found for them, by reason: `unknown` (the tier is "+
		"not in the policy), `missing` (the call has no tier and the policy has no default), `refused` (the per-request "+
		"limits are invalid or not allowed), or `meter` (the meter is not defined).",
	[]string{"reason"}, nil)

func (m *Metrics) collectTierErrors(to chan<- prometheus.Metric) {
	for why, name := range tierErrorNames {
		to <- exporter.Counter(tierErrorsDesc, m.tierErrors[why].Load(), name)
	}
}
