package health

import (
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
)

// Wait returns d for people, as 41.291s or 29d23h57m47s. Above a minute it leaves out the milliseconds.
func Wait(d time.Duration) string {
	const day = 24 * time.Hour
	if d > time.Minute {
		d = d.Truncate(time.Second)
	}
	if rest := d % day; d > day && rest > 0 {
		return limiter.FormatPeriod(d-rest) + limiter.FormatPeriod(rest)
	}
	return limiter.FormatPeriod(d)
}

// Reason returns the reason of a denial for people, as "rate limited" for rate_limited.
func Reason(name string) string {
	if name == limiter.ReasonConcurrencyLimited.String() {
		return "too many runs"
	}
	return strings.ReplaceAll(name, "_", " ")
}
