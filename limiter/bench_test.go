package limiter

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

var benchSecrets, _ = NewSecrets([]byte("a secret for benchmarks"))

// A keyMaker writes API keys without allocating.
type keyMaker struct{ buf []byte }

func newKeyMaker() *keyMaker { return &keyMaker{[]byte("sk_live_0123456789abcdef")} }

// key returns the API key with number n. The next call overwrites it.
func (m *keyMaker) key(n uint64) []byte {
	const digits = "0123456789abcdef"
	for i := len(m.buf) - 1; i >= 8; i-- {
		m.buf[i] = digits[n&15]
		n >>= 4
	}
	return m.buf
}

func benchTier(b *testing.B, windows ...Window) *Tier {
	tier, err := NewTier(TierSpec{Name: "bench", Windows: windows, Concurrent: 10})
	if err != nil {
		b.Fatal(err)
	}
	return tier
}

// benchTable returns an empty table with room for so many keys, and its hasher.
func benchTable(b *testing.B, keys int) (*Table, Hasher) {
	table, err := NewTable(Config{Partitions: 1021, MaxKeys: keys + 1})
	if err != nil {
		b.Fatal(err)
	}
	return table, NewHasher(benchSecrets, 1021)
}

// recordAll starts or stops the recording of all partitions.
func recordAll(table *Table, on bool) {
	for p := range PartitionID(1021) {
		table.Record(p, on)
	}
}

// BenchmarkCheck measures a decision, hashing included, for random keys among so many. Each key has four
// hits. Requests come one by one, or in batches of 64 as a node decides them.
func BenchmarkCheck(b *testing.B) {
	for _, keys := range []int{10_000, 100_000, 1_000_000, 5_000_000, 10_000_000} {
		for _, batch := range []int{1, 64} {
			b.Run(fmt.Sprintf("keys=%d/batch=%d", keys, batch), func(b *testing.B) { benchmarkCheck(b, keys, batch) })
		}
	}
}

func benchmarkCheck(b *testing.B, keys, batch int) {
	table, hasher := benchTable(b, keys)
	tier := benchTier(b, Window{600, time.Minute})
	m := newKeyMaker()
	now := Instant(0)
	gap := Instant(time.Minute) / Instant(4*keys) // four hits a key in each minute
	for range 4 {
		for k := range keys {
			now += gap
			table.Check(hasher.Key(string(m.key(uint64(k)))), tier, 1, now)
		}
	}
	r := rand.New(rand.NewPCG(1, 2))
	asked := make([]Key, batch)
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N / batch {
		for i := range asked {
			asked[i] = hasher.Key(bytesAsString(m.key(r.Uint64N(uint64(keys)))))
			if batch > 1 {
				table.Expect(asked[i])
			}
		}
		for _, k := range asked {
			now += gap
			table.Check(k, tier, 1, now)
		}
	}
}

// BenchmarkCheckInDoubt measures a decision for random keys of partitions that may lack history from before an instant:
// none, an instant longer ago than the window, and one within the window.
func BenchmarkCheckInDoubt(b *testing.B) {
	const keys = 100_000
	for _, doubt := range []string{"none", "over", "lasting"} {
		b.Run(doubt, func(b *testing.B) {
			table, hasher := benchTable(b, keys)
			tier := benchTier(b, Window{600, time.Minute})
			for p := range PartitionID(1021) {
				switch doubt {
				case "over":
					table.Doubt(p, Degraded, 0, false)
				case "lasting":
					table.Doubt(p, Degraded, Instant(time.Hour), false)
				}
			}
			m := newKeyMaker()
			r := rand.New(rand.NewPCG(1, 2))
			now, gap := Instant(time.Hour), Instant(time.Minute)/(4*keys)
			b.ReportAllocs()
			for b.Loop() {
				now += gap
				table.Check(hasher.Key(bytesAsString(m.key(r.Uint64N(keys)))), tier, 1, now)
			}
		})
	}
}

// BenchmarkSliding measures a decision, in batches of 64, for random keys whose windows slide: about as many
// hits expire as come.
func BenchmarkSliding(b *testing.B) {
	const keys, batch = 100_000, 64
	for _, hits := range []int{10, 40, 200} {
		b.Run(fmt.Sprintf("hits=%d", hits), func(b *testing.B) {
			table, hasher := benchTable(b, keys)
			tier := benchTier(b, Window{1000, time.Minute})
			m := newKeyMaker()
			r := rand.New(rand.NewPCG(1, 2))
			now, gap := Instant(0), Instant(time.Minute)/Instant(hits*keys)
			var asked [batch]Key
			check := func(times int) {
				for range times / batch {
					for i := range asked {
						asked[i] = hasher.Key(bytesAsString(m.key(r.Uint64N(keys))))
						table.Expect(asked[i])
					}
					for _, k := range asked {
						now += gap
						table.Check(k, tier, 1, now)
					}
				}
			}
			check(hits * keys * 3 / 2)
			b.ReportAllocs()
			b.ResetTimer()
			check(b.N)
		})
	}
}

