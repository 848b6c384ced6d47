package limiter

import (
	"math/rand/v2"
	"testing"
	"time"
)

// BenchmarkAllowance compares two ways to add a quota to a window of a minute: a meter of 30 days, and a
// calendar month. It measures checks, and reservations with their settlement, for 100,000 keys.
func BenchmarkAllowance(b *testing.B) {
	minute := Window{600, time.Minute}
	for _, call := range []string{"check", "settle"} {
		for _, spec := range []TierSpec{
			{Name: "meter", Windows: []Window{minute}, Meters: []MeterSpec{{"quota", []Window{{100_000, MaxPer}}}}},
			{Name: "calendar", Windows: []Window{minute, {100_000, CalendarMonth}}},
		} {
			b.Run(call+"/"+spec.Name, func(b *testing.B) { benchmarkAllowance(b, spec, call == "settle") })
		}
	}
}

func benchmarkAllowance(b *testing.B, spec TierSpec, settles bool) {
	const keys = 100_000
	tier, err := NewTier(spec)
	if err != nil {
		b.Fatal(err)
	}
	table, hasher := benchTable(b, 2*keys)
	table.SetWallClock(0, time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC))
	maker, r := newKeyMaker(), rand.New(rand.NewPCG(1, 2))
	meters := make(Meters, len(spec.Meters))
	now, gap := Instant(0), Instant(time.Minute)/(4*keys)
	b.ReportAllocs()
	for b.Loop() {
		now += gap
		key := hasher.Key(bytesAsString(maker.key(r.Uint64N(keys))))
		for i := range meters {
			meters[i] = Meter{Name: "quota", Cost: 2}
		}
		switch {
		case settles:
			a := Acquisition{Key: key, Tier: tier, Run: RunHash{uint64(now), 0}, TTL: MinTTL, Cost: new(Cost(2)), NoSlot: true, Meters: &meters}
			g, _ := table.Acquire(&a, now)
			for i := range meters {
				meters[i].Cost = 1
			}
			_, _, _ = table.SettleMeters(LeaseRef{Key: key, Run: a.Run, Nonce: g.Nonce, NoSlot: true}, new(Cost(1)), meters, now)
			table.Sweep(now, 8)
		case len(meters) > 0:
			table.CheckMeters(KeyCheck{Key: key, Tier: tier, Cost: 2}, meters, now)
		default:
			table.Check(key, tier, 2, now)
		}
	}
	_, used := table.Memory()
	b.ReportMetric(float64(used)/keys, "B/key")
}
