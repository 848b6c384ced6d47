package limiter

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testrand"
)

// checkLeaseMemory compares the table's count with the sum over all keys.
func checkLeaseMemory(t failer, table *Table) {
	t.Helper()
	var want int64
	for i := range table.partitions {
		for _, set := range table.partitions[i].sets.sets {
			if set != nil {
				want += set.bytes()
			}
		}
	}
	if got := table.LeaseMemory(); got != want {
		t.Fatalf("the table counts %d bytes of leases, its keys have %d", got, want)
	}
}

func TestLeaseMemoryFollowsEveryChange(t *testing.T) {
	r, tier := testrand.New(t), meteredTier(t, false)
	holder, replica := sharedTable(t, Config{}), sharedTable(t, Config{})
	holder.Permit(0, forEver)
	holder.Record(0, true)
	now := sampledAt
	holder.Doubt(0, Recovering, now, false)
	for range 3000 {
		now = now.Add(time.Duration(r.IntN(30)) * time.Millisecond)
		ref := LeaseRef{Key: Key{0, Identity{r.Uint64N(3), 1}}, Run: RunHash{r.Uint64N(40), 0}, Nonce: r.Uint64N(3), NoSlot: r.IntN(2) == 0}
		var err error
		switch r.IntN(12) {
		case 0:
			holder.Sweep(now, 100)
			replica.Sweep(now, 100)
		case 1:
			snapshot, _ := replica.Snapshot(nil, 0, 0)
			err = holder.MergePieces(0, []Piece{{Bytes: snapshot}}, 0, now, replica)
		case 2:
			snapshot, _ := holder.Snapshot(nil, 0, 0)
			err = replica.Install(0, snapshot, 0, now)
		case 3:
			_, _ = holder.Renew(ref, 2*MinTTL, tier, now)
		case 4, 5, 6:
			_, _, err = holder.SettleMeters(ref, new(Cost), tokens(1), now)
		default:
			_, _ = holder.Acquire(&Acquisition{
				Key: ref.Key, Tier: tier, Run: ref.Run, RunID: "run", TTL: 5 * MinTTL, Nonce: ref.Nonce, NoSlot: ref.NoSlot,
				Cost: new(Cost), Meters: new(tokens(Cost(r.IntN(2)))), Pending: r.IntN(4) == 0,
			}, now)
		}
		if changes := holder.Take(0); err == nil && changes.Last > 0 {
			err = replica.Apply(0, changes.Bytes, 0, now)
		}
		if err != nil {
			t.Fatal(err)
		}
		checkLeaseMemory(t, holder)
		checkLeaseMemory(t, replica)
	}
	holder.Sweep(now.Add(3*MaxTTL), 1000)
	holder.Sweep(now.Add(3*MaxTTL), 1000)
	if replica.Clear(0); holder.LeaseMemory() != 0 || replica.LeaseMemory() != 0 {
		t.Errorf("%d bytes are left after all has expired, and %d in an empty table", holder.LeaseMemory(), replica.LeaseMemory())
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestLeaseMemoryIsCloseToTheHeap(t *testing.T) {
	shorttest.Skip(t)
	if !ownMemory {
		t.Skip("the keys are in the heap too")
	}
	const runs = 20_000
	for _, tt := range []struct {
		name             string
		keys             int
		release, metered bool
		atMost           int64 // bytes for each run
	}{
		{"one lease for each key", runs, false, false, 520},
		{"many leases for each key", 20, false, false, 340},
		{"leases with a meter", 20, false, true, 760},
		{"one finished run for each key", runs, true, false, 180},
		{"many finished runs for each key", runs / 20, true, false, 60},
	} {
		tier := goldenTier(t, TierSpec{
			Name: "tier", Windows: []Window{{runs, time.Minute}}, Concurrent: runs,
			Meters: []MeterSpec{{Name: "tokens", Windows: []Window{{runs, time.Minute}}}},
		})
		table, _ := newUsageTable(t)
		before := liveHeap()
		for i := range runs {
			a := Acquisition{
				Key: usageKey(i % tt.keys), Tier: tier, Run: RunHash{uint64(i), 0}, RunID: fmt.Sprintf("%036d", i), RequestID: fmt.Sprintf("%032d", i), TTL: MaxTTL,
			}
			if tt.metered {
				a.Meters = new(tokens(1))
			}
			if g, err := table.Acquire(&a, sampledAt+Instant(i)); !g.Granted || tt.release && !released(table, LeaseRef{Key: a.Key, Run: a.Run}, sampledAt) {
				t.Fatal(g, err)
			}
		}
		heap, counted := (liveHeap()-before)/runs, table.LeaseMemory()/runs
		t.Logf("%s: %d bytes for each run, counted as %d", tt.name, heap, counted)
		if heap > tt.atMost || counted < heap*9/10 || counted > heap*13/10 {
			t.Errorf("%s: %d bytes for each run, counted as %d; want at most %d", tt.name, heap, counted, tt.atMost)
		}
	}
}

func TestAtTheLimitOfLeaseMemoryOnlyNewRunsAreDenied(t *testing.T) {
	for _, whenFull := range []WhenFull{Closed, Open, Displace} {
		b := newLeaseTest(t, TierSpec{Concurrent: 1000})
		b.table, _ = NewTable(Config{Partitions: 7, MaxKeys: 1000, WhenFull: whenFull, MaxLeaseMemory: 10_000})
		var refs []LeaseRef
		for b.table.LeaseMemory() < 10_000 {
			refs = append(refs, b.granted(fmt.Sprint("k", len(refs)), "run", time.Minute))
		}
		if _, ever := b.table.LastLeaseMemoryFull(); ever {
			t.Error("the limit is reported before it has denied a run")
		}
		for key, inUse := range map[string]uint32{"k0": 1, "new key": 0} {
			a := b.acquisition(key, "new run", time.Minute)
			a.Cost = new(Cost(1))
			if g, _ := b.acquire(a); g.Granted || g.Reason != ReasonTableFull || g.InUse != inUse || b.table.Check(a.Key, b.tier, 1, b.now).Remaining != 99 {
				t.Errorf("a run of %s: %+v", key, g)
			}
		}
		_, keysWereFull := b.table.LastShortage(NoRoomForCustomers)
		if at, _ := b.table.LastLeaseMemoryFull(); at != b.now || keysWereFull {
			t.Errorf("the limit was reached at %v, and that of keys: %t", at, keysWereFull)
		}

		b.granted("k0", "run", time.Minute) // joins its lease
		if _, err := b.table.Renew(refs[0], time.Minute, nil, b.now); err != nil {
			t.Errorf("a renewal: %v", err)
		}
		lost := LeaseRef{Key: b.hasher.Key("lost"), Nonce: 5}
		b.table.Doubt(lost.Key.Partition, Recovering, b.now, false)
		if _, err := b.table.Renew(lost, time.Minute, b.tier, b.now); err != nil {
			t.Errorf("restoring a lost lease: %v", err)
		}
		for _, ref := range refs {
			if !b.release(ref, b.now) {
				t.Error("a release has failed")
			}
		}
		b.granted("k", "new run", time.Minute)
	}
}

func TestOneKeyLeavesLeaseMemoryForOthers(t *testing.T) {
	const limit = 1 << 20
	for name, change := range map[string]func(*Acquisition){
		"runs":         func(*Acquisition) {},
		"reservations": func(a *Acquisition) { a.NoSlot, a.Cost = true, new(Cost(1)) },
		"meters":       func(a *Acquisition) { a.NoSlot, a.Meters = true, new(tokens(1)) },
	} {
		t.Run(name, func(t *testing.T) {
			plenty := []Window{{1_000_000, time.Minute}}
			b := newLeaseTest(t, TierSpec{Windows: plenty, Concurrent: MaxConcurrent, Meters: []MeterSpec{{Name: "tokens", Windows: plenty}}})
			b.table.SetMaxLeaseMemory(limit)
			for run := 0; ; run++ {
				a := b.acquisition("greedy", fmt.Sprint(run), time.Minute)
				change(a)
				if g, _ := b.acquire(a); g.Reason == ReasonTableFull {
					break
				} else if !g.Granted {
					t.Fatalf("run %d: %+v", run, g)
				}
			}
			if used := b.table.LeaseMemory(); used < limit*3/4 || used > limit*4/5 {
				t.Errorf("the key was stopped at %d of %d bytes", used, limit)
			}
			for run := range 300 {
				b.granted(fmt.Sprint("customer", run/10), fmt.Sprint(run), time.Minute)
			}
		})
	}
}

func TestOtherNodesStatesIgnoreTheLimitOfLeaseMemory(t *testing.T) {
	snapshot, changes := sampleState()
	for name, load := range map[string]func(*Table) error{
		"a snapshot": func(to *Table) error { return install(to, snapshot, 0) },
		"changes":    func(to *Table) error { return apply(to, changes, 0) },
		"a merge":    func(to *Table) error { return merge(to, snapshot, 0) },
	} {
		limited, unlimited := sharedTable(t, Config{MaxLeaseMemory: 1}), sharedTable(t, Config{})
		if load(limited) != nil || load(unlimited) != nil || limited.LeaseMemory() != unlimited.LeaseMemory() || limited.LeaseMemory() < 1000 {
			t.Errorf("%s: %d bytes of leases, want %d", name, limited.LeaseMemory(), unlimited.LeaseMemory())
		}
	}
}

func TestAStateCountsAsLeaseMemoryOnceItIsInstalled(t *testing.T) {
	snapshot, _ := sampleState()
	table := sharedTable(t, Config{})
	d, err := table.Decode(snapshot, nil, 0, sampledAt)
	if err != nil || table.LeaseMemory() != 0 {
		t.Fatalf("%d bytes after decoding, %v", table.LeaseMemory(), err)
	}
	table.Replace(0, d, sampledAt)
	if checkLeaseMemory(t, table); table.LeaseMemory() == 0 {
		t.Error("the installed state doesn't count")
	}
}

// A copy keeps expired data in case the next holder prolongs it, but not what had expired while its holder still decided.
func TestACopyOfABusyPartitionNeedsNoMoreMemoryThanItsHolder(t *testing.T) {
	holder, replica := sharedTable(t, Config{}), sharedTable(t, Config{})
	tier := goldenTier(t, TierSpec{Name: "tier", Windows: []Window{{10, 10 * time.Second}}, Concurrent: 1})
	now := sampledAt
	holder.Permit(0, forEver)
	holder.SetEpoch(0, 7)
	holder.Record(0, true)
	holder.Doubt(0, Recovering, now, false)
	var ref LeaseRef
	for i := range uint64(1000) {
		now = now.Add(100 * time.Millisecond)
		a := Acquisition{Key: Key{0, Identity{i, i * 0x9e3779b97f4a7c15}}, Tier: tier, TTL: 10 * time.Second, Nonce: i, Cost: new(Cost(1))}
		g, _ := holder.Acquire(&a, now)
		if ref = (LeaseRef{Key: a.Key, Nonce: g.Nonce}); i%2 == 0 {
			released(holder, ref, now)
		}
		if err := replica.Apply(0, holder.Take(0).Bytes, 0, now); err != nil {
			t.Fatal(err)
		}
		holder.Sweep(now, 1000)
		replica.Sweep(now, 1000)
	}
	if replica.LeaseMemory() > holder.LeaseMemory()*12/10 || replica.Keys() > holder.Keys()*12/10 {
		t.Errorf("the copy has %d keys and %d bytes of leases, the holder %d and %d", replica.Keys(), replica.LeaseMemory(), holder.Keys(), holder.LeaseMemory())
	}

	const outage = 5 * time.Minute
	now = now.Add(outage)
	replica.Sweep(now, 1000)
	replica.Prolong(0, outage, now)
	replica.Permit(0, forEver)
	if _, err := replica.Renew(ref, MinTTL, nil, now); err != nil || replica.CountLeases(0, now) != 50 {
		t.Errorf("%d of 50 leases have survived the outage: %v", replica.CountLeases(0, now), err)
	}
}

func TestACopyForgetsWhatHadExpiredWhileItsIdleHolderWasAlive(t *testing.T) {
	holder, replica := sharedTable(t, Config{}), sharedTable(t, Config{})
	tier := goldenTier(t, TierSpec{Name: "tier", Windows: []Window{{10, time.Second}}, Concurrent: 1})
	holder.Permit(0, forEver)
	holder.Record(0, true)
	for i, ttl := range []time.Duration{10 * time.Second, 30 * time.Second} {
		_, _ = holder.Acquire(&Acquisition{Key: Key{0, Identity{uint64(i), 1}}, Tier: tier, TTL: ttl}, sampledAt)
	}
	if err := replica.Apply(0, holder.Take(0).Bytes, 0, sampledAt); err != nil {
		t.Fatal(err)
	}
	const alive, outage = 20 * time.Second, time.Minute
	both, now := replica.LeaseMemory(), sampledAt.Add(alive+outage)
	replica.NoteHolderDecided(0, sampledAt.Add(alive))
	replica.Sweep(now, 1000)
	replica.Prolong(0, outage, now)
	if replica.LeaseMemory() != both/2 || replica.CountLeases(0, now) != 1 {
		t.Errorf("%d of %d bytes and %d leases are left, want half", replica.LeaseMemory(), both, replica.CountLeases(0, now))
	}
}