// BenchmarkApply measures how long a copy takes to apply a hit, for 100,000 keys with so many hits a minute
// each.
func BenchmarkApply(b *testing.B) {
	const keys, share = 100_000, 5
	for _, hits := range []int{10, 200} {
		b.Run(fmt.Sprintf("hits=%d", hits), func(b *testing.B) {
			table, hasher := benchTable(b, keys)
			copied, _ := benchTable(b, keys)
			recordAll(table, true)
			tier := benchTier(b, Window{1000, time.Minute})
			m := newKeyMaker()
			r := rand.New(rand.NewPCG(1, 2))
			now, gap := Instant(0), Instant(time.Minute)/Instant(hits*keys)
			var buf []byte
			taken := func() (all []Changes) {
				for range share * 1021 {
					now += gap
					table.Check(hasher.Key(bytesAsString(m.key(r.Uint64N(keys)))), tier, 1, now)
				}
				for p := range PartitionID(1021) {
					var c Changes
					c, buf = table.TakeInto(buf, p)
					all = append(all, c)
				}
				return all
			}
			apply := func(all []Changes) {
				for p := range all {
					copied.ExpectChanges(PartitionID(p), all[p].Bytes)
				}
				for p := range all {
					if len(all[p].Bytes) == 0 {
						continue
					}
					if err := copied.Apply(PartitionID(p), all[p].Bytes, 0, now); err != nil {
						b.Fatal(err)
					}
				}
			}
			for range hits * keys * 3 / 2 / (share * 1021) {
				apply(taken())
				buf = buf[:0]
			}
			buf = nil
			var rounds [][]Changes
			for range b.N / (share * 1021) {
				rounds = append(rounds, taken())
			}
			b.ReportAllocs()
			b.ResetTimer()
			for _, all := range rounds {
				apply(all)
			}
		})
	}
}

// BenchmarkRecorded measures a decision with and without recording. Changes are taken every 10 ms, at 100,000
// decisions a second.
func BenchmarkRecorded(b *testing.B) {
	const keys = 100_000
	for _, on := range []bool{false, true} {
		b.Run(fmt.Sprintf("recorded=%v", on), func(b *testing.B) {
			table, hasher := benchTable(b, keys)
			recordAll(table, on)
			tier := benchTier(b, Window{600, time.Second})
			m := newKeyMaker()
			r := rand.New(rand.NewPCG(1, 2))
			now := Instant(0)
			dirty := make([]PartitionID, 0, 1021)
			taken := 0
			b.ReportAllocs()
			b.ResetTimer()
			for i := range b.N {
				now += Instant(10 * time.Microsecond)
				table.Check(hasher.Key(bytesAsString(m.key(r.Uint64N(keys)))), tier, 1, now)
				if i%1000 == 999 {
					for _, p := range table.Dirty(dirty) {
						taken += len(table.Take(p).Bytes)
					}
				}
			}
			b.ReportMetric(float64(taken)/float64(b.N), "B-taken/op")
		})
	}
}

// BenchmarkLargeLimit measures decisions for one key with a limit of 100,000 and a full window.
func BenchmarkLargeLimit(b *testing.B) {
	for _, cost := range []Cost{1, 10_000} {
		b.Run(fmt.Sprintf("full/cost=%d", cost), func(b *testing.B) {
			table, hasher := benchTable(b, 1)
			tier := benchTier(b, Window{100_000, time.Minute})
			key := hasher.Key("sk_live_0123456789abcdef")
			now := Instant(0)
			for range 100_000 {
				now += Instant(600 * time.Microsecond)
				table.Check(key, tier, 1, now)
			}
			b.ReportAllocs()
			b.ResetTimer()
			allowed := 0
			for range b.N {
				now += Instant(300 * time.Microsecond)
				if table.Check(key, tier, cost, now).Allowed {
					allowed++
				}
			}
			b.ReportMetric(float64(allowed)/float64(b.N), "allowed/op")
		})
	}
}

