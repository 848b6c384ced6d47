package policy

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
)

var calendarPeriods = [...]time.Duration{limiter.CalendarDay, limiter.CalendarMonth}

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
	for _, per := range calendarPeriods {
		if name == limiter.FormatPeriod(per) {
			return per
		}
	}
	return 0
}

// wordSeparators removes what people put between the words of calendar_day.
var wordSeparators = strings.NewReplacer("_", "", "-", "", " ", "", "\u00a0", "")

// ambiguousPeriods are the values of per that could mean two windows, without their word separators.
var ambiguousPeriods = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{regexp.MustCompile(`^1?M$`), "is ambiguous: write 1m for a minute, calendar_month for a quota that " +
		"resets every month, or 30d for the last 30 days"},
	{regexp.MustCompile(`^(?i:1?(?:mo|mon|mth|months?|monthly))$`), "is ambiguous: write calendar_month for a quota that " +
		"resets every month, or 30d for the last 30 days"},
	{regexp.MustCompile(`^(?i:d|day|daily)$`), "is ambiguous: write calendar_day for a quota that resets at midnight, " +
		"or 1d for the last 24 hours"},
	{regexp.MustCompile(`^31(?i:d|days)$|(?i:calendar|month|quarter|year|annual)`),
		"must be calendar_month, calendar_day, or a duration of up to 30d, such as 1m or 1d"},
}

// windowPeriod reads the per of a window, which is a duration or the name of a calendar window.
func (b *builder) windowPeriod(f field) time.Duration {
	if per := calendarPeriod(f.Value.Value); per != 0 {
		return per
	}
	text := wordSeparators.Replace(f.Value.Value)
	for _, per := range calendarPeriods {
		if strings.EqualFold(strings.TrimPrefix(text, "1"), wordSeparators.Replace(limiter.FormatPeriod(per))) {
			b.useNewer(spelledOut)
			return per
		}
	}
	for _, ambiguous := range ambiguousPeriods {
		if ambiguous.pattern.MatchString(text) {
			b.Report(f, "%s", ambiguous.problem)
			return 0
		}
	}
	return b.period(f)
}

// renewalDay reads a field renews_on. It returns 0 if f is absent.
func (b *builder) renewalDay(f field) uint8 {
	return uint8(b.integer(f, 1, limiter.MaxRenewalDay))
}

// hasMonthlyItems reports whether a tier with any_key has a calendar_month window. A gateway counts such
// a tier by the billing day of the customer.
func (p *Policy) hasMonthlyItems() bool {
	for name := range p.anyKey {
		if p.byName[name].HasMonthlyWindows() {
			return true
		}
	}
	return false
}

// UnusedRenewalDays returns the paths of the renews_on fields that apply to no calendar_month window.
// The caller must not change the slice.
func (p *Policy) UnusedRenewalDays() []string { return p.unusedRenewalDays }

// HasCalendarWindow reports whether any tier has the calendar window per for name, which is
// limiter.QuotaRequests or the name of a meter.
func (p *Policy) HasCalendarWindow(name string, per time.Duration) bool {
	all := p.CalendarTier()
	return all != nil && all.HasWindow(name, per)
}

// CalendarTier returns a tier for reading the days and months of a key whose tier is not known, or nil
// if the policy has no calendar windows. It has each kind of calendar window that the policy has, for
// requests and for each meter, with limiter.MaxLimit as the limit.
//
// Its time zone is the one in which the days begin last: see [Policy.HasSeveralTimeZones].
func (p *Policy) CalendarTier() *limiter.Tier {
	p.calendar.once.Do(func() { p.calendar.tier = p.newCalendarTier() })
	return p.calendar.tier
}

func (p *Policy) newCalendarTier() *limiter.Tier {
	kinds := make(map[string][]limiter.Window) // by meter; "": the tiers' own
	for _, per := range calendarPeriods {
		kind := limiter.Window{Limit: limiter.MaxLimit, Per: per}
		for t := range p.limits {
			if t.MeterName() != "" && p.meters[t.MeterName()] == "" {
				continue // only a removed tier has it, and one tier may have no room for all such meters
			}
			if known := kinds[t.MeterName()]; t.HasWindow(limiter.QuotaRequests, per) && !slices.Contains(known, kind) {
				kinds[t.MeterName()] = append(known, kind)
			}
		}
	}
	if len(kinds) == 0 {
		return nil
	}
	spec := limiter.TierSpec{Name: "(calendar)"}
	spec.Zone, p.calendar.severalZones = p.latestZone()
	for meter, windows := range kinds {
		if meter == "" {
			spec.Windows = windows
		} else {
			spec.Meters = append(spec.Meters, limiter.MeterSpec{Name: meter, Windows: windows})
		}
	}
	tier, _ := limiter.NewTier(spec) // a policy has no more meters than a tier may have
	return tier
}
