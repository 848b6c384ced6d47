package limiter_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// A meteredPlan is a key in a tier that limits only the meter search, and excludes the meter exports.
type meteredPlan struct {
	*limiter.Table
	key  limiter.Key
	tier *limiter.Tier
}

func newMeteredPlan(t *testing.T) meteredPlan {
	t.Helper()
	secrets, _ := limiter.NewSecrets([]byte("a secret of at least 16 bytes"))
	table, _ := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 100})
	tier, err := limiter.NewTier(limiter.TierSpec{
		Name: "t", UnlimitedRuns: true, Excluded: []string{"exports"},
		Meters: []limiter.MeterSpec{{Name: "search", Windows: []limiter.Window{{Limit: 2, Per: time.Minute}}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	hasher := limiter.NewHasher(secrets, 1)
	return meteredPlan{table, hasher.Key("k"), tier}
}

func (p meteredPlan) check(meters ...limiter.Meter) (limiter.KeyDecision, *limiter.Meter) {
	d := p.CheckMeters(limiter.KeyCheck{Key: p.key, Tier: p.tier, Cost: limiter.MaxCost}, meters, 1)
	return d, limiter.Meters(meters).Denier(&d.Decision)
}

func TestATierWithoutWindowsAllowsEverythingAndShowsNoNumber(t *testing.T) {
	p := newMeteredPlan(t)
	for i := range 10 {
		explained, windows := p.Explain(p.key, p.tier, limiter.MaxCost, 1)
		withMeters, _ := p.check(limiter.Meter{Name: "tokens", Cost: limiter.MaxCost})
		if p.Keys() > 0 && i == 0 {
			t.Errorf("checks have made %d records", p.Keys())
		}
		g, err := p.Acquire(&limiter.Acquisition{
			Key: p.key, Tier: p.tier, Run: p.run(i), TTL: time.Minute, Nonce: 1, Cost: new(limiter.MaxCost),
		}, 1)
		if err != nil || !g.Granted || len(windows) > 0 {
			t.Fatalf("run %d: %+v, %v; windows %v", i, g, err, windows)
		}
		for _, d := range []limiter.Decision{p.Check(p.key, p.tier, limiter.MaxCost, 1), explained, withMeters.Decision, g.Decision} {
			if !d.Allowed || d.Exactness != limiter.Exact || d.Limit != 0 || d.Remaining != 0 || d.Reset != 0 {
				t.Fatalf("request %d: %+v", i, d)
			}
		}
	}
}

func (p meteredPlan) run(i int) limiter.RunHash {
	secrets, _ := limiter.NewSecrets([]byte("a secret of at least 16 bytes"))
	hasher := limiter.NewHasher(secrets, 1)
	return hasher.Run(fmt.Sprint(i))
}

func TestAnExcludedMeterDeniesAndCountsNothing(t *testing.T) {
	p := newMeteredPlan(t)
	search, exports := limiter.Meter{Name: "search", Cost: 1}, limiter.Meter{Name: "exports"}
	for i, wantsRoom := range []bool{true, true, false} {
		// It also wins over a meter that is used up, because no wait would help.
		d, denier := p.check(search, exports)
		if d.Allowed || d.Reason != limiter.ReasonNotInPlan || d.RetryAfter != 0 || denier == nil || denier.Name != "exports" {
			t.Fatalf("with exports: %+v, denied by %+v", d, denier)
		}
		g, _ := p.Acquire(&limiter.Acquisition{
			Key: p.key, Tier: p.tier, Run: p.run(i), TTL: time.Minute, Nonce: 1, Cost: new(limiter.Cost(1)), Meters: &limiter.Meters{search, exports},
		}, 1)
		if g.Granted || g.Reason != limiter.ReasonNotInPlan {
			t.Fatalf("a run with exports: %+v", g)
		}
		if d, _ := p.check(search); d.Allowed != wantsRoom {
			t.Fatalf("search %d: %+v", i, d)
		}
	}
}

func TestPlaceholdersAreNotShown(t *testing.T) {
	const most = limiter.MaxLimit
	for _, c := range []struct {
		windows []limiter.Window
		limit   uint32
		shown   int
	}{
		{nil, 0, 0},
		{[]limiter.Window{{Limit: most, Per: time.Second}, {Limit: most, Per: time.Minute}}, 0, 0},
		{[]limiter.Window{{Limit: most, Per: time.Second}, {Limit: 5, Per: limiter.CalendarMonth}}, 5, 1},
		{[]limiter.Window{{Limit: most, Per: time.Second}, {Limit: most, Per: limiter.CalendarMonth}}, most, 1},
		{[]limiter.Window{{Limit: most - 1, Per: time.Second}}, most - 1, 1},
	} {
		tier, _ := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: c.windows})
		if tier.ShownLimit() != c.limit || len(tier.ShownWindows()) != c.shown || len(tier.Windows()) != len(c.windows) {
			t.Errorf("%v shows the limit %d and the windows %v", c.windows, tier.ShownLimit(), tier.ShownWindows())
		}
	}
}
