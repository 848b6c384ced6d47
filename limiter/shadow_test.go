package limiter_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// A shadow tier decides and counts like the same tier without shadow. Shade changes denials only.
func TestAShadowCountsAsItsTwin(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	spec := limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 5, Per: time.Second}, {Limit: 20, Per: 10 * time.Second}}, Concurrent: 2}
	strict, err := limiter.NewTier(spec)
	if err != nil {
		t.Fatal(err)
	}
	spec.Shadow = true
	shadow, err := limiter.NewTier(spec)
	if err != nil {
		t.Fatal(err)
	}
	var tables [2]*limiter.Table
	for i := range tables {
		if tables[i], err = limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10, LargestLimit: 20}); err != nil {
			t.Fatal(err)
		}
	}
	now, denials := limiter.Instant(time.Hour), 0
	for range 5000 {
		now = now.Add(time.Duration(random.IntN(400)) * time.Millisecond)
		cost := limiter.Cost(random.IntN(7))
		want := tables[0].Check(limiter.Key{}, strict, cost, now)
		got := tables[1].Check(limiter.Key{}, shadow, cost, now)
		if got != want {
			t.Fatalf("cost %d: %+v, the tier without shadow %+v", cost, got, want)
		}
		denied := shadow.Shade(&got)
		if denied != want.Reason || !got.Allowed || got.Reason != limiter.ReasonNone || got.RetryAfter != 0 || got.Remaining == 0 && got.Reset != 0 {
			t.Fatalf("%+v became %+v, denied for %d", want, got, denied)
		}
		if denied != limiter.ReasonNone {
			denials++
		}
		if before := want; strict.Shade(&want) != limiter.ReasonNone || want != before {
			t.Fatalf("a tier that is no shadow made %+v of %+v", want, before)
		}
	}
	if denials < 500 {
		t.Errorf("only %d would have been denied", denials)
	}
}

// A run beyond the limit of a shadow tier gets its lease and takes nothing of the windows.
func TestAShadowGrantsRunsBeyondItsLimit(t *testing.T) {
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10, LargestLimit: 3})
	if err != nil {
		t.Fatal(err)
	}
	spec := limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 3, Per: time.Minute}}, Concurrent: 2}
	strict, _ := limiter.NewTier(spec)
	spec.Shadow = true
	shadow, err := limiter.NewTier(spec)
	if err != nil {
		t.Fatal(err)
	}
	now, cost := limiter.Instant(time.Hour), limiter.Cost(1)
	acquire := func(tier *limiter.Tier, run uint64) limiter.Grant {
		g, err := table.Acquire(&limiter.Acquisition{
			Tier: tier, Run: limiter.RunHashOf(1, run), TTL: time.Minute, Nonce: run, Cost: &cost,
		}, now)
		if err != nil {
			t.Fatal(err)
		}
		return g
	}
	for run := uint64(1); run <= 4; run++ {
		g := acquire(shadow, run)
		if why := g.Reason; !g.Granted || !g.Decision.Allowed || g.InUse != uint32(run) || (why == limiter.ReasonConcurrencyLimited) != (run > 2) {
			t.Errorf("run %d: %+v", run, g)
		}
	}
	if d := table.Check(limiter.Key{}, strict, 0, now); d.Remaining != 1 {
		t.Errorf("%d remain, want 1: only two runs were within the limit", d.Remaining)
	}
	if g := acquire(strict, 5); g.Granted || g.InUse != 4 {
		t.Errorf("a run when the tier is no shadow any more: %+v", g)
	}
}

// Runs start, end and settle their real cost at random. A shadow tier must mark exactly those that the
// enforced tier denies, although the marked runs go on.
func TestAShadowMarksTheRunsThatItsTwinDenies(t *testing.T) {
	type side struct {
		table *limiter.Table
		tier  *limiter.Tier
		held  map[uint64]limiter.LeaseRef
	}
	var sides [2]side
	for i := range sides {
		tier, err := limiter.NewTier(limiter.TierSpec{
			Name: "t", Windows: []limiter.Window{{Limit: 40, Per: time.Minute}}, Concurrent: 3, Shadow: i == 1,
			Meters: []limiter.MeterSpec{{Name: "tokens", Windows: []limiter.Window{{Limit: 400, Per: time.Minute}}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10, LargestLimit: 400})
		if err != nil {
			t.Fatal(err)
		}
		sides[i] = side{table, tier, map[uint64]limiter.LeaseRef{}}
	}
	r, now, reasons := rand.New(rand.NewPCG(1, 2)), limiter.Instant(time.Hour), map[limiter.Reason]int{}
	for run := uint64(10); run < 3000; run++ {
		now = now.Add(time.Duration(r.IntN(1500)) * time.Millisecond)
		cost, tokens, ending := limiter.Cost(r.IntN(3)), limiter.Cost(r.IntN(30)), run-r.Uint64N(6)
		var got [2]limiter.Reason
		for i, s := range sides {
			a := limiter.Acquisition{
				Tier: s.tier, Run: limiter.RunHashOf(1, run), TTL: 8 * time.Second, Nonce: run << 40, Cost: new(limiter.Cost(1)),
				Meters: &limiter.Meters{{Name: "tokens", Cost: 10}},
			}
			g, err := s.table.Acquire(&a, now)
			if got[i] = g.Reason; g.Granted {
				s.held[run] = limiter.LeaseRef{Run: a.Run, Nonce: g.Nonce}
			}
			if retry, _ := s.table.Acquire(&a, now); err != nil || retry.Reason != g.Reason {
				t.Fatalf("run %d: %v, %v, and for its retry %v", run, g.Reason, err, retry.Reason)
			}
			if ref, ok := s.held[ending]; ok {
				released, settled, err := s.table.SettleMeters(ref, &cost, limiter.Meters{{Name: "tokens", Cost: tokens}}, now)
				if released && !settled || err != nil {
					t.Fatalf("run %d was not settled: %v", ending, err)
				}
			}
		}
		if reasons[got[0]]++; got[0] != got[1] {
			t.Fatalf("run %d: enforced %v, shadow %v", run, got[0], got[1])
		}
	}
	if min(reasons[limiter.ReasonNone], reasons[limiter.ReasonRateLimited], reasons[limiter.ReasonConcurrencyLimited]) < 50 {
		t.Errorf("the test compares little: %v", reasons)
	}
}