// BenchmarkFourWindows measures decisions with a tier of four windows.
func BenchmarkFourWindows(b *testing.B) {
	table, hasher := benchTable(b, 1)
	tier := benchTier(b, Window{20, time.Second}, Window{600, time.Minute}, Window{9_000, time.Hour}, Window{90_000, 24 * time.Hour})
	key := hasher.Key("sk_live_0123456789abcdef")
	now := Instant(0)
	b.ReportAllocs()
	for range b.N {
		now += Instant(80 * time.Millisecond)
		table.Check(key, tier, 1, now)
	}
}

// BenchmarkLease measures one run from Acquire to Release, including its lease id.
func BenchmarkLease(b *testing.B) {
	table, hasher := benchTable(b, 100_000)
	sealer := NewSealer(benchSecrets, 1021)
	tier := benchTier(b, Window{600, time.Minute})
	m := newKeyMaker()
	now := Instant(0)
	b.ReportAllocs()
	for i := range b.N {
		now += 1000
		a := Acquisition{
			Key: hasher.Key(bytesAsString(m.key(uint64(i % 100_000)))), Tier: tier,
			Run: hasher.Run("run_0123456789"), RunID: "run_0123456789", TTL: 30 * time.Second, Nonce: uint64(i),
		}
		g, err := table.Acquire(&a, now)
		if err != nil || !g.Granted {
			b.Fatal(g, err)
		}
		id := sealer.Seal(LeaseRef{Key: a.Key, Tier: sealer.Tier(tier.Name()), Run: a.Run, Nonce: g.Nonce})
		ref, ok := sealer.Open(id)
		if !ok || !released(table, ref, now) {
			b.Fatal("not released")
		}
	}
}

// BenchmarkQuota measures decisions for a key with a limit of 10,000 a day, of which most are used, and with four such
// windows.
func BenchmarkQuota(b *testing.B) {
	day := Window{10_000, 24 * time.Hour}
	for name, windows := range map[string][]Window{
		"day":    {day},
		"minute": {{600, time.Minute}, day},
		"four":   {{2_000, 10 * time.Minute}, {6_000, time.Hour}, day, {200_000, 30 * 24 * time.Hour}},
	} {
		b.Run(name, func(b *testing.B) {
			table, hasher := benchTable(b, 1)
			tier, key, now := benchTier(b, windows...), hasher.Key("sk_live_0123456789abcdef"), Instant(0)
			for range 300_000 {
				now += Instant(9 * time.Second)
				table.Check(key, tier, 1, now)
			}
			b.ReportAllocs()
			for b.Loop() {
				now += Instant(9 * time.Second)
				table.Check(key, tier, 1, now)
			}
			b.ReportMetric(float64(table.partitions[key.Partition].chunks.used*64), "B-history")
		})
	}
}

// BenchmarkSettle measures a run that takes 20 units and is released, without and with its real cost. Each of 1,000 keys
// has four runs at a time and ends five a second, so that its history has 300 entries.
func BenchmarkSettle(b *testing.B) {
	const keys, open = 1000, 4000
	for _, c := range []struct {
		name string
		cost func(i int) *Cost
	}{
		{"released", func(int) *Cost { return nil }},
		{"equal", func(int) *Cost { return new(Cost(20)) }},
		{"less", func(i int) *Cost { return new(Cost(5 + i%10)) }},
		{"nothing", func(int) *Cost { return new(Cost) }},
		{"more", func(i int) *Cost { return new(Cost(21 + i%5)) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			table, hasher := benchTable(b, keys)
			tier := benchTier(b, Window{10_000, time.Minute})
			all := make([]Key, keys)
			for i := range all {
				all[i] = hasher.Key(fmt.Sprint("key", i))
			}
			runs, now, i, units := make([]LeaseRef, open), Instant(0), 0, Cost(20)
			step := func() {
				now += Instant(200 * time.Microsecond)
				i++
				a := Acquisition{Key: all[i%keys], Tier: tier, Run: RunHash{uint64(i), 1}, RunID: "run_0123456789", TTL: 2 * time.Second, Nonce: uint64(i), Cost: &units}
				g, err := table.Acquire(&a, now)
				if err != nil || !g.Granted {
					b.Fatal(g, err)
				}
				ended := &runs[i%open]
				if i > open {
					if released, _, err := table.SettleMeters(*ended, c.cost(i), nil, now); !released || err != nil {
						b.Fatal(released, err)
					}
				}
				*ended = LeaseRef{Key: a.Key, Run: a.Run, Nonce: g.Nonce}
			}
			for range 350 * keys {
				step()
			}
			b.ReportAllocs()
			for b.Loop() {
				step()
			}
		})
	}
}
