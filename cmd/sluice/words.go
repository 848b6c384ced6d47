package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// enumName returns the name of v as people write it, without prefix and in lower case: "serving" for
// NODE_STATE_SERVING. It returns "" for a value that is unspecified.
func enumName(v fmt.Stringer, prefix string) string {
	name := strings.ToLower(strings.TrimPrefix(v.String(), prefix))
	if name == "unspecified" {
		return ""
	}
	return name
}

// dash returns s, or "-" if s is empty, so that no column of a table is blank.
func dash(s string) string { return cmp.Or(s, "-") }

// textUnless returns "" if condition is true, else text.
func textUnless(condition bool, text string) string {
	if condition {
		return ""
	}
	return text
}

// quoted returns s in quotes, with control characters escaped, or "-" if s is empty. Clients choose these texts, and
// one could have control sequences for the terminal.
func quoted(s string) string {
	if s == "" {
		return "-"
	}
	return fmt.Sprintf("%q", s)
}

// millis returns ms milliseconds as a Duration.
func millis[N uint32 | uint64](ms N) time.Duration { return time.Duration(ms) * time.Millisecond }

// brief returns d as people read it, rounded down to the smaller of two units: "3d4h", "4h5m" or "5m6s". Below a
// minute it returns seconds, and below 10 seconds also tenths. d must not be negative.
func brief(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= day:
		return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
	case d >= time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		return fmt.Sprintf("%dm%ds", d/time.Minute, d%time.Minute/time.Second)
	case d >= 10*time.Second:
		return d.Truncate(time.Second).String()
	}
	return d.Truncate(100 * time.Millisecond).String()
}
