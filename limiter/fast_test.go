package limiter

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// The fast path decides and counts like the general path, for histories that grow, slide and expire, in the
// record and in chunks, with fine and with coarse ticks.
func TestFastPathEqualsTheGeneralPath(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	for _, w := range []Window{{20, time.Second}, {40, 500 * time.Millisecond}, {600, time.Minute}, {9_000, 65 * time.Second}, {70_000, 66 * time.Second}, {20_000, 24 * time.Hour}} {
		compareFastWithGeneral(t, w, false)
		compareFastWithGeneral(t, w, true)
	}
}

// compareFastWithGeneral gives random requests to a table by Check, which takes the fast path if it can, and
// to another by Explain, which never does. With singles all requests cost 1.
func compareFastWithGeneral(t *testing.T, w Window, singles bool) {
	t.Helper()
	tier := mustTier(t, w)
	random := rand.New(rand.NewPCG(uint64(w.Limit), 1))
	fast, general := tableOfOne(t, w.Limit), tableOfOne(t, w.Limit)
	key, now := Key{ID: Identity{1, 1}}, Instant(time.Hour)
	for _, table := range []*Table{fast, general} {
		table.Doubt(0, Degraded, now.Add(w.Per), false)
		table.Doubt(0, Recovering, now.Add(2*w.Per), false)
	}
	highest := 0
	for i := range 60_000 {
		gap := time.Duration(random.Int64N(int64(2 * w.Per / time.Duration(w.Limit))))
		switch random.IntN(2000) {
		case 0:
			gap = w.Per // all expires
		case 1:
			gap = w.Per / 2
		case 2, 3, 4, 5, 6, 7, 8, 9:
			gap = 0
		}
		if singles {
			gap = max(gap, 600*time.Microsecond) // at most two in a tick
			if w.Limit == 9_000 {
				gap = min(gap, 15*time.Millisecond) // some nine thousand are live, until the end
			}
		}
		if now = now.Add(gap); !singles && random.IntN(4) == 0 {
			now = millis(now.floorMillis()) // when something expires, to the nanosecond
		}
		cost := Cost(1)
		if !singles && random.IntN(50) == 0 {
			cost = Cost(random.IntN(30))
		}
		want, _ := general.Explain(key, tier, cost, now)
		if got := fast.Check(key, tier, cost, now); got != want {
			t.Fatalf("%v, step %d: %+v, on the general path %+v", w, i, got, want)
		}
		h := fast.partitions[0].history(fast.partitions[0].records.find(key.ID))
		if i%16 == 0 {
			checkHistory(t, h)
		}
		if a, b := fast.partitions[0].chunks.used, general.partitions[0].chunks.used; a != b {
			t.Fatalf("%v, step %d: %d chunks in use, on the general path %d", w, i, a, b)
		}
		highest = max(highest, h.height())
	}
	if w.Limit == 9_000 && highest < 3 {
		t.Errorf("%v: the tree grew to height %d only", w, highest)
	}
}

// CheckMeters takes the fast path if it can, and CheckAll never does: both decide, count and record the same.
func TestFastPathEqualsTheGeneralPathWithMeters(t *testing.T) {
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{40, time.Second}}, Meters: []MeterSpec{
		{"tokens", []Window{{100_000, 2 * time.Second}}}, {"search", []Window{{60, time.Second}}}, {"two", []Window{{9, time.Second}, {99, time.Hour}}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	fast, general := sharedTable(t, Config{}), sharedTable(t, Config{})
	r, now, allowed := rand.New(rand.NewPCG(1, 3)), Instant(time.Hour), 0
	for _, table := range []*Table{fast, general} {
		table.Permit(0, forEver)
		table.Record(0, true)
		table.Doubt(0, Recovering, now.Add(time.Minute), false)
	}
	for i := range 10_000 {
		now = now.Add(time.Duration(r.Int64N(int64(40 * time.Millisecond))))
		want := Meters{{Name: "tokens", Cost: Cost(r.IntN(3_000))}, {Name: "search", Cost: Cost(r.IntN(4))}}
		if r.IntN(20) == 0 {
			want = append(want, Meter{Name: []string{"two", "unknown"}[r.IntN(2)], Cost: 1})
		}
		got := slices.Clone(want)
		check := KeyCheck{Key: Key{ID: Identity{1, 1}}, Tier: tier, Cost: Cost(min(1, r.IntN(20))), Peek: r.IntN(50) == 0, Meters: &want}
		all, _ := general.CheckAll([]KeyCheck{check}, now)
		d := fast.CheckMeters(check, got, now)
		if !reflect.DeepEqual(d, all[0]) || !reflect.DeepEqual(got, want) || !reflect.DeepEqual(fast.Take(0), general.Take(0)) {
			t.Fatalf("step %d: %+v %+v, on the general path %+v %+v; or the changes differ", i, d, got, all[0], want)
		}
		if d.Allowed {
			allowed++
		}
	}
	if allowed < 1_000 || allowed > 9_000 {
		t.Errorf("%d of 10,000 checks were allowed", allowed)
	}
}

// tableOfOne returns a table with room for one key, and for tiers up to the limit largest.
func tableOfOne(t *testing.T, largest uint32) *Table {
	t.Helper()
	table, err := NewTable(Config{Partitions: 1, MaxKeys: 1, LargestLimit: largest})
	if err != nil {
		t.Fatal(err)
	}
	return table
}
