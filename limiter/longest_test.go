package limiter

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// BenchmarkLongestCall measures how long one call may hold up all others of its partition, which wait for its lock: the
// longest of all calls until what has expired of a key is forgotten, as the median of b.N keys. Each has as many leases or
// history entries as a key may have. Run it with -benchtime 5x, as each key takes long to make.
func BenchmarkLongestCall(b *testing.B) {
	const start = Instant(100 * 24 * time.Hour)
	key := Key{ID: Identity{1, 1}}
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{MaxLimit, MaxPer}}, Concurrent: MaxConcurrent})
	if err != nil {
		b.Fatal(err)
	}
	acquire := func(table *Table, run int, now Instant) {
		a := Acquisition{Key: key, Tier: tier, Run: RunHash{uint64(run) * 0x9e3779b97f4a7c15, 0}, RunID: fmt.Sprint(run), TTL: MinTTL}
		if _, err := table.Acquire(&a, now); err != nil {
			b.Fatal(err)
		}
	}
	leases := func(table *Table) {
		for run := range MaxConcurrent {
			acquire(table, run, start)
		}
	}
	hits := func(table *Table) {
		s := &table.partitions[0].state
		h := s.history(s.findOrInsert(key.ID))
		h.rebuild(steadyTimeline(maxEntries, MaxPer, start))
	}
	reserved := LeaseRef{Key: key, Run: RunHash{1, 1}, Nonce: 1, NoSlot: true}
	since := func(table *Table) {
		a := Acquisition{Key: key, Tier: tier, Run: reserved.Run, RunID: "r", TTL: MaxTTL, Nonce: 1, NoSlot: true, Cost: new(Cost(5))}
		if g, err := table.Acquire(&a, start); err != nil || !g.Granted {
			b.Fatal(g, err)
		}
		minute := benchTier(b, Window{10_000, time.Minute})
		for i := range 9_999 {
			table.Check(key, minute, 1, start.Add(time.Duration(5*i)*time.Millisecond))
		}
	}
	expired := start.Add(2 * MaxPer)
	for _, c := range []struct {
		name  string
		fill  func(*Table)
		calls int
		call  func(table *Table, i int)
	}{
		{"leases/acquire", leases, 5000, func(table *Table, i int) { acquire(table, MaxConcurrent+i, start.Add(MinTTL)) }},
		{"leases/sweep", leases, 5000, func(table *Table, _ int) { table.Sweep(expired, maxSweptSlots) }},
		{"leases/prolong", leases, 1, func(table *Table, _ int) { table.Prolong(0, time.Second, start) }},
		{"leases/inspect", leases, 1, func(table *Table, _ int) { table.Inspect(key, start) }},
		{"leases/capture", leases, 1, func(table *Table, _ int) { table.Capture(0, Scope{}) }},
		{"leases/count", leases, 1, func(table *Table, _ int) { table.CountLeases(0, start) }},
		{"hits/expire", hits, 1, func(table *Table, _ int) { table.Check(key, tier, 1, expired) }},
		{"hits/thin", hits, 1, func(table *Table, _ int) { table.Check(key, tier, 1, start.Add(time.Hour)) }},
		{"hits/reset", hits, 1, func(table *Table, _ int) { _, _ = table.Reset(key, start) }},
		{"hits/settle", since, 1, func(table *Table, _ int) {
			_, _, _ = table.SettleMeters(reserved, new(Cost), nil, start.Add(time.Minute))
		}},
		{"hits/inspect", hits, 1, func(table *Table, _ int) { table.Inspect(key, start) }},
		{"hits/capture", hits, 1, func(table *Table, _ int) { table.Capture(0, Scope{}) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			var longest []time.Duration
			for range b.N {
				table, err := NewTable(Config{Partitions: 1, MaxKeys: 10, LargestLimit: MaxLimit})
				if err != nil {
					b.Fatal(err)
				}
				c.fill(table)
				slowest := time.Duration(0)
				for i := range c.calls {
					begin := time.Now()
					c.call(table, i)
					slowest = max(slowest, time.Since(begin))
				}
				longest = append(longest, slowest)
			}
			slices.Sort(longest)
			b.ReportMetric(0, "ns/op") // which would be the time to fill the table
			b.ReportMetric(float64(longest[len(longest)/2].Nanoseconds())/1e3, "µs-longest")
		})
	}
}
