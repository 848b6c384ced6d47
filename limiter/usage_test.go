package limiter

import (
	"bytes"
	"errors"
	"testing"
	"time"
)

// The oracle in calendar_oracle_test.go covers the usual results of Usage and SetUsage.

func (r *calendarRig) set(used uint32) {
	r.t.Helper()
	if _, err := r.table.SetUsage(UsageUpdate{Key: r.key, Per: CalendarMonth, RenewsOn: r.tier.RenewsOn(), Used: used}, r.now); err != nil {
		r.t.Fatal(err)
	}
}

func (r *calendarRig) usage(q UsageQuery) KeyUsage {
	r.t.Helper()
	q.Key = r.key
	u, err := r.table.Usage(q, r.now)
	if err != nil {
		r.t.Fatal(err)
	}
	return u
}

func TestReadingUsageWithTheWrongTierChangesNothing(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-10")
	r.tier = mustTier(t, Window{5, time.Minute})
	r.take(3)
	r.table.Record(0, true)
	before, _ := r.table.Snapshot(nil, 0, 0)
	hourly := mustTier(t, Window{5000, time.Hour}, Window{9, CalendarMonth})
	if got := r.usage(UsageQuery{Tier: hourly}).Windows; got[0].Used != 3 || got[1].Used != 0 {
		t.Errorf("%+v", got)
	}
	if after, _ := r.table.Snapshot(nil, 0, 0); !bytes.Equal(before, after) || r.table.Take(0).Last != 0 {
		t.Error("the state has changed")
	}
	r.until("2027-03-10 00:01:01")
	if got := r.usage(UsageQuery{Tier: hourly}).Windows[0]; got.Used != 0 {
		t.Errorf("the hour has %d units that the key's own tier has forgotten", got.Used)
	}
}

func TestUsageCountsRunsButNoReservations(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-10")
	r.tier = goldenTier(t, TierSpec{Name: "t", Windows: []Window{{10, CalendarMonth}}, Concurrent: 3})
	r.reserve(2)
	if _, err := r.table.Acquire(&Acquisition{Key: r.key, Tier: r.tier, Run: RunHash{9, 9}, TTL: time.Minute}, r.now); err != nil {
		t.Fatal(err)
	}
	r.set(7)
	if u := r.usage(UsageQuery{Tier: r.tier}); u.Runs != 1 || u.Windows[0].Used != 7 {
		t.Errorf("%+v", u)
	}
}

func TestUsageFindsTheRenewalDayInTheStoredMonth(t *testing.T) {
	for _, c := range []struct {
		day             int
		used, read, end string
		want            uint32
	}{
		{17, "2027-03-20", "2027-04-16", "2027-04-17", 4},
		{17, "2027-03-20", "2027-04-17", "2027-05-17", 0}, // a month from the 1st would still have the units
		{31, "2027-02-10", "2027-03-01", "2027-03-31", 0},
		{28, "2027-02-10", "2027-03-01", "2027-03-28", 0},
		{1, "2027-03-20", "2027-03-31", "2027-04-01", 4},
	} {
		r := newCalendarRig(t, Config{}, c.used)
		plain := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{10, time.Minute}}, Meters: []MeterSpec{{"tokens", []Window{{10, CalendarMonth}}}}})
		if u := r.usage(UsageQuery{Tier: plain, StoredRenewalDay: true}); u.RenewsOn != 0 {
			t.Errorf("a key without counts renews on %d", u.RenewsOn)
		}
		r.table.CheckMeters(KeyCheck{Key: r.key, Tier: plain.RenewingOn(c.day), Cost: 1}, tokens(4), r.now)
		r.until(c.read)
		u := r.usage(UsageQuery{Tier: plain, StoredRenewalDay: true})
		if w := u.Meters[0][0]; u.RenewsOn != c.day || w.Used != c.want || !w.End.Time().Equal(utc(t, c.end)) {
			t.Errorf("%+v: %d used until %v, renewing on %d", c, w.Used, w.End.Time(), u.RenewsOn)
		}
	}
}

func TestUsageIsAsSureAsItsLeastSureWindow(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-10")
	r.tier = goldenTier(t, TierSpec{Name: "t", Windows: []Window{{10, time.Minute}}, Meters: []MeterSpec{{"tokens", []Window{{10, CalendarMonth}}}}})
	r.table.Doubt(0, Recovering, r.now, false)
	for _, c := range []struct {
		wall string
		want Exactness
	}{{"2027-03-31", Recovering}, {"2027-04-01 00:00:01", Exact}} {
		r.until(c.wall)
		if got := r.usage(UsageQuery{Tier: r.tier}).Exactness; got != c.want {
			t.Errorf("at %s: %v, want %v", c.wall, got, c.want)
		}
	}
}

func TestAFormerHoldersSetUsageIsNotAddedToTheRepeatedOne(t *testing.T) {
	winner, loser := newCalendarRig(t, Config{}, "2027-03-10"), newCalendarRig(t, Config{}, "2027-03-10")
	loser.table.Record(0, true)
	loser.set(0)
	loser.take(1)
	first := take(loser.table)
	loser.set(6)
	loser.take(2)
	winner.until("2027-03-11")
	winner.set(6)
	mergeAll(t, winner.table, []Piece{first, take(loser.table)}, winner.now)
	winner.want(6, "2027-04-01")
}

func TestSetUsageChangesNothingAfterAnError(t *testing.T) {
	r := newCalendarRig(t, Config{MaxKeys: 2}, "2027-03-10")
	r.take(3)
	valid := UsageUpdate{Key: r.key, Per: CalendarMonth, RenewsOn: 1, Used: 5}
	for name, change := range map[string]func(*UsageUpdate){
		"sliding window": func(u *UsageUpdate) { u.Per = time.Minute },
		"no day":         func(u *UsageUpdate) { u.RenewsOn = 0 },
		"day 32":         func(u *UsageUpdate) { u.RenewsOn = 32 },
		"too much":       func(u *UsageUpdate) { u.Used = MaxLimit + 1 },
		"no room":        func(u *UsageUpdate) { u.Key = randomKey(2) },
	} {
		u := valid
		change(&u)
		if _, err := r.table.SetUsage(u, r.now); err == nil || errors.Is(err, ErrTableFull) != (name == "no room") {
			t.Errorf("%s: %v", name, err)
		}
	}
	r.want(3, "2027-04-01")
	r.set(MaxLimit) // the table is full, but has this key
	r.want(MaxLimit, "2027-04-01")

	r.table.Permit(0, r.now)
	if _, err := r.table.SetUsage(valid, r.now); !errors.Is(err, ErrUndecided) {
		t.Errorf("setting without a permit: %v", err)
	}
	if _, err := r.table.Usage(UsageQuery{Key: r.key, Tier: r.tier}, r.now); !errors.Is(err, ErrUndecided) {
		t.Errorf("reading without a permit: %v", err)
	}
}
