package limiter

import (
	"testing"
	"time"
)

// A calendarRig is a table with a wall clock, and a key whose tier allows 10 units a month.
type calendarRig struct {
	t     *testing.T
	table *Table
	key   Key
	tier  *Tier
	now   Instant
	wall  time.Time
	runs  uint64
}

func newCalendarRig(t *testing.T, c Config, wall string) *calendarRig {
	r := &calendarRig{
		t: t, table: sharedTable(t, c), key: randomKey(1), tier: mustTier(t, Window{10, CalendarMonth}),
		now: Instant(90 * oneDay), wall: utc(t, wall),
	}
	r.table.Permit(0, forEver)
	r.table.SetWallClock(r.now, r.wall)
	return r
}

func utc(t *testing.T, text string) time.Time {
	t.Helper()
	at, err := time.Parse(time.DateTime, text+" 00:00:00"[len(text)-len(time.DateOnly):])
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// until lets time pass.
func (r *calendarRig) until(wall string) {
	at := utc(r.t, wall)
	r.now, r.wall = r.now.Add(at.Sub(r.wall)), at
}

// jumpTo sets the wall clock while no time passes.
func (r *calendarRig) jumpTo(wall string) {
	r.wall = utc(r.t, wall)
	r.table.SetWallClock(r.now, r.wall)
}

func (r *calendarRig) take(cost Cost) Decision {
	r.t.Helper()
	d := r.table.Check(r.key, r.tier, cost, r.now)
	if !d.Allowed {
		r.t.Fatalf("at %v: %d units are denied: %+v", r.wall, cost, d)
	}
	return d
}

func (r *calendarRig) want(used uint32, until string) {
	r.t.Helper()
	_, states := r.table.Explain(r.key, r.tier, 0, r.now)
	if s := states[0]; s.Used != used || !s.End.Time().Equal(utc(r.t, until)) {
		r.t.Errorf("at %v: %d units are used until %v, want %d until %s", r.wall, s.Used, s.End.Time(), used, until)
	}
}

func (r *calendarRig) reserve(cost Cost) LeaseRef {
	r.t.Helper()
	r.runs++
	a := Acquisition{Key: r.key, Tier: r.tier, Run: RunHash{r.runs, 0}, TTL: MaxTTL, Nonce: r.runs, Cost: &cost, NoSlot: true}
	g, err := r.table.Acquire(&a, r.now)
	if err != nil || !g.Granted {
		r.t.Fatalf("%+v, %v", g, err)
	}
	return LeaseRef{Key: r.key, Run: a.Run, Nonce: g.Nonce, NoSlot: true}
}

func (r *calendarRig) settle(ref LeaseRef, cost Cost) {
	r.t.Helper()
	if _, settled, err := r.table.SettleMeters(ref, &cost, nil, r.now); err != nil || !settled {
		r.t.Fatalf("settled %v, %v", settled, err)
	}
}

func TestEveryDateIsInItsMonth(t *testing.T) {
	inOneGoroutine(t)
	month := naiveCalendar{monthly: true}
	for _, renewsOn := range []uint8{1, 17, 29, 30, 31} {
		want := periodAt(firstDate, months, renewsOn)
		for d := firstDate + 1; d <= lastDate; d++ {
			got := periodAt(d, months, renewsOn)
			if renews := month.renews(d.Time(), int(renewsOn)); renews && want.end == d {
				want = period{d, got.end}
			} else if renews || d >= want.end {
				t.Fatalf("renewing on %d, %v is in %v", renewsOn, d.Time(), want)
			}
			if got != want {
				t.Fatalf("renewing on %d, %v is in %v, want %v", renewsOn, d.Time(), got, want)
			}
		}
	}
}

func TestAllowanceReturnsAtTheBoundary(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2028-01-01")
	r.take(10)
	r.until("2028-01-31 23:59:59")
	d := r.table.Check(r.key, r.tier, 1, r.now.Add(999*time.Millisecond))
	if d.Allowed || d.RetryAfter != time.Millisecond || d.Reset != d.RetryAfter || !d.ResetDate.Time().Equal(utc(t, "2028-02-01")) {
		t.Errorf("just before the boundary: %+v", d)
	}
	r.until("2028-02-01")
	if d := r.take(10); d.Reset != 29*oneDay {
		t.Errorf("February of a leap year lasts %v", d.Reset)
	}
}

func TestNewRenewalDayGrantsNoSecondAllowance(t *testing.T) {
	for day, until := range map[int]string{1: "2027-04-01", 9: "2027-04-09", 10: "2027-04-10", 11: "2027-04-11", 31: "2027-04-30"} {
		r := newCalendarRig(t, Config{}, "2027-03-01")
		r.take(9)
		r.until("2027-03-10")
		// Nodes learn of the change one by one, so the key's requests alternate between both days.
		for _, day := range []int{day, 1, day, 1, day} {
			r.tier = r.tier.RenewingOn(day)
			r.settle(r.reserve(1), 0)
		}
		r.take(1)
		r.until("2027-03-31 23:59:59")
		r.want(10, until)
		r.until(until)
		r.take(10)
	}

	// Nor does a change on the day on which the month ends.
	r := newCalendarRig(t, Config{}, "2027-03-01")
	r.take(10)
	r.until("2027-04-01")
	r.tier = r.tier.RenewingOn(2)
	r.want(10, "2027-04-02")
}

func TestClockThatJumpsBackStaysInTheNewPeriod(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-31 23:59:59")
	r.take(10)
	r.until("2027-04-01 00:00:01")
	r.take(7)
	r.table.Sweep(r.now, 1000)
	for _, wall := range []string{"2027-03-31 23:59:58", "2026-01-01", "1970-01-01", "2027-04-01 00:00:02"} {
		r.jumpTo(wall)
		r.want(7, "2027-05-01")
	}
}

// If the new period's only units can still come back, the old period is all that a slow clock has.
func TestSweepKeepsAPeriodUntilTheNextHasSettledUnits(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-31 23:59:58")
	r.take(10)
	r.until("2027-04-01")
	ref := r.reserve(3)
	r.table.Sweep(r.now, 1000)
	r.settle(ref, 0)
	r.jumpTo("2027-03-31 23:59:59")
	r.want(10, "2027-04-01")

	r.until("2027-04-02")
	r.take(1)
	r.until("2027-04-03")
	if r.table.Sweep(r.now, 1000); r.table.Keys() != 1 {
		t.Errorf("an idle key has %d records, want that of April", r.table.Keys())
	}
}

func TestMonthCountsUnitsBeyondTheLargestLimit(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-05")
	first, second := r.reserve(1), r.reserve(1)
	r.settle(first, 30)
	r.until("2027-03-05 00:09:00")
	r.settle(second, 40)
	r.want(70, "2027-04-01")
}

func TestDoubtOutlastsTheSlidingWindow(t *testing.T) {
	for half, want := range map[bool]uint32{false: 8, true: 3} {
		r := newCalendarRig(t, Config{}, "2027-03-01 01:00:00")
		r.tier = mustTier(t, Window{60, time.Minute}, Window{10, CalendarMonth})
		r.table.Doubt(0, Recovering, r.now, half)
		r.take(1)
		r.until("2027-03-02")
		if d := r.take(1); d.Exactness != Recovering || d.Remaining != want {
			t.Errorf("half %v: %+v", half, d)
		}
	}
}

func TestDoubtEndsWithThePeriod(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-01 01:00:00")
	r.table.Doubt(0, Degraded, r.now, true)
	r.take(5)
	r.until("2027-03-31 23:00:00")
	r.table.Sweep(r.now, 1000)
	if d := r.table.Check(r.key, r.tier, 1, r.now); d.Exactness != Degraded || d.Limit != 5 || d.RetryAfter != time.Hour {
		t.Errorf("at the end of the month: %+v", d)
	}
	r.until("2027-04-01")
	if d := r.take(10); d.Exactness != Exact {
		t.Errorf("in the next month: %+v", d)
	}
}

func TestBothSidesOfASplitCountInTheirPeriods(t *testing.T) {
	for name, c := range map[string]struct {
		otherWall string
		otherDay  int
		used      uint32
		until     string
	}{
		"same period":         {"2027-03-31 23:59:59", 1, 7, "2027-04-01"},
		"its clock is ahead":  {"2027-04-01 00:00:01", 1, 4, "2027-05-01"},
		"another renewal day": {"2027-03-31 23:59:59", 17, 7, "2027-05-01"},
	} {
		t.Run(name, func(t *testing.T) {
			one, other := newCalendarRig(t, Config{}, "2027-03-31 23:59:58"), newCalendarRig(t, Config{}, c.otherWall)
			one.take(3)
			other.table.Record(0, true)
			other.tier = other.tier.RenewingOn(c.otherDay)
			other.settle(other.reserve(9), 4)
			mergeAll(t, one.table, []Piece{take(other.table)}, one.now)
			one.want(c.used, c.until)
		})
	}
}

func TestSlidingWindowIsNeverTakenForAPeriod(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-01")
	r.tier = mustTier(t, Window{10, time.Duration(millis(monthRetention))})
	r.take(9)
	r.until("2027-03-20")
	r.take(1)
	r.until("2027-03-31")
	r.take(9)
	if state, _ := r.table.Inspect(r.key, r.now); len(state.History) != 2 {
		t.Errorf("history: %+v", state.History)
	}
}

func TestRenewingOn(t *testing.T) {
	plain := mustTier(t, Window{1, CalendarDay})
	tier := goldenTier(t, TierSpec{Name: "pro", Variant: "own", Windows: plain.Windows(), Meters: []MeterSpec{{"tokens", []Window{{1, CalendarMonth}}}}})
	moved := tier.RenewingOn(17)
	if plain.RenewingOn(17) != plain || tier.RenewingOn(0) != tier || moved.RenewingOn(1) != tier || tier.RenewingOn(17) != moved {
		t.Error("a tier was copied for nothing")
	}
	if m := moved.Meter("tokens"); moved.Name() != "pro" || m.Ref() != "pro~own@17#tokens" || m.RenewsOn() != 17 {
		t.Errorf("%s, %s, %d", moved.Name(), m.Ref(), m.RenewsOn())
	}
	for ref, want := range map[string]int{"pro@17": 17, "pro": 0, "pro@": 0, "pro@0": 0, "pro@07": 0, "pro@32": 0, "pro@+1": 0, "@1": 0} {
		if original, day := CutRenewalDay(ref); day != want || day == 0 && original != ref || day > 0 && original != "pro" {
			t.Errorf("%s: %q, %d", ref, original, day)
		}
	}
}
