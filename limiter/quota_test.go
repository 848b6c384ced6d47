package limiter

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

func mustQuota(t testing.TB, limits map[string]uint32) Quota {
	t.Helper()
	q, err := NewQuota(limits)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// planWith returns a tier with these monthly limits, next to windows that a quota must leave alone.
func planWith(t testing.TB, requests, tokens uint32) *Tier {
	t.Helper()
	tier, err := NewTier(TierSpec{
		Name: "pro", Concurrent: 3, MaxBody: 9, Windows: []Window{{60, time.Minute}, {requests, CalendarMonth}},
		Meters: []MeterSpec{{"tokens", []Window{{tokens, CalendarMonth}, {7000, CalendarDay}}}, {"images", []Window{{5, time.Hour}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return tier
}

// withoutCaches returns a deep copy of the fields of t that decisions depend on.
func withoutCaches(t *Tier) *Tier {
	if t == nil {
		return nil
	}
	c := *t
	c.quota, c.quotas, c.renewals, c.meters = Quota{}, nil, nil, nil
	c.half, c.fastPart = withoutCaches(t.half), withoutCaches(t.fastPart)
	for _, m := range t.meters {
		c.meters = append(c.meters, withoutCaches(m))
	}
	return &c
}

func TestATierWithAQuotaEqualsOneBuiltWithItsLimits(t *testing.T) {
	plain, earlier := planWith(t, 1000, 5000), mustQuota(t, map[string]uint32{"requests": 3, "tokens": 4})
	for _, c := range []struct {
		limits           map[string]uint32
		requests, tokens uint32
	}{
		{nil, 1000, 5000},
		{map[string]uint32{"requests": 1}, 1, 5000},
		{map[string]uint32{"tokens": MaxLimit}, 1000, MaxLimit},
		{map[string]uint32{"requests": 150_001, "tokens": 9}, 150_001, 9},
		{map[string]uint32{"requests": 7, "images": 1, "other": 1}, 7, 5000},
	} {
		q := mustQuota(t, c.limits)
		for _, day := range []int{1, 17, 31} {
			want := planWith(t, c.requests, c.tokens).RenewingOn(day)
			for _, got := range []*Tier{
				plain.WithQuota(q).RenewingOn(day), plain.RenewingOn(day).WithQuota(q), plain.WithQuota(earlier).RenewingOn(day).WithQuota(q),
			} {
				if !reflect.DeepEqual(withoutCaches(got), withoutCaches(want)) || got.Quota() != q || got.Meter("tokens").Quota() != q {
					t.Errorf("%q on day %d:\n got %+v\nwant %+v", q, day, got, want)
				}
				if half := got.half.Windows()[1].Limit; half != (c.requests+1)/2 {
					t.Errorf("%q on day %d: the halved limit is %d", q, day, half)
				}
			}
		}
	}
	if !reflect.DeepEqual(withoutCaches(plain), withoutCaches(planWith(t, 1000, 5000))) {
		t.Error("the plain tier has changed")
	}
}

func TestATierWithoutAMonthIgnoresQuotas(t *testing.T) {
	tier := mustTier(t, Window{10, CalendarDay})
	if tier.WithQuota(mustQuota(t, map[string]uint32{"requests": 1})) != tier || tier.HasMonthlyWindows() {
		t.Error("it has changed")
	}
}

func TestUsageStaysWhenTheQuotaChanges(t *testing.T) {
	r := newCalendarRig(t, Config{LargestLimit: 10}, "2027-01-20")
	plain := r.tier.RenewingOn(17)
	r.tier = plain
	r.take(10)
	r.tier = plain.WithQuota(mustQuota(t, map[string]uint32{"requests": 2_000_000}))
	r.settle(r.reserve(5), 1_000_000)
	if d := r.take(999_990); d.Limit != 2_000_000 || d.Remaining != 0 {
		t.Errorf("%+v", d)
	}
	r.tier = plain
	if r.want(2_000_000, "2027-02-17"); r.table.Check(r.key, r.tier, 1, r.now).Allowed {
		t.Error("a request is allowed after the quota has ended")
	}
	r.until("2027-02-17")
	r.take(10)
}

func TestQuotasWithTheSameHash(t *testing.T) {
	var quotas []Quota
	for limit := uint32(1); len(quotas) < 3*quotaWays; limit++ {
		if q := mustQuota(t, map[string]uint32{"requests": limit}); q.set() == 0 {
			quotas = append(quotas, q)
		}
	}
	plain := planWith(t, 1000, 5000).RenewingOn(9)
	var all sync.WaitGroup
	for seed := range uint64(4) {
		all.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 500 {
				q := quotas[random.IntN(len(quotas))]
				if got := plain.WithQuota(q); got.Windows()[1].Limit != maps.Collect(q.All())["requests"] || got.RenewsOn() != 9 {
					t.Errorf("%q gives %+v", q, got.Windows())
				}
			}
		})
	}
	all.Wait()
	useSome := func() {
		for _, q := range quotas[:quotaWays] {
			plain.WithQuota(q)
		}
	}
	for range quotaWays {
		useSome()
	}
	if n := testing.AllocsPerRun(10, useSome); n > 0 {
		t.Errorf("as many quotas as a set holds cause %v allocations", n)
	}
}

func TestQuotaText(t *testing.T) {
	q := mustQuota(t, map[string]uint32{"tokens": MaxLimit, "requests": 1})
	if parsed, ok := ParseQuota("requests=1,tokens=1000000000"); !ok || parsed != q {
		t.Errorf("got %q, want %q", parsed, q)
	}
	long := strings.Repeat("a", MaxTierName+1)
	for _, text := range []string{",", "a", "a=", "=1", "a=0", "a=01", "a=+1", "a=1,", "a=1=2", "b=1,a=1", "a=1,a=2", "a=1000000001", long + "=1"} {
		if parsed, ok := ParseQuota(text); ok || parsed != (Quota{}) {
			t.Errorf("ParseQuota accepts %q", text)
		}
	}
	for name, limit := range map[string]uint32{"": 1, "a=1,b": 1, long: 1, "zero": 0, "large": MaxLimit + 1} {
		if _, err := NewQuota(map[string]uint32{name: limit}); err == nil {
			t.Errorf("NewQuota accepts %q: %d", name, limit)
		}
	}
}

func BenchmarkWithQuota(b *testing.B) {
	plain, q := planWith(b, 1000, 5000).RenewingOn(17), mustQuota(b, map[string]uint32{"requests": 150_000, "tokens": 9_000_000})
	for name, apply := range map[string]func(Quota) *Tier{"cached": plain.WithQuota, "new": plain.quotas.plain.newWithQuota} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				apply(q)
			}
		})
	}
}
