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

// Brief returns an age in two units, rounded down: 3d4h, 4h0m or 5m6s. Below 10 seconds it shows tenths.
func Brief(d time.Duration) string {
	switch {
	case d >= day:
		return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
	case d >= time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	case d >= 10*time.Second:
		return d.Truncate(time.Second).String()
	}
	return d.Truncate(100 * time.Millisecond).String()
}

// BriefAtLeast is [Wait] in at most two units, rounded up, for a time that someone has to wait.
func BriefAtLeast(d time.Duration) string {
	unit := time.Second
	switch {
	case d > day:
		unit = time.Hour
	case d > time.Hour:
		unit = time.Minute
	}
	return Wait((d + unit - 1).Truncate(unit))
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
