package limiter

import (
	"math"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// deniedInFlood fills a node's table with customers and then with a flood of keys that each send one request.
// It returns the percentage of new keys that the full table denies.
func deniedInFlood(t *testing.T, maxKeys, customers int, windows ...Window) float64 {
	t.Helper()
	const partitions, newKeys = 1021, 20_000
	table, err := NewTable(Config{Partitions: partitions, MaxKeys: maxKeys, WhenFull: Displace})
	if err != nil {
		t.Fatal(err)
	}
	table.SetWallClock(0, time.Unix(1e9, 0))
	hasher, tier, maker, n := NewHasher(benchSecrets, partitions), mustTier(t, windows...), newKeyMaker(), uint64(0)
	isAllowed := func(cost Cost) bool {
		n++
		return table.Check(hasher.Key(bytesAsString(maker.key(n))), tier, cost, Instant(n)).Allowed
	}
	for range customers {
		isAllowed(2)
	}
	for range 2 * maxKeys {
		isAllowed(1)
	}
	denied := 0
	for range newKeys {
		if !isAllowed(1) {
			denied++
		}
	}
	return 100 * float64(denied) / newKeys
}

// docs/sizing.md has these figures. Customers fill the table to 77 %, as they do in a recommended
// cluster while one node is down.
func TestAFloodLocksOutNewKeysOnlyInSmallTables(t *testing.T) {
	shorttest.Skip(t)
	rate, quota := Window{10, time.Minute}, Window{10_000, CalendarMonth}
	for _, test := range []struct {
		maxKeys, customers int
		windows            []Window
		percent            float64
	}{
		{13_000, 10_000, []Window{rate}, 6},
		{13_000, 5_000, []Window{rate, quota}, 22},
		{100_000, 77_000, []Window{rate}, 0},
		{100_000, 38_500, []Window{rate, quota}, 0},
	} {
		got := deniedInFlood(t, test.maxKeys, test.customers, test.windows...)
		if math.Round(got) != test.percent || test.percent == 0 && got > 0 {
			t.Errorf("%+v: %.2f %% of new keys are denied", test, got)
		}
	}
}
