package limiter

import (
	"slices"
	"testing"
	"time"
)

func TestFindKeyThatOnlyAMonthCounts(t *testing.T) {
	table, err := NewTable(Config{Partitions: 2, MaxKeys: 10})
	if err != nil {
		t.Fatal(err)
	}
	tier, err := NewTier(TierSpec{Name: "plan", Windows: []Window{{Limit: 5, Per: time.Second}, {Limit: 50, Per: CalendarMonth}}})
	if err != nil {
		t.Fatal(err)
	}
	key, now := Key{Partition: 1, ID: IdentityOf(0x0123456789abcdef, 7)}, Instant(2000*time.Hour)
	table.Check(key, tier, 1, now)
	table.Sweep(now.Add(time.Hour), 10_000)
	if table.Keys() != 1 {
		t.Fatalf("%d records are left, want only that of the month", table.Keys())
	}
	if found := table.Find(key.ID.String(), 10); !slices.Equal(found, []Key{key}) {
		t.Errorf("found %v, want %v", found, key)
	}
	if found := table.Find(IdentityOf(0x0123456789abcdef, 8).String(), 10); found != nil {
		t.Errorf("found %v for another identity", found)
	}
}
