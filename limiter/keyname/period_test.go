package keyname

import (
	"testing"
	"time"
)

// Clients and nodes of different releases must format a period in the same way.
func TestPeriod(t *testing.T) {
	for d, want := range map[time.Duration]string{
		48 * time.Hour:          "2d",
		36 * time.Hour:          "36h",
		90 * time.Minute:        "90m",
		90 * time.Second:        "90s",
		1500 * time.Millisecond: "1500ms",
		1500 * time.Microsecond: "1.5ms",
		24*time.Hour + 1:        "calendar_day",
		31*24*time.Hour + 1:     "calendar_month",
	} {
		if got := Period(d); got != want {
			t.Errorf("Period(%v) = %q, want %q", d, got, want)
		}
	}
}
