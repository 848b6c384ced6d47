package cli

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/admin/health"
)

// EnumName returns the name of v as people write it, without prefix and in lower case: "serving" for
// NODE_STATE_SERVING. It returns "" for a value that is unspecified.
func EnumName(v fmt.Stringer, prefix string) string {
	name := strings.ToLower(strings.TrimPrefix(v.String(), prefix))
	if name == "unspecified" {
		return ""
	}
	return name
}

// Dash returns s, or "-" if s is empty, so that no column of a table is blank.
func Dash(s string) string { return cmp.Or(s, "-") }

// TextUnless returns "" if condition is true, else text.
func TextUnless(condition bool, text string) string {
	if condition {
		return ""
	}
	return text
}

// Quoted returns s in quotes, with control characters escaped, or "-" if s is empty. Clients choose these texts, and
// one could have control sequences for the terminal.
func Quoted(s string) string {
	if s == "" {
		return "-"
	}
	return fmt.Sprintf("%q", s)
}

// Millis returns ms milliseconds as a Duration.
func Millis[N uint32 | uint64](ms N) time.Duration { return time.Duration(ms) * time.Millisecond }

// ClockTime returns when at is, for people: the time of day, with the date before it unless that is the day of now.
func ClockTime(at, now time.Time) string {
	if at.Format(time.DateOnly) == now.Format(time.DateOnly) {
		return at.Format(time.TimeOnly)
	}
	return at.Format(time.DateTime)
}

// ExplainExactness returns the text of the row "exactness". name is that of a client.Exactness. warmUp is
// how long decisions stay degraded only because of a first start, or 0.
func ExplainExactness(name string, warmUp time.Duration, now time.Time) string {
	const accept = " To go on with the current counts, run: sluice usage accept"
	switch {
	case name == client.Degraded.String() && warmUp > 0:
		return "warming up until " + ClockTime(now.Add(warmUp).Round(time.Second), now) +
			". This is normal after a start: only requests from before Sluice started are missing." +
			TextUnless(warmUp <= time.Hour, accept)
	case name == client.Degraded.String():
		return name + ": some requests may not be counted. The usual causes are a node failure or a full key table." +
			" To go on with the current counts after a failure, run: sluice usage accept"
	case name == client.Recovering.String():
		return name + ": the last requests before a failover, or requests that one side of a network partition allowed, " +
			"may not be counted. Nobody is charged for them." + accept
	}
	return name
}

// RenewalText returns a renewal day for people.
func RenewalText(day uint32) string {
	return fmt.Sprintf("day %d of the month", day) + TextUnless(day <= 28, ", or the last day of a shorter month")
}

// What follows the name of a tier if the policy has other limits for the key, or if the tier is a shadow.
const (
	WithOwnLimits = ", with custom limits for this key"
	AsShadow      = " (shadow: limits are not enforced)"
)

// MeterWindowText returns a window of a meter, or of the tier if meter is "": "100000 tokens per 1m".
func MeterWindowText(meter string, w limiter.Window, kind limiter.Kind) string {
	limit, per, remark := health.AsWritten(w, kind)
	return fmt.Sprintf("%d%s per %s%s", limit, TextUnless(meter == "", " "+meter), per, remark)
}

// KindJSON has the fields of a window that is a token bucket or fixed to the clock, as -o json prints them.
type KindJSON struct {
	RefillUnits uint32 `json:"refill_units,omitempty"`
	RefillPerMS int64  `json:"refill_per_ms,omitempty"`
	Fixed       bool   `json:"fixed,omitempty"`
}

// KindToJSON returns the fields for a window of this kind.
func KindToJSON(k limiter.Kind) KindJSON {
	return KindJSON{k.Refill.Units, k.Refill.Per.Milliseconds(), k.Fixed}
}

// Kind reverses KindToJSON.
func (k KindJSON) Kind() limiter.Kind {
	return limiter.Kind{Refill: limiter.Rate{Units: k.RefillUnits, Per: time.Duration(k.RefillPerMS) * time.Millisecond}, Fixed: k.Fixed}
}
