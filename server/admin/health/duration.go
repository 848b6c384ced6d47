package health

import (
	"fmt"
	"time"

	"github.com/overten/sluice/limiter"
)

const day = 24 * time.Hour

// Wait returns d for people, as 41.291s or 29d23h57m47s. Above a minute it leaves out the milliseconds.
func Wait(d time.Duration) string {
	if d > time.Minute {
		d = d.Truncate(time.Second)
	}
	if rest := d % day; d > day && rest > 0 {
		return limiter.FormatPeriod(d-rest) + limiter.FormatPeriod(rest)
	}
	return limiter.FormatPeriod(d)
}

// Brief is [Wait] in at most two units, rounded down: 3d4h or 5m6s. Below 10 seconds it shows tenths.
func Brief(d time.Duration) string {
	if d < 10*time.Second {
		return Wait(d.Truncate(100 * time.Millisecond))
	}
	return Wait(d.Truncate(briefUnit(d)))
}

// BriefAtLeast is [Wait] in at most two units, rounded up, for a time that someone has to wait.
func BriefAtLeast(d time.Duration) string {
	unit := briefUnit(d)
	return Wait((d + unit - 1).Truncate(unit))
}

// briefUnit returns the second largest unit of d, but at least a second.
func briefUnit(d time.Duration) time.Duration {
	switch {
	case d > day:
		return time.Hour
	case d > time.Hour:
		return time.Minute
	}
	return time.Second
}

// Ago formats a duration in milliseconds for people, rounded down to whole seconds, minutes or hours.
func Ago(ms uint64) string {
	d := time.Duration(ms) * time.Millisecond
	switch {
	case d >= 2*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return fmt.Sprintf("%ds", d/time.Second)
}
