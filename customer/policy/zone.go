package policy

import (
	"slices"
	"time"

	"github.com/overten/sluice/internal/timezone"
	"github.com/overten/sluice/limiter"
)

// timeZone reads a field time_zone. It returns nil for UTC, and if f is absent or has a problem.
func (b *builder) timeZone(f field) *time.Location {
	name, ok := b.Text(f)
	if !ok {
		return nil
	}
	location, ok := timezone.Load(name)
	switch {
	case ok:
	case timezone.Nearest(name) != "":
		b.Report(f, "unknown time zone: did you mean %s?", timezone.Nearest(name))
	default:
		b.Report(f, "unknown time zone: write a name from the IANA database, such as America/Los_Angeles or Europe/Berlin")
	}
	return location
}

// noteTimeZone remembers the field time_zone of a tier or a key if it has no effect on tier.
func (b *builder) noteTimeZone(f field, tier *limiter.Tier) {
	if f.Given() && tier != nil && tier.Zone() != nil && !followsClock(tier) {
		b.policy.unusedTimeZones = append(b.policy.unusedTimeZones, f.Path)
	}
}

// followsClock reports whether t or one of its meters has a calendar window or a fixed window.
func followsClock(t *limiter.Tier) bool {
	return t.HasCalendarWindows() || t.Kind().Fixed || slices.ContainsFunc(t.Meters(), followsClock)
}

// UnusedTimeZones returns the paths of the time_zone fields whose tier or key has neither a calendar window
// nor a fixed one. The caller must not change the slice.
func (p *Policy) UnusedTimeZones() []string { return p.unusedTimeZones }

// HasSeveralTimeZones reports whether the calendar windows are in different time zones. Nobody can then
// tell when the day or month of a key ends without knowing its tier.
func (p *Policy) HasSeveralTimeZones() bool {
	p.CalendarTier()
	return p.calendar.severalZones
}

// latestZone returns the zone of the calendar windows whose days begin last, and whether any has another
// one. A count in an earlier zone can be read by it too, because a period that has begun stays current.
func (p *Policy) latestZone() (latest *time.Location, several bool) {
	found := false
	for t := range p.limits {
		if !t.HasCalendarWindows() {
			continue
		}
		several = several || found && t.Zone() != latest
		if !found || typicalOffset(t.Zone()) < typicalOffset(latest) {
			latest, found = t.Zone(), true
		}
	}
	return latest, several
}

// typicalOffset returns the sum of a zone's offsets in winter and in summer, in seconds.
func typicalOffset(location *time.Location) int {
	if location == nil {
		return 0
	}
	_, january := time.Date(2027, time.January, 1, 0, 0, 0, 0, location).Zone()
	_, july := time.Date(2027, time.July, 1, 0, 0, 0, 0, location).Zone()
	return january + july
}
