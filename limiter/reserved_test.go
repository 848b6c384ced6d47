package limiter

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestReservedWithManyReservations(t *testing.T) {
	tier := goldenTier(t, TierSpec{Name: "std", Windows: []Window{{1, time.Minute}}, Meters: []MeterSpec{
		{"tokens", []Window{{100_000, time.Hour}, {5000, time.Minute}}},
	}})
	table, now := meteredTable(t, Config{MaxKeys: 10}), Instant(time.Hour)
	reserve := func(n int, ttl time.Duration) {
		for range n {
			now++
			a := &Acquisition{Key: meteredKey, Tier: tier, Run: RunHash{uint64(now), 0}, RunID: "r", TTL: ttl, NoSlot: true, Meters: new(tokens(1))}
			if g, err := table.Acquire(a, now); err != nil || !g.Granted {
				t.Fatalf("%+v, %v", g, err)
			}
		}
	}
	want := func(reserved uint32, when string) {
		meters := tokens(5000)
		if table.CheckMeters(KeyCheck{Key: meteredKey, Tier: tier}, meters, now); meters[0].Allowed || meters[0].Reserved != reserved {
			t.Errorf("%s: %+v, want a denial with %d reserved", when, meters[0], reserved)
		}
	}
	reserve(2000, MaxTTL)
	now = now.Add(2 * time.Minute)
	reserve(1500, MaxTTL)
	reserve(500, MinTTL)
	want(2000, "after the first have left the minute")
	now = now.Add(MinTTL)
	want(1500, "after 500 leases have expired at once")
	if _, err := table.Reset(meteredKey.Meter("tokens"), now); err != nil {
		t.Fatal(err)
	}
	now++
	table.CheckMeters(KeyCheck{Key: meteredKey, Tier: tier}, tokens(4000), now)
	want(0, "after a reset")
}

func (t *unitTree) depth() int {
	if t == nil {
		return 0
	}
	return 1 + max(t.before.depth(), t.after.depth())
}

func TestUnitTreeEqualsAList(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var tree *unitTree
	var list [2000]int64
	for i := range list { // in order, as reservations mostly come
		list[i], tree = 1, tree.add(millis(int64(i)), 1)
	}
	if depth := tree.depth(); depth > 40 {
		t.Errorf("%d instants have a depth of %d", len(list), depth)
	}
	for range 3000 {
		i := r.IntN(len(list))
		change := []int64{-list[i], r.Int64N(9)}[r.IntN(2)]
		list[i], tree = list[i]+change, tree.add(millis(int64(i)), change)
		after, want := r.IntN(len(list)), int64(0)
		for _, units := range list[after+1:] {
			want += units
		}
		if got := tree.unitsAfter(millis(int64(after))); got != uint64(want) {
			t.Fatalf("%d units after %d ms, want %d", got, after, want)
		}
	}
	for i, units := range list {
		tree = tree.add(millis(int64(i)), -units)
	}
	if tree != nil {
		t.Error("an empty tree keeps nodes")
	}
}

func TestInspectLeavesOutReservedUnitsThatHaveExpired(t *testing.T) {
	tier := goldenTier(t, TierSpec{Name: "std", Windows: []Window{{1, time.Minute}}, Meters: []MeterSpec{{"tokens", []Window{{5000, time.Minute}}}}})
	table, now := meteredTable(t, Config{MaxKeys: 10}), Instant(time.Hour)
	a := &Acquisition{Key: meteredKey, Tier: tier, RunID: "r", TTL: MaxTTL, NoSlot: true, Meters: new(tokens(900))}
	if g, err := table.Acquire(a, now); err != nil || !g.Granted {
		t.Fatalf("%+v, %v", g, err)
	}
	for after, want := range map[time.Duration]uint64{59 * time.Second: 900, 61 * time.Second: 0} {
		if state, _ := table.Inspect(meteredKey.Meter("tokens"), now.Add(after)); state.Reserved != want {
			t.Errorf("after %v, %d units are reserved, want %d", after, state.Reserved, want)
		}
	}
}
