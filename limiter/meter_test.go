package limiter

import (
	"strings"
	"testing"
	"time"
)

// meteredTier allows 60 requests, one run, 1,000 tokens and 2 searches a minute.
func meteredTier(t testing.TB, shadow bool) *Tier {
	tier, err := NewTier(TierSpec{Name: "std", Variant: "own", Windows: []Window{{60, time.Minute}}, Concurrent: 1, Shadow: shadow, Meters: []MeterSpec{
		{"tokens", []Window{{1000, time.Minute}}}, {"search", []Window{{2, time.Minute}}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return tier
}

func meteredTable(t testing.TB, c Config) *Table {
	c.Partitions = 1
	table, err := NewTable(c)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// left returns what the windows, the tokens and the searches of a key have left.
func left(table *Table, k Key, tier *Tier) [3]uint32 {
	meters := Meters{{Name: "tokens"}, {Name: "search"}}
	d := table.CheckMeters(KeyCheck{Key: k, Tier: tier}, meters, 1)
	return [3]uint32{d.Remaining, meters[0].Remaining, meters[1].Remaining}
}

func TestEachUsedMeterCountsAsAKey(t *testing.T) {
	tier := meteredTier(t, false)
	for _, acquire := range []bool{false, true} {
		table, meters := meteredTable(t, Config{MaxKeys: 2}), Meters{{Name: "tokens", Cost: 5}, {Name: "search", Cost: 1}}
		ask := func() Reason {
			if !acquire {
				return table.CheckMeters(KeyCheck{Key: meteredKey, Tier: tier, Cost: 1}, meters, 1).Reason
			}
			g, _ := table.Acquire(&Acquisition{Key: meteredKey, Tier: tier, RunID: "r", TTL: MinTTL, Cost: new(Cost(1)), Meters: &meters}, 1)
			return g.Reason
		}
		if why := ask(); why != ReasonTableFull || table.Keys() != 0 || left(table, meteredKey, tier) != [3]uint32{60, 1000, 2} {
			t.Errorf("three records in a table for two: %v, %d keys, %v left", why, table.Keys(), left(table, meteredKey, tier))
		}
		meters[1].Cost = 0
		if why := ask(); why != ReasonNone || table.Keys() != 2 || left(table, meteredKey, tier) != [3]uint32{59, 995, 2} {
			t.Errorf("two records: %v, %d keys, %v left", why, table.Keys(), left(table, meteredKey, tier))
		}
	}
}

func TestAMeterOfOneKeyDeniesAllKeys(t *testing.T) {
	table, tier, other := meteredTable(t, Config{MaxKeys: 10}), meteredTier(t, false), Key{ID: Identity{2, 2}}
	first, second := Meters{{Name: "tokens", Cost: 600}}, Meters{{Name: "tokens", Cost: 1001}}
	checks := []KeyCheck{{Key: meteredKey, Tier: tier, Cost: 1, Meters: &first}, {Key: other, Tier: tier, Cost: 1, Meters: &second}}
	if d, allowed := table.CheckAll(checks, 1); allowed || !d[0].Allowed || second.Denier(&d[1].Decision) == nil || table.Keys() != 0 {
		t.Fatalf("%+v, %v, %d keys", d, allowed, table.Keys())
	}
	second[0].Cost = 7
	if _, allowed := table.CheckAll(checks, 1); !allowed || left(table, meteredKey, tier)[1] != 400 || left(table, other, tier)[1] != 993 {
		t.Errorf("allowed is %v, left are %v and %v", allowed, left(table, meteredKey, tier), left(table, other, tier))
	}
}

func TestARunWithoutASlotTakesNoMeter(t *testing.T) {
	table, tier := meteredTable(t, Config{MaxKeys: 10}), meteredTier(t, false)
	for i, want := range []Reason{ReasonNone, ReasonConcurrencyLimited} {
		a := &Acquisition{Key: meteredKey, Tier: tier, Run: RunHash{1, uint64(i)}, RunID: "r", TTL: MinTTL, Meters: &Meters{{Name: "tokens", Cost: 100}}}
		if g, err := table.Acquire(a, 1); err != nil || g.Reason != want || a.Meters.Denier(&g.Decision) != nil {
			t.Fatalf("run %d: %+v, %v", i, g, err)
		}
	}
	if got := left(table, meteredKey, tier); got != [3]uint32{60, 900, 2} {
		t.Errorf("left are %v", got)
	}
	if all, _ := table.Leases(0, nil, 10, 1); len(all) != 1 || all[0].Tier != "std" {
		t.Errorf("operators see %+v, want the run alone, with the name of its tier", all)
	}
}

func TestAShadowTierCountsNoPartOfWhatItWouldDeny(t *testing.T) {
	table, tier := meteredTable(t, Config{MaxKeys: 10}), meteredTier(t, true)
	meters := Meters{{Name: "tokens", Cost: 5}, {Name: "search", Cost: 3}}
	if d, allowed := table.CheckAll([]KeyCheck{{Key: meteredKey, Tier: tier, Cost: 1, Meters: &meters}}, 1); !allowed || d[0].Reason != ReasonCostExceedsLimit {
		t.Errorf("a check: %+v, %v", d, allowed)
	}
	g, err := table.Acquire(&Acquisition{Key: meteredKey, Tier: tier, RunID: "r", TTL: MinTTL, Cost: new(Cost(1)), Meters: &meters}, 1)
	if err != nil || !g.Granted || !g.Decision.Allowed || g.Reason != ReasonCostExceedsLimit {
		t.Errorf("a run: %+v, %v", g, err)
	}
	if got := left(table, meteredKey, tier); got != [3]uint32{60, 1000, 2} {
		t.Errorf("left are %v", got)
	}
}

func TestWrongMetersOfATier(t *testing.T) {
	windows := []Window{{1, time.Second}}
	for want, meters := range map[string][]MeterSpec{
		"meters[1]: name":            {{"a", windows}, {"a", windows}},
		"meters[0]: name":            {{"", windows}},
		"meters[0]: windows: there":  {{"a", nil}},
		"meters: there are 65, must": make([]MeterSpec, 65),
	} {
		if _, err := NewTier(TierSpec{Name: "t", Windows: windows, Meters: meters}); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// What is stored of a meter is found again by later versions.
func TestTheIdentityOfAMeterStays(t *testing.T) {
	if got := (Key{Partition: 7}).Meter("tokens"); got.Partition != 7 || got.ID.String() != "dd5d0378c5a94b9e939010ca9113e13c" {
		t.Errorf("%+v", got)
	}
}

func TestTwoMetersAllocateNothing(t *testing.T) {
	table, tier := meteredTable(t, Config{MaxKeys: 10}), meteredTier(t, false)
	meters, now := Meters{{Name: "tokens", Cost: 5}, {Name: "search", Cost: 1}}, Instant(0)
	if n := testing.AllocsPerRun(100, func() {
		now = now.Add(40 * time.Second)
		if d := table.CheckMeters(KeyCheck{Key: meteredKey, Tier: tier, Cost: 1}, meters, now); !d.Allowed {
			t.Fatalf("%+v", d)
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
