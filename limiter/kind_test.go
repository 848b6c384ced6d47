package limiter

import (
	"strings"
	"testing"
	"time"
)

func TestInvalidKinds(t *testing.T) {
	both := bucketSpec(2, time.Second, 40)
	both.Kind.Fixed = true
	for want, spec := range map[string]TierSpec{
		"both a token bucket and fixed":   both,
		"2 are not calendar windows":      bucketSpec(2, time.Second, 40, Window{100, time.Hour}),
		"0 are not calendar windows":      fixedSpec(5, CalendarDay),
		"per is 7m, must divide 12h":      fixedSpec(5, 7*time.Minute),
		"burst is 0":                      bucketSpec(2, time.Second, 0),
		"burst is 200000001":              bucketSpec(MaxLimit, time.Second, MaxBurst+1),
		"must take from 1ms to 9d":        bucketSpec(1, oneDay, 10),
		"an empty bucket must take":       bucketSpec(1001, time.Second, 1),
		"must not be a calendar period":   bucketSpec(2, CalendarDay, 2),
		"must be a result of Rate.Bucket": {Name: "t", Windows: []Window{{40, time.Second}}, Kind: Kind{Refill: Rate{2, time.Second}}},
		`there is no meter "tokens"`:      {Name: "t", Windows: []Window{{40, time.Second}}, MeterKinds: map[string]Kind{"tokens": {Fixed: true}}},
	} {
		if _, err := NewTier(spec); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

func TestEachMeterHasItsOwnKind(t *testing.T) {
	refill := Rate{10, time.Second}
	r := newKindRig(t, TierSpec{
		Name: "t", Windows: []Window{{100, time.Minute}},
		Meters: []MeterSpec{
			{"bucket", []Window{refill.Bucket(100)}}, {"fixed", []Window{{100, time.Minute}}}, {"sliding", []Window{{100, time.Minute}}},
		},
		MeterKinds: map[string]Kind{"bucket": {Refill: refill}, "fixed": {Fixed: true}},
	})
	r.pass(45 * time.Second)
	for name, wait := range map[string]time.Duration{"bucket": 5 * time.Second, "fixed": 15 * time.Second, "sliding": time.Minute} {
		check := KeyCheck{Key: r.key, Tier: r.tier}
		r.holder.CheckMeters(check, Meters{{Name: name, Cost: 100}}, r.now)
		if d := r.holder.CheckMeters(check, Meters{{Name: name, Cost: 50}}, r.now); d.RetryAfter != wait {
			t.Errorf("%s: the wait is %v, want %v", name, d.RetryAfter, wait)
		}
	}
}

func TestUsageAndResetOfEachKind(t *testing.T) {
	quota := Window{1000, CalendarDay}
	for _, c := range []struct {
		spec  TierSpec
		used  uint32
		reset time.Duration
		end   time.Duration // since midnight
	}{
		{bucketSpec(2, time.Second, 40, quota), 28, 300 * time.Millisecond, 0},
		{fixedSpec(40, time.Minute, quota), 30, 58800 * time.Millisecond, time.Minute},
	} {
		r := newKindRig(t, c.spec)
		midnight := r.wall
		r.take(30)
		r.pass(1200 * time.Millisecond)
		u, err := r.holder.Usage(UsageQuery{Key: r.key, Tier: r.tier}, r.now)
		if err != nil {
			t.Fatal(err)
		}
		w, day := u.Windows[0], u.Windows[1]
		if w.Kind != c.spec.Kind || w.Used != c.used || w.Remaining != 40-c.used || w.Reset != c.reset {
			t.Errorf("%+v: the window is %+v", c.spec.Kind, w)
		}
		if end := w.EndTime(); c.end > 0 && !end.Equal(midnight.Add(c.end)) || c.end == 0 && !end.IsZero() {
			t.Errorf("%+v: the window ends at %v", c.spec.Kind, end)
		}
		if day.Used != 30 || !day.Kind.IsSliding() {
			t.Errorf("%+v: the day is %+v", c.spec.Kind, day)
		}
		if found, err := r.holder.Reset(r.key, r.now); !found || err != nil {
			t.Errorf("%+v: Reset returns %t, %v", c.spec.Kind, found, err)
		}
		r.wantRemaining(40)
	}
}

// Check takes a shortcut for the usual tiers, and Explain never does.
func TestFastPathOfABucketEqualsTheGeneralOne(t *testing.T) {
	zoned := bucketSpec(2, time.Second, 40, Window{500, CalendarDay})
	zoned.Zone = loadZone(t, "America/Los_Angeles")
	for _, spec := range []TierSpec{bucketSpec(2, time.Second, 40), bucketSpec(2, time.Second, 40, Window{500, CalendarDay}), zoned} {
		fast, general := newKindRig(t, spec), newKindRig(t, spec)
		for i := range 3000 {
			gap, cost := time.Duration(i*i%1700)*time.Millisecond, Cost(1+i%5)
			if i%500 == 499 {
				gap = 13 * time.Hour
			}
			fast.pass(gap)
			general.pass(gap)
			if want, _ := general.holder.Explain(general.key, general.tier, cost, general.now); fast.check(cost) != want {
				t.Fatalf("%v, request %d: the decision is not %+v", spec.Windows, i, want)
			}
		}
	}
}
