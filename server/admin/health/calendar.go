package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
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

// Calendar returns "calendar_day" or "calendar_month" for a calendar window, and "" for any other.
func Calendar(w limiter.Window) string {
	if !w.IsCalendar() {
		return ""
	}
	return limiter.FormatPeriod(w.Per)
}

// LocalDate returns the boundary of a calendar window, given as a Unix time, as "2027-01-17 00:00 UTC".
// For a time zone that is offset seconds ahead of UTC, it returns "2027-01-17 00:00 -08:00".
func LocalDate(unix int64, offset int32) string {
	if offset == 0 {
		return time.Unix(unix, 0).UTC().Format("2006-01-02 15:04 UTC")
	}
	return time.Unix(unix, 0).In(time.FixedZone("", int(offset))).Format("2006-01-02 15:04 -07:00")
}

// KindOf returns the kind of a window of the admin API.
func KindOf(w *adminv1.Window) limiter.Kind {
	return limiter.Kind{Refill: limiter.Rate{Units: w.GetRefillUnits(), Per: Period(w.GetRefillPerMs(), "")}, Fixed: w.GetFixed()}
}

// AsWritten returns the limit and the period of w as the policy has them, and a text for what else it says
// there: "", " (fixed)" or " (burst 40)".
func AsWritten(w limiter.Window, kind limiter.Kind) (limit uint32, per, remark string) {
	switch {
	case kind.IsBucket():
		return kind.Refill.Units, limiter.FormatPeriod(kind.Refill.Per), fmt.Sprintf(" (burst %d)", w.Limit)
	case kind.Fixed:
		remark = " (fixed)"
	}
	return w.Limit, limiter.FormatPeriod(w.Per), remark
}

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
