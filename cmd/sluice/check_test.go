package main

import (
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
)

func TestCheckShowsTheEndOfACalendarWindow(t *testing.T) {
	end := time.Date(2027, time.February, 17, 0, 0, 0, 0, time.UTC)
	now, wait := end.Add(-time.Hour), time.Hour+5*time.Millisecond // the response took 5 ms
	d := client.Decision{
		Allowed: true, Limit: 10, Remaining: 9, Reset: wait, ResetAt: end, Exactness: client.Exact,
		Windows: []client.WindowState{{Limit: 10, Per: 31 * 24 * time.Hour, Used: 1, Remaining: 9, Reset: wait, Calendar: client.CalendarMonth, EndsAt: end}},
	}
	if got := toJSON(d, now); got.ResetUnix != end.Unix() || !got.CalendarReset || got.Windows[0].Calendar != "calendar_month" || got.Windows[0].EndsUnix != end.Unix() {
		t.Errorf("%+v", got)
	}
	var text strings.Builder
	printDecision(&text, d, true, now)
	if got := text.String(); !strings.Contains(got, "at 2027-02-17 00:00 UTC") || !strings.Contains(got, "10 per calendar_month") {
		t.Error(got)
	}
}
