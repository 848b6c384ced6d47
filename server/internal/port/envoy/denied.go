package envoy

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/server/metrics"
)

// deniedEvery is the time between two log lines about requests that one rule denies.
const deniedEvery = time.Second

// ruleCounts counts what a rule decides.
type ruleCounts struct {
	*metrics.Rule
	denied atomic.Int64 // requests since the last log line
	logged atomic.Int64 // when that was written, in Unix nanoseconds
}

// countDenial counts a request that the rule denies. If a log line about it is due, it returns the number of requests for it,
// else 0. That number covers the denials since the last line, and starts anew: the caller must write the line. A line is due once
// in deniedEvery. It is safe for concurrent use.
func (c *ruleCounts) countDenial(now time.Time) int64 {
	c.denied.Add(1)
	last := c.logged.Load()
	since := now.UnixNano() - last // below 0 if the clock was put back
	if 0 <= since && since < int64(deniedEvery) || !c.logged.CompareAndSwap(last, now.UnixNano()) {
		return 0
	}
	return c.denied.Swap(0)
}

// logDenial counts that r denies a request, and logs the count at most once a second for each rule. r must have a rule.
func (s *Ruleset) logDenial(r *ruling, now time.Time) {
	denials := r.counts.countDenial(now)
	if denials == 0 {
		return
	}
	attrs := []slog.Attr{slog.String("call", "ShouldRateLimit"), slog.String("domain", r.Domain), slog.String("rule", r.Path)}
	if r.wait > 0 {
		attrs = append(attrs, slog.Duration("retry_after", r.wait))
	}
	s.log.LogAttrs(context.Background(), slog.LevelInfo, "denied", append(attrs, slog.Int64("denials", denials))...)
}
