package cli

import (
	"testing"
	"time"
)

// The reset of a daily quota is on another day, as a rule.
func TestTimesOfOtherDaysHaveTheirDate(t *testing.T) {
	now := time.Date(2026, 5, 31, 22, 24, 19, 0, time.UTC)
	for after, want := range map[time.Duration]string{
		time.Minute:                   "22:25:19",
		24*time.Hour - 26*time.Second: "2026-06-01 22:23:53",
		30 * 24 * time.Hour:           "2026-06-30 22:24:19",
	} {
		if got := ClockTime(now.Add(after), now); got != want {
			t.Errorf("%v later it is %s, want %s", after, got, want)
		}
	}
}
