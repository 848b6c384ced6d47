package policy

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
)

// HasCalendarWindows reports whether a tier, a key or a meter has a calendar window.
func (p *Policy) HasCalendarWindows() bool {
	for t := range p.limits {
		if t.HasCalendarWindows() {
			return true
		}
	}
	return false
}

// calendarPeriod returns the [limiter.Window.Per] of the calendar window with this name, or 0.
func calendarPeriod(name string) time.Duration {
	for _, per := range [...]time.Duration{limiter.CalendarDay, limiter.CalendarMonth} {
		if name == limiter.FormatPeriod(per) {
			return per
		}
	}
	return 0
}

// windowPeriod reads the per of a window, which is a duration or the name of a calendar window.
func (b *builder) windowPeriod(f field) time.Duration {
	text := f.Value.Value
	if per := calendarPeriod(text); per != 0 {
		return per
	}
	lower := strings.ToLower(text)
	if per, _ := ParsePeriod(text); per == limiter.CalendarMonth.Truncate(time.Hour) ||
		strings.HasSuffix(text, "M") || strings.Contains(lower, "calendar") || strings.Contains(lower, "mo") || strings.Contains(lower, "day") {
		b.Report(f, "must be calendar_month, calendar_day, or a duration of up to 30d, such as 1m or 1d")
		return 0
	}
	return b.period(f)
}

// renewalDay reads a field renews_on. It returns 0 if f is absent.
func (b *builder) renewalDay(f field) uint8 {
	return uint8(b.integer(f, 1, limiter.MaxRenewalDay))
}

// noteRenewalDay remembers the field renews_on of a key or an organization if it has no effect on tier.
func (b *builder) noteRenewalDay(f field, tier *limiter.Tier) {
	if f.Given() && tier != nil && tier.RenewingOn(2) == tier.RenewingOn(1) {
		b.policy.unusedRenewalDays = append(b.policy.unusedRenewalDays, f.Path)
	}
}

// UnusedRenewalDays returns the paths of the renews_on fields whose key or organization has no
// calendar_month window. The caller must not change the slice.
func (p *Policy) UnusedRenewalDays() []string { return p.unusedRenewalDays }

// NameWithRenewalDay returns the name of t, followed by @ and its renewal day unless that is 1.
// [Policy.OfCall] finds t by it, if t is one of the policy's named tiers. Only nodes and gateways need it.
func NameWithRenewalDay(t *limiter.Tier) string {
	if t.RenewsOn() == 1 {
		return t.Name()
	}
	return t.Ref()
}

// HasCalendarWindow reports whether any tier has the calendar window per for name, which is
// limiter.QuotaRequests or the name of a meter.
func (p *Policy) HasCalendarWindow(name string, per time.Duration) bool {
	return slices.ContainsFunc(p.calendarWindows()[name], func(w limiter.Window) bool { return w.Per == per })
}

// CalendarTier returns a tier for reading the days and months of a key whose tier is not known, or nil
// if the policy has no calendar windows. It has each kind of calendar window that the policy has, for
// requests and for each meter, with limiter.MaxLimit as the limit.
//
// If only meters have such windows, the tier's own window is a filler, for which HasCalendarWindow is false.
func (p *Policy) CalendarTier() *limiter.Tier {
	all := p.calendarWindows()
	if len(all) == 0 {
		return nil
	}
	spec := limiter.TierSpec{Name: "(calendar)", Windows: []limiter.Window{{Limit: limiter.MaxLimit, Per: limiter.MinPer}}}
	for name, windows := range all {
		if name == limiter.QuotaRequests {
			spec.Windows = windows
		} else {
			spec.Meters = append(spec.Meters, limiter.MeterSpec{Name: name, Windows: windows})
		}
	}
	tier, _ := limiter.NewTier(spec) // a policy has no more meters than a tier may have
	return tier
}

// calendarWindows returns the kinds of calendar windows by the name of what they count, days first.
func (p *Policy) calendarWindows() map[string][]limiter.Window {
	p.calendars.once.Do(func() {
		p.calendars.windows = make(map[string][]limiter.Window)
		for _, per := range [...]time.Duration{limiter.CalendarDay, limiter.CalendarMonth} {
			kind := limiter.Window{Limit: limiter.MaxLimit, Per: per}
			for t := range p.limits {
				name := cmp.Or(t.MeterName(), limiter.QuotaRequests)
				if known := p.calendars.windows[name]; t.HasWindow(limiter.QuotaRequests, per) && !slices.Contains(known, kind) {
					p.calendars.windows[name] = append(known, kind)
				}
			}
		}
	})
	return p.calendars.windows
}
