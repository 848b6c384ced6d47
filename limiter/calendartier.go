package limiter

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// MaxRenewalDay is the last day of a month on which a CalendarMonth can begin.
const MaxRenewalDay = 31

// renewals are the variants of a tier for each renewal day, from the 1st. They are made when needed.
type renewals [MaxRenewalDay]atomic.Pointer[Tier]

// HasCalendarWindows reports whether the tier or one of its meters has a calendar window.
func (t *Tier) HasCalendarWindows() bool { return t.anyCalendar }

// HasMonthlyWindows reports whether the tier or one of its meters has a CalendarMonth.
func (t *Tier) HasMonthlyWindows() bool { return t.renewals != nil }

// RenewsOn returns the day of the month on which the tier's CalendarMonth windows begin.
func (t *Tier) RenewsOn() int { return int(t.renewsOn) }

// RenewingOn returns the tier with CalendarMonth windows, also those of its meters, that begin on the
// given day, or on the last day of a month that is shorter. The result has the same Name, and its Ref
// ends with @ and the day unless that is 1. RenewingOn returns t itself if t has no such window or is a
// meter, or if day is not from 1 to MaxRenewalDay.
//
// A key whose renewal day changes keeps what it has used until the first new renewal day that is not
// before the end of its running month.
func (t *Tier) RenewingOn(day int) *Tier {
	if t.renewals == nil || day < 1 || day > MaxRenewalDay {
		return t
	}
	slot := &t.renewals[day-1]
	if slot.Load() == nil {
		slot.CompareAndSwap(nil, t.renewals[0].Load().withRenewal(uint8(day)))
	}
	return slot.Load()
}

// withRenewal returns a copy of t, which renews on the 1st, for another day.
func (t *Tier) withRenewal(day uint8) *Tier {
	c := *t
	c.classes = new(classVariants)
	c.renewsOn, c.ref, c.meters = day, t.ref+"@"+strconv.Itoa(int(day)), slices.Clone(t.meters)
	for i, m := range c.meters {
		c.meters[i] = m.withRenewal(day)
		c.meters[i].ref = c.ref + "#" + m.meter
	}
	c.half = c.halved()
	return &c
}

// CutRenewalDay splits the Ref of a result of [Tier.RenewingOn] into that of the original tier and the
// day. For any other text it returns that, and 0. Only nodes call it.
func CutRenewalDay(ref string) (original string, day int) {
	original, digits, _ := strings.CutLast(ref, "@")
	if original == "" || digits == "" || digits[0] < '1' || digits[0] > '9' {
		return ref, 0
	}
	if day, err := strconv.Atoi(digits); err == nil && day <= MaxRenewalDay {
		return original, day
	}
	return ref, 0
}

// counts reports whether one of the tier's own windows has this unit.
func (t *Tier) counts(unit calendarUnit) bool { return t.calendarTick[unit] != 0 }

// addCalendarWindow makes w window i of a new tier.
func (t *Tier) addCalendarWindow(i int, w Window) {
	unit := days
	if w.Per == CalendarMonth {
		unit = months
	}
	t.windows[i] = window{limit: w.Limit, kind: calendarWindow, unit: unit}
	if tick := min(w.quantum(), unit.coarsestTick()); !t.counts(unit) || tick < t.calendarTick[unit] {
		t.calendarTick[unit] = tick
	}
	t.hasCalendar, t.anyCalendar = true, true
}

// withoutCalendar returns t without its calendar window, for the fast path. It returns nil unless t has
// exactly two windows: a calendar window, and either a sliding window or a token bucket.
func (t *Tier) withoutCalendar() *Tier {
	if t.n != 2 || t.windows[0].isCalendar() == t.windows[1].isCalendar() || t.spec.Kind.Fixed {
		return nil
	}
	windows := slices.DeleteFunc(slices.Clone(t.spec.Windows), Window.IsCalendar)
	part, _ := newTier(TierSpec{Windows: windows, Kind: t.spec.Kind}) // the window is valid
	return part
}

// prepareRenewals completes a new tier once it has its meters.
func (t *Tier) prepareRenewals() {
	monthly := t.counts(months)
	for _, m := range t.meters {
		t.anyCalendar, monthly = t.anyCalendar || m.hasCalendar, monthly || m.counts(months)
	}
	if monthly {
		t.renewals, t.quotas = new(renewals), &quotaVariants{plain: t}
		t.renewals[0].Store(t)
	}
}
