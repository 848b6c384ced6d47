package limiter

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func zonedFixedSpec(t testing.TB, limit uint32, per time.Duration, zone string) TierSpec {
	t.Helper()
	spec := fixedSpec(limit, per)
	var err error
	if spec.Zone, err = time.LoadLocation(zone); err != nil {
		t.Fatal(err)
	}
	return spec
}

// setWall moves the clocks of a rig that has counted nothing yet.
func (r *kindRig) setWall(wall time.Time) {
	r.wall = wall.UTC()
	r.holder.SetWallClock(r.now, wall)
	r.copy.SetWallClock(r.now.Add(r.shift), wall)
}

func offsetOf(at time.Time) int {
	_, offset := at.Zone()
	return offset
}

// walkPeriods returns the starts of the periods in the given days, by reading the clock every minute.
// midnight is in the time zone.
func walkPeriods(midnight time.Time, days int, per time.Duration) []time.Time {
	isMultiple := func(at time.Time, offset int) bool { return (at.Unix()+int64(offset))%int64(per/time.Second) == 0 }
	starts, end := []time.Time{midnight}, midnight.Add(per)
	for at := midnight.Add(time.Minute); at.Sub(midnight) < time.Duration(days)*oneDay; at = at.Add(time.Minute) {
		if change := offsetOf(at) - offsetOf(at.Add(-time.Minute)); change != 0 {
			step := time.Minute // look outward from the regular end, first against the change
			if change > 0 {
				step = -step
			}
			for i := time.Duration(1); !isMultiple(end, offsetOf(at)); i++ {
				end, step = end.Add(i*step), -step
			}
		}
		if !at.Before(end) {
			starts = append(starts, at)
			for end = at.Add(time.Minute); !isMultiple(end, offsetOf(at)); {
				end = end.Add(time.Minute)
			}
		}
	}
	return starts
}

// clockChanges are days on which the clocks change, or would in other zones.
var clockChanges = []struct{ zone, date string }{
	{"Asia/Kolkata", "2027-03-14"}, {"Asia/Kathmandu", "2027-03-14"}, {"Pacific/Kiritimati", "2028-12-31"},
	{"America/New_York", "2027-03-14"}, {"America/New_York", "2027-11-07"}, {"America/St_Johns", "2027-11-07"},
	{"Europe/Berlin", "2027-03-28"}, {"Europe/Berlin", "2027-10-31"}, {"Europe/London", "2027-10-31"},
	{"Australia/Lord_Howe", "2027-04-04"}, {"Australia/Lord_Howe", "2027-10-03"},
	{"Pacific/Chatham", "2027-04-04"}, {"Pacific/Chatham", "2027-09-26"},
	{"America/Santiago", "2027-04-04"}, {"America/Santiago", "2027-09-05"}, // at midnight
	{"Antarctica/Troll", "2027-03-28"}, {"Antarctica/Troll", "2027-10-31"}, // by two hours
	{"Pacific/Apia", "2011-12-29"}, // by a whole day
}

func midnightOf(t *testing.T, date string, zone *time.Location, daysLater int) time.Time {
	t.Helper()
	at, err := time.Parse(time.DateOnly, date)
	if err != nil {
		t.Fatal(err)
	}
	return time.Date(at.Year(), at.Month(), at.Day()+daysLater, 0, 0, 0, 0, zone)
}

func TestFixedPeriodsWhenTheClocksChange(t *testing.T) {
	for _, c := range []struct {
		zone, date string
		per        time.Duration
		want       string
	}{
		{"Asia/Kolkata", "2027-03-14", time.Hour, "01:00+0530 02:00+0530"},
		{"America/New_York", "2027-03-14", time.Hour, "01:00-0500 03:00-0400 04:00-0400"},
		{"America/New_York", "2027-11-07", time.Hour, "01:00-0400 01:00-0500 02:00-0500"},
		{"America/New_York", "2027-03-14", 2 * time.Hour, "03:00-0400 04:00-0400"},
		{"America/New_York", "2027-11-07", 2 * time.Hour, "02:00-0500 04:00-0500"},
		{"Europe/Berlin", "2027-10-31", 2 * time.Hour, "02:00+0200 04:00+0100"},
		{"Europe/Berlin", "2027-03-28", 12 * time.Hour, "12:00+0200 00:00+0200"},
		{"Australia/Lord_Howe", "2027-04-04", time.Hour, "01:00+1100 02:00+1030"},
	} {
		r := newKindRig(t, zonedFixedSpec(t, 2, c.per, c.zone))
		r.setWall(midnightOf(t, c.date, r.tier.Zone(), 0))
		var ends []string
		for range strings.FieldsSeq(c.want) {
			d := r.take(2)
			ends = append(ends, d.ResetAt.Time().Format("15:04-0700"))
			r.pass(d.Reset - time.Millisecond)
			r.holder.Sweep(r.now, 1000)
			r.wantRemaining(0)
			r.pass(time.Millisecond)
		}
		if got := strings.Join(ends, " "); got != c.want {
			t.Errorf("%v in %s on %s: the periods end at %s, want %s", c.per, c.zone, c.date, got, c.want)
		}
	}
}

