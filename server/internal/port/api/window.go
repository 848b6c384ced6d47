package api

import (
	"time"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// windows returns states as messages in their order; nil if there are none.
func windows(states []limiter.WindowState) (all []*sluicev1.WindowState) {
	for _, w := range states {
		m := &sluicev1.WindowState{
			Limit: w.Limit, PerMs: Millis(w.Per), Used: w.Used, Remaining: w.Remaining, ResetAfterMs: Millis(w.Reset), RetryAfterMs: wait(w.RetryAfter),
			Calendar: Calendar(w.Per), EndsUnix: EndsUnix(&w), WarmUpMs: wait(w.WarmUp), Refill: refill(w.Kind), Fixed: fixed(w.Kind),
		}
		if !w.EndAt.IsZero() {
			m.PeriodEnd = &sluicev1.PeriodEnd{Unix: int64(w.EndAt.Unix), Offset: w.EndAt.Offset}
		}
		all = append(all, m)
	}
	return all
}

// EndsUnix returns the field ends_unix, which is 0 unless w is a calendar window.
func EndsUnix(w *limiter.WindowState) int64 {
	if w.End == 0 {
		return 0
	}
	return w.EndTime().Unix()
}

// Calendar returns the kind of the window with this period.
func Calendar(per time.Duration) sluicev1.Calendar {
	switch per {
	case limiter.CalendarDay:
		return sluicev1.Calendar_CALENDAR_DAY
	case limiter.CalendarMonth:
		return sluicev1.Calendar_CALENDAR_MONTH
	}
	return sluicev1.Calendar_CALENDAR_UNSPECIFIED
}

// offset returns the field reset_offset for a reset at b, which may be zero.
func offset(b limiter.Boundary) *int32 {
	if b.IsZero() {
		return nil
	}
	return new(b.Offset)
}

func refill(k limiter.Kind) *sluicev1.Refill {
	if !k.IsBucket() {
		return nil
	}
	return &sluicev1.Refill{Units: k.Refill.Units, PerMs: Millis(k.Refill.Per)}
}

func fixed(k limiter.Kind) *bool {
	if !k.Fixed {
		return nil
	}
	return new(true)
}
