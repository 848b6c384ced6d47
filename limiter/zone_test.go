package limiter

import (
	"testing"
	"time"
	_ "time/tzdata"
)

func loadZone(t *testing.T, name string) *time.Location {
	t.Helper()
	location, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return location
}

func zonedSpec(location *time.Location, windows ...Window) TierSpec {
	return TierSpec{Name: "t", Windows: windows, Zone: location}
}

// nextPeriod finds the next change of the local period by trying every quarter of an hour.
func nextPeriod(from time.Time, location *time.Location, layout string) time.Time {
	at := from.Truncate(15 * time.Minute)
	for period := from.In(location).Format(layout); at.In(location).Format(layout) <= period; {
		at = at.Add(15 * time.Minute)
	}
	return at.In(location)
}

// Santiago skips midnight, Havana also repeats it, and Lord Howe changes its clocks by half an hour.
func TestAYearInATimeZone(t *testing.T) {
	for _, name := range []string{"America/Santiago", "America/Havana", "Australia/Lord_Howe", "Pacific/Kiritimati", "Etc/GMT+12"} {
		location := loadZone(t, name)
		for per, layout := range map[time.Duration]string{CalendarDay: time.DateOnly, CalendarMonth: "2006-01"} {
			r := newKindRig(t, zonedSpec(location, Window{2, per}))
			for last := r.wall.AddDate(1, 0, 0); r.wall.Before(last); {
				r.usePeriod(nextPeriod(r.wall, location, layout))
			}
		}
	}
}

// usePeriod takes the two units of the current period at its first and last instants, and moves to its end.
func (r *kindRig) usePeriod(end time.Time) {
	r.t.Helper()
	d := r.take(1)
	if got := d.ResetTime(); got.Format(time.RFC3339) != end.Format(time.RFC3339) || d.ResetDate != 0 || d.Remaining != 1 {
		r.t.Fatalf("at %v: %+v ends at %v, want %v", r.wall, d, got, end)
	}
	r.wantWait(2, end.Sub(r.wall))
	r.pass(end.Sub(r.wall) - time.Millisecond)
	r.handOff()
	r.take(1)
	r.wantWait(1, time.Millisecond)
	r.pass(time.Millisecond)
}

func TestChangingTheZoneGrantsNoDateTwice(t *testing.T) {
	day := Window{5, CalendarDay}
	tokyo, losAngeles := loadZone(t, "Asia/Tokyo"), loadZone(t, "America/Los_Angeles")

	west := newKindRig(t, zonedSpec(tokyo, day)) // it is 09:00 on 10 March there, and 16:00 on the 9th in Los Angeles
	west.take(5)
	west.tier = tierOfSpec(t, zonedSpec(losAngeles, day))
	west.wantWait(1, 32*time.Hour)
	west.pass(32 * time.Hour)
	west.wantRemaining(5)

	east := newKindRig(t, zonedSpec(losAngeles, day))
	east.take(5)
	east.tier = tierOfSpec(t, zonedSpec(tokyo, day))
	east.take(5)
	east.wantWait(1, 15*time.Hour)
}

func TestSetUsageInATimeZone(t *testing.T) {
	location := loadZone(t, "America/Los_Angeles")
	r := newKindRig(t, zonedSpec(location, Window{5, CalendarDay}))
	change, err := r.holder.SetUsage(UsageUpdate{Key: r.key, Per: CalendarDay, Used: 4, Zone: location}, r.now)
	if got := change.EndTime().Format(time.RFC3339); err != nil || got != "2027-03-10T00:00:00-08:00" {
		t.Errorf("the period ends at %s: %v", got, err)
	}
	r.wantRemaining(1)
	r.pass(8 * time.Hour)
	r.wantRemaining(5)
}