func TestEveryFixedPeriodAgainstTheClock(t *testing.T) {
	for _, c := range clockChanges {
		for per := time.Minute; per <= FixedCycle; per += time.Minute {
			if FixedCycle%per != 0 {
				continue
			}
			tier := tierOfSpec(t, zonedFixedSpec(t, 1, per, c.zone))
			starts := walkPeriods(midnightOf(t, c.date, tier.Zone(), -2), 5, per)
			for i, end := range starts[1:] {
				want := fixedPeriod{Instant(starts[i].UnixNano()), Instant(end.UnixNano()), int32(offsetOf(end))}
				if length := end.Sub(starts[i]); length < per/2 || length > per*3/2 || length > tier.Longest() {
					t.Fatalf("%v, %v: the period from %v lasts %v", c, per, starts[i], length)
				}
				for _, now := range []Instant{want.start, want.start/2 + want.end/2, want.end - 1} {
					if got := (wallClock{zone: tier.zone}).fixedPeriodAt(now, tier.fixedPer); got != want {
						t.Fatalf("%v, %v: at %v got %+v, want %v to %v", c, per, time.Unix(0, int64(now)), got, starts[i], end)
					}
				}
			}
		}
	}
}

func TestFixedWindowInATimeZoneAgainstCounter(t *testing.T) {
	periods := []time.Duration{45 * time.Minute, time.Hour, 2 * time.Hour, 3 * time.Hour, FixedCycle}
	for seed := range trials(270) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c, per := clockChanges[seed%len(clockChanges)], periods[seed%len(periods)]
			specs := []TierSpec{zonedFixedSpec(t, 20, per, c.zone), zonedFixedSpec(t, 20_000, per, c.zone)}
			r := newKindRig(t, specs[seed/7%2])
			starts := walkPeriods(midnightOf(t, c.date, r.tier.Zone(), -1), 4, per)
			r.setWall(starts[0].Add(22 * time.Hour))
			oracle := &periodCounter{rig: r, counts: map[time.Time]int64{}, period: func() (start, end time.Time) {
				if !r.wall.Before(starts[len(starts)-1]) {
					starts = walkPeriods(starts[0], 2*int(r.wall.Sub(starts[0])/oneDay), per)
				}
				i := slices.IndexFunc(starts, r.wall.Before)
				return starts[i-1], starts[i]
			}}
			trial := kindTrial{kindRig: r, oracle: oracle, random: rand.New(rand.NewPCG(uint64(seed), 3)), specs: specs}
			trial.run(60)
		})
	}
}

func TestSettlementFollowsTheLocalPeriod(t *testing.T) {
	r := newKindRig(t, zonedFixedSpec(t, 10, time.Hour, "Asia/Kolkata")) // it is 05:30 there
	r.pass(29 * time.Minute)
	late := r.reserve(1)
	r.pass(2 * time.Minute)
	r.settle(late, 5)
	r.wantRemaining(10)

	r.pass(28 * time.Minute)
	more, less := r.reserve(1), r.reserve(4)
	r.pass(2 * time.Minute) // past the hour in UTC
	r.settle(more, 3)
	r.settle(less, 1)
	r.wantRemaining(6)
}

// The same happens when a key moves between nodes whose periods differ.
func TestFixedWindowKeepsItsHitsWhenItGetsAZone(t *testing.T) {
	r := newKindRig(t, fixedSpec(10, time.Hour))
	r.pass(10 * time.Minute)
	r.take(3)
	r.pass(30 * time.Minute)
	r.take(4)
	r.handOff()
	r.tier = tierOfSpec(t, zonedFixedSpec(t, 10, time.Hour, "Asia/Kolkata"))
	r.wantRemaining(6)
	r.wantWait(7, 50*time.Minute)
}

func TestMetersFollowTheZoneOfTheirTier(t *testing.T) {
	spec := zonedFixedSpec(t, 10, time.Minute, "Asia/Kolkata")
	spec.Kind, spec.MeterKinds = Kind{}, map[string]Kind{"reports": {Fixed: true}}
	spec.Meters = []MeterSpec{{Name: "reports", Windows: []Window{{2, time.Hour}}}}
	r := newKindRig(t, spec)
	r.tier = r.tier.Meter("reports")
	if d := r.take(1); d.Reset != 30*time.Minute {
		t.Errorf("at 05:30 the hour ends in %v", d.Reset)
	}
}

func BenchmarkFixedWindow(b *testing.B) {
	for _, zone := range []string{"", "Europe/Berlin"} {
		b.Run("zone="+zone, func(b *testing.B) {
			spec := fixedSpec(MaxLimit, time.Hour)
			if zone != "" {
				spec = zonedFixedSpec(b, MaxLimit, time.Hour, zone)
			}
			r := newKindRig(b, spec)
			r.holder.Record(0, false)
			for b.Loop() {
				r.now += Instant(time.Microsecond)
				r.check(1)
			}
		})
	}
}
