package limiter

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
)

// CheckMeters takes the fast paths if it can, and CheckAll never does. A third table gets the same
// checks without Explain.
func TestFastPathsListTheSameWindows(t *testing.T) {
	rate, day, month := Window{40, time.Hour}, Window{500, CalendarDay}, Window{9_000, CalendarMonth}
	bucket := Kind{Refill: Rate{40, time.Hour}}
	tokens := []MeterSpec{{"tokens", []Window{{900, 2 * time.Hour}}}}
	for name, spec := range map[string]TierSpec{
		"sliding":          {Windows: []Window{rate}},
		"bucket":           {Windows: []Window{rate}, Kind: bucket},
		"with a quota":     {Windows: []Window{rate, day}},
		"quota first":      {Windows: []Window{month, rate}, Zone: time.FixedZone("", -8*3600)},
		"bucket and quota": {Windows: []Window{rate, day}, Kind: bucket},
		"with a meter":     {Windows: []Window{rate}, Meters: tokens},
		"only a meter":     {Meters: tokens},
	} {
		spec.Name = "t"
		tier, err := NewTier(spec)
		if err != nil {
			t.Fatal(name, err)
		}
		fast, general, plain := sharedTable(t, Config{}), sharedTable(t, Config{}), sharedTable(t, Config{})
		r, now := rand.New(rand.NewPCG(1, 4)), Instant(time.Hour)
		for _, table := range []*Table{fast, general, plain} {
			table.SetWallClock(now, time.Date(2027, 1, 30, 0, 0, 0, 0, time.UTC))
			table.Permit(0, forEver)
			table.Record(0, true)
			table.Doubt(0, Degraded, now, false)
			table.NoteFirstStart(0, now)
		}
		for i := range 3_000 {
			now = now.Add(time.Duration(r.Int64N(int64(r.IntN(3))*int64(4*time.Minute) + 1)))
			var want Meters
			if spec.Meters != nil {
				want = Meters{{Name: "tokens", Cost: Cost(r.IntN(30))}}
			}
			got := slices.Clone(want)
			check := KeyCheck{Key: Key{ID: Identity{1, 1}}, Tier: tier, Cost: Cost(r.IntN(4)), Explain: true, Meters: &want}
			check.ID = CheckIDOf(uint64(i-r.IntN(2)), 1)
			all, _ := general.CheckAll([]KeyCheck{check}, now)
			d := fast.CheckMeters(check, got, now)
			if !reflect.DeepEqual(d, all[0]) || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s, step %d: %+v %+v, on the general path %+v %+v", name, i, d, got, all[0], want)
			}
			if check.Explain = false; want == nil {
				plain.CheckIdempotent(check.Key, tier, check.Cost, check.ID, now)
			} else {
				plain.CheckMeters(check, want, now)
			}
			if got, want := fast.Take(0), plain.Take(0); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s, step %d: the changes are %+v, and without Explain %+v", name, i, got, want)
			}
		}
	}
}
