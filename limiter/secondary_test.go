package limiter

import (
	"testing"
	"time"
)

// fillWith adds keys of a tier until the table has no room, and returns how many it has added.
func fillWith(table *Table, tier *Tier, first int, now Instant) (added int) {
	for table.Check(randomKey(first+added), tier, 1, now).Allowed {
		added++
	}
	return added
}

func TestSecondaryKeysLeaveRoomForOthers(t *testing.T) {
	const now = Instant(time.Hour)
	tier := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{2, time.Hour}}})
	for _, c := range []struct{ before, wantSecondary, wantAfter int }{{0, 75, 75}, {50, 25, 75}, {100, 0, 50}} {
		table := sharedTable(t, Config{MaxKeys: 100})
		table.Permit(0, forEver)
		for n := range c.before {
			table.Check(randomKey(n), tier, 1, now)
		}
		secondary := fillWith(table, tier.For(ClassItem), 1000, now)
		if after := fillWith(table, tier, 2000, now); secondary != c.wantSecondary || after != c.wantAfter {
			t.Errorf("after %d keys: %d secondary keys and %d others fit, want %d and %d", c.before, secondary, after, c.wantSecondary, c.wantAfter)
		}
		if d := table.Check(randomKey(1000), tier.For(ClassItem), 1, now); secondary > 0 && (!d.Allowed || d.Remaining != 0) {
			t.Errorf("a secondary key that has a record got %+v", d)
		}
	}
}

func TestSecondaryKeysLeaveLeaseMemoryForOthers(t *testing.T) {
	const now = Instant(time.Hour)
	tier := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{2, time.Hour}}, Concurrent: 1})
	table := sharedTable(t, Config{MaxKeys: 10_000, MaxLeaseMemory: 100_000})
	table.Permit(0, forEver)
	granted := func(n int, tier *Tier) bool {
		g, err := table.Acquire(&Acquisition{Key: randomKey(n), Tier: tier, TTL: time.Minute}, now)
		return err == nil && g.Granted
	}
	n := 0
	for granted(n, tier.For(ClassItem)) {
		n++
	}
	if n == 0 || n > 1000 || !granted(n, tier) {
		t.Errorf("after %d runs of secondary keys, another key's run is denied", n)
	}
}

func TestSecondaryTierKeepsItsLimits(t *testing.T) {
	tier := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{2, CalendarMonth}}, Meters: []MeterSpec{{"m", []Window{{3, time.Hour}}}}})
	first, seventh := tier.For(ClassItem), tier.RenewingOn(7).For(ClassItem)
	if tier.Class() != ClassCustomer || first.Meter("m").Class() != ClassItem || first.half.Class() != ClassItem || first != tier.For(ClassItem) {
		t.Error("the mark is missing or misplaced")
	}
	if first.Ref() != "t" || seventh.Ref() != "t@7" || seventh.RenewsOn() != 7 || seventh.Meter("m").Limit() != 3 {
		t.Errorf("the variants are %s and %s", first.Ref(), seventh.Ref())
	}
}

// Addresses keep the room that any key has, and API keys get half as much again.
func TestAddressesLeaveRoomForAPIKeys(t *testing.T) {
	tier := goldenTier(t, TierSpec{Name: "t", Windows: []Window{{2, time.Hour}}})
	for _, coverage := range []Coverage{KnowsNone, KnowsFew} {
		table := customersTable(t, Config{MaxKeys: 100})
		table.SetCoverage(coverage)
		addresses := fillWith(table, tier.For(ClassSecondary), 1000, roomNow)
		if keys := fillWith(table, tier.For(ClassUnlisted), 2000, roomNow); addresses != 100 || keys != 50 {
			t.Errorf("coverage %d: %d addresses and %d keys fit, want 100 and 50", coverage, addresses, keys)
		}
	}
}
