package limiter

import (
	"testing"
	"time"
)

// fullTable returns a permitted and recorded table of one partition that lets new keys displace others, and a copy of it.
func fullTable(t *testing.T, c Config) (table, replica *Table) {
	t.Helper()
	c.WhenFull = Displace
	table, replica = sharedTable(t, c), sharedTable(t, c)
	table.Permit(0, forEver)
	table.Record(0, true)
	return table, replica
}

// randomKey returns a key whose hash lies anywhere.
func randomKey(n int) Key { return Key{0, Identity{uint64(n), uint64(n) * 0x9e3779b97f4a7c15}} }

// Made-up keys displace each other, but no customer: neither one that has used more than a unit nor one with a lease.
// The copy has the same keys.
func TestDisplace(t *testing.T) {
	const keys, customers, runs, madeUp = 60, 8, 4, 2000
	table, replica := fullTable(t, Config{MaxKeys: keys})
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{100, time.Hour}}, Concurrent: 1})
	if err != nil {
		t.Fatal(err)
	}
	now := Instant(time.Hour)
	for n := range customers {
		table.Check(randomKey(n), tier, 2, now)
	}
	for n := range runs {
		if g, err := table.Acquire(&Acquisition{Key: randomKey(customers + n), Tier: tier, TTL: time.Hour}, now); err != nil || !g.Granted || g.Exactness != Exact {
			t.Fatalf("run %d: %+v, %v", n, g, err)
		}
	}
	for n := customers + runs; n < madeUp; n++ {
		now = now.Add(time.Millisecond)
		want := Exact
		if n >= keys {
			want = Degraded
		}
		if d := table.Check(randomKey(n), tier, 1, now); !d.Allowed || d.Exactness != want || d.Remaining != 99 {
			t.Fatalf("key %d: %+v", n, d)
		}
		if n%7 == 0 {
			if err := replica.Apply(0, table.Take(0).Bytes, 0, now); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := replica.Apply(0, table.Take(0).Bytes, 0, now); err != nil {
		t.Fatal(err)
	}
	if got := table.Displaced(); got != madeUp-keys {
		t.Errorf("%d keys were displaced, want %d", got, madeUp-keys)
	}
	for name, of := range map[string]*Table{"holder": table, "copy": replica} {
		if of.Keys() != keys || of.KeysOf(0) != keys {
			t.Errorf("%s: %d keys are counted, and there are %d, want %d", name, of.Keys(), of.KeysOf(0), keys)
		}
	}
	for n := range madeUp {
		held, ok := table.Inspect(randomKey(n), now)
		copied, copiedToo := replica.Inspect(randomKey(n), now)
		if ok != copiedToo || len(held.History) != len(copied.History) || len(held.Leases) != len(copied.Leases) {
			t.Errorf("key %d: the holder has %+v, the copy %+v", n, held, copied)
		}
		if n < customers && (len(held.History) != 1 || held.History[0].Units != 2) || n >= customers && n < customers+runs && len(held.Leases) != 1 {
			t.Errorf("customer %d lost something: %+v", n, held)
		}
	}
}

// A new key displaces one that has used 1 % of the smallest limit, not of its own: the other may have the smallest.
func TestDisplacedUnits(t *testing.T) {
	small, large := mustTier(t, Window{200, time.Hour}), mustTier(t, Window{100_000, time.Hour})
	for _, test := range []struct {
		name    string
		used    Cost
		of, new *Tier
		want    bool
	}{
		{"1 % of both", 2, small, small, true},
		{"more", 3, small, small, false},
		{"1 % of the new key's only", 200, small, large, false},
		{"1 % of the smaller limit, which is the new key's", 2, large, small, true},
		{"1 % of the larger limit", 1000, large, large, true},
	} {
		table, _ := fullTable(t, Config{MaxKeys: 1})
		table.Check(randomKey(1), test.of, test.used, 0)
		d := table.Check(randomKey(2), test.new, 1, 1)
		if d.Allowed != test.want || d.Exactness != Degraded || (d.Reason == ReasonTableFull) == test.want {
			t.Errorf("%s: %+v", test.name, d)
		}
		if _, stays := table.Inspect(randomKey(1), 1); stays == test.want || table.Keys() != 1 {
			t.Errorf("%s: the first key stays: %v, of %d", test.name, stays, table.Keys())
		}
	}
}

// A run of a new key displaces another key too, and says so.
func TestRunDisplaces(t *testing.T) {
	table, _ := fullTable(t, Config{MaxKeys: 1})
	tier, err := NewTier(TierSpec{Name: "t", Windows: []Window{{9, time.Hour}}, Concurrent: 1})
	if err != nil {
		t.Fatal(err)
	}
	table.Check(randomKey(1), tier, 1, 0)
	cost := Cost(1)
	g, err := table.Acquire(&Acquisition{Key: randomKey(2), Tier: tier, TTL: time.Minute, Cost: &cost}, 0)
	if err != nil || !g.Granted || g.Exactness != Degraded || g.Decision.Exactness != Degraded || g.Decision.Remaining != 8 {
		t.Errorf("%+v, %v", g, err)
	}
	if g, err := table.Acquire(&Acquisition{Key: randomKey(3), Tier: tier, TTL: time.Minute}, 0); err != nil || g.Reason != ReasonTableFull {
		t.Errorf("a key with a lease was displaced: %+v, %v", g, err)
	}
}

// A Capture has the keys that are displaced before it is encoded.
func TestACaptureKeepsDisplacedKeys(t *testing.T) {
	const keys = 300
	table, replica := fullTable(t, Config{MaxKeys: keys})
	tier := mustTier(t, Window{100, time.Hour})
	for n := range keys {
		table.Check(randomKey(n), tier, 1, 0)
	}
	c, _ := table.Capture(0, Scope{})
	if d := table.Check(randomKey(keys), tier, 1, 0); !d.Allowed {
		t.Errorf("after the capture: %+v", d)
	}
	if err := replica.Install(0, c.AppendTo(nil), 0, 0); err != nil || replica.Keys() != keys {
		t.Errorf("the copy has %d keys, want %d: %v", replica.Keys(), keys, err)
	}
	if replica.partitions[0].find(randomKey(keys).ID) != nil {
		t.Error("the copy has a key that came after the capture")
	}
}

// BenchmarkNewKey measures the decision for a key that is new to a table with 100,000 others and more: when there is room for it,
// and when it displaces one of them.
func BenchmarkNewKey(b *testing.B) {
	const others = 100_000
	for name, room := range map[string]int{"room": others, "displace": 0} {
		b.Run(name, func(b *testing.B) {
			table, err := NewTable(Config{Partitions: 1021, MaxKeys: others + room, WhenFull: Displace})
			if err != nil {
				b.Fatal(err)
			}
			hasher, tier, m, n := NewHasher(benchSecrets, 1021), benchTier(b, Window{600, time.Hour}), newKeyMaker(), uint64(0)
			check := func() {
				n++
				if d := table.Check(hasher.Key(bytesAsString(m.key(n))), tier, 1, Instant(n)); !d.Allowed {
					b.Fatalf("key %d: %+v", n, d)
				}
			}
			fill := func() {
				for range others {
					check()
				}
			}
			fill()
			b.ReportAllocs()
			for b.Loop() {
				if room > 0 && table.Keys() == others+room {
					b.StopTimer()
					for p := range PartitionID(1021) {
						table.Clear(p)
					}
					fill()
					b.StartTimer()
				}
				check()
			}
		})
	}
}
