package envoy

import (
	"context"
	"log/slog"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/server/metrics"
)

// deniedEvery is the time between two log lines about requests that one rule denies.
const deniedEvery = time.Second

// ruleCounts counts what a rule decides.
type ruleCounts struct {
	*metrics.Rule
	denials throttle.Throttle
}

// logDenial counts that r denies a request, and logs the count at most once a second for each rule. r must have a rule.
func (s *Ruleset) logDenial(r *ruling, now time.Time) {
	denials := r.counts.denials.Count(now, deniedEvery)
	if denials == 0 {
		return
	}
	attrs := []slog.Attr{slog.String("call", "ShouldRateLimit"), slog.String("domain", r.Domain), slog.String("rule", r.Path)}
	if r.wait > 0 {
		attrs = append(attrs, slog.Duration("retry_after", r.wait))
	}
	s.log.LogAttrs(context.Background(), slog.LevelInfo, "denied", append(attrs, slog.Int64("denials", denials))...)
}
