package limiter

import (
	"testing"
	"time"
)

// fill gives the rest of the table to other keys.
func (r *calendarRig) fill() {
	other := mustTier(r.t, Window{5, MaxPer})
	for n := 2; n < 22; n++ {
		r.table.Check(randomKey(n), other, 1, r.now)
	}
}

func TestFullTableKeepsLimitingItsCustomers(t *testing.T) {
	minute, month := Window{60, time.Minute}, Window{10, CalendarMonth}
	for name, c := range map[string]struct {
		before Window
		until  string
		want   int
	}{
		"only its month is left": {month, "2027-03-31 23:59:00", 5},
		"the next month begins":  {month, "2027-04-01", 10},
		"its tier gains a month": {minute, "2027-03-31 23:00:00", 10},
	} {
		for _, mode := range []WhenFull{Closed, Open, Displace} {
			r := newCalendarRig(t, Config{MaxKeys: 4, WhenFull: mode}, "2027-03-31 23:00:00")
			r.tier = mustTier(t, c.before)
			r.take(5)
			r.until(c.until)
			r.table.Sweep(r.now, 1000)
			r.fill()
			r.tier = mustTier(t, minute, month)
			passed := 0
			for range 100 {
				if r.table.Check(r.key, r.tier, 1, r.now).Allowed {
					passed++
				}
			}
			if r.table.Sweep(r.now, 1000); passed != c.want || r.table.Keys() > 5 || r.table.Keys() != r.table.KeysOf(0) {
				t.Errorf("%s, mode %d: %d passed, want %d; %d records", name, mode, passed, c.want, r.table.Keys())
			}
		}
	}
}

func TestNewKeyNeedsRoomForItsMonthToo(t *testing.T) {
	r := newCalendarRig(t, Config{MaxKeys: 1}, "2027-03-05")
	if d := r.table.Check(r.key, r.tier, 1, r.now); d.Reason != ReasonTableFull || d.Limit != 10 {
		t.Errorf("%+v", d)
	}
}

func TestNewKeysDoNotDisplaceAnOldAllowance(t *testing.T) {
	r := newCalendarRig(t, Config{MaxKeys: 4, WhenFull: Displace}, "2027-03-01")
	r.take(10)
	r.until("2027-03-31 12:00:00")
	for n := 2; n < 50; n++ {
		if d := r.table.Check(randomKey(n), r.tier, 1, r.now); !d.Allowed || d.Remaining != 9 {
			t.Fatalf("key %d: %+v", n, d)
		}
		if d := r.table.Check(randomKey(n), r.tier, 0, r.now); d.Remaining != 9 {
			t.Fatalf("key %d was not counted: %+v", n, d)
		}
	}
	if r.want(10, "2027-04-01"); r.table.Keys() > 4 {
		t.Errorf("the table has grown to %d records", r.table.Keys())
	}
}

func TestMonthOfAKeyWithARunIsNotDisplaced(t *testing.T) {
	r := newCalendarRig(t, Config{MaxKeys: 2, WhenFull: Displace}, "2027-03-05")
	r.tier = mustTier(t, Window{1000, CalendarMonth}, Window{1000, time.Hour})
	ref := r.reserve(8)
	r.table.Check(randomKey(2), mustTier(t, Window{1000, time.Hour}), 1, r.now)
	r.want(8, "2027-04-01")
	r.settle(ref, 0)
	if _, s := r.table.Explain(r.key, r.tier, 0, r.now); s[1].Used != 0 {
		t.Errorf("the hour has %d units after a settlement of 0", s[1].Used)
	}
}
