package health

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// Period returns the limiter.Window.Per of a window of the admin API, from its per_ms and its calendar.
func Period(perMS uint32, calendar string) time.Duration {
	for _, per := range [...]time.Duration{limiter.CalendarDay, limiter.CalendarMonth} {
		if calendar == limiter.FormatPeriod(per) {
			return per
		}
	}
	return time.Duration(perMS) * time.Millisecond
}

// Calendar returns "calendar_day" or "calendar_month" for a calendar window, and "" for a sliding one.
func Calendar(w limiter.Window) string {
	if !w.IsCalendar() {
		return ""
	}
	return limiter.FormatPeriod(w.Per)
}

// Date returns the boundary of a calendar window, given as a Unix time, as "2027-01-17 00:00 UTC".
func Date(unix int64) string { return time.Unix(unix, 0).UTC().Format("2006-01-02 15:04 UTC") }

// RenewalDay returns the day on which the months of tier begin. It returns 0 if tier is nil, or if
// neither it nor its meters have a calendar_month window.
func RenewalDay(tier *limiter.Tier) uint32 {
	monthly := func(t *limiter.Tier) bool {
		return slices.ContainsFunc(t.Windows(), func(w limiter.Window) bool { return w.Per == limiter.CalendarMonth })
	}
	if tier == nil || !monthly(tier) && !slices.ContainsFunc(tier.Meters(), monthly) {
		return 0
	}
	return uint32(tier.RenewsOn())
}
