package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// Idle keys are removed a few seconds after their last window, even if there are few. If the table is almost full, the
// sweep runs at its full speed.
func TestIdleKeysAreForgottenSoon(t *testing.T) {
	secrets, err := limiter.NewSecrets([]byte("the secret of these tests"))
	if err != nil {
		t.Fatal(err)
	}
	hasher := limiter.NewHasher(secrets, Partitions)
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "pro", Concurrent: 1, Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, keys := range []int{1, 100, 3000, 50_000} {
		const most = 1_000_000
		table, err := limiter.NewTable(limiter.Config{Partitions: Partitions, MaxKeys: most, LargestLimit: 10})
		if err != nil {
			t.Fatal(err)
		}
		now := limiter.Instant(time.Hour)
		for i := range keys {
			table.Check(hasher.Key(fmt.Sprint(i)), tier, 1, now)
		}
		now = now.Add(time.Minute)
		// The steps become shorter as keys are removed, so a second pass is needed for the rest.
		for steps := 0; steps < 2*sweepSteps; {
			step := sweepStep(table.Keys(), most)
			stride := sweepStride(step, false)
			table.Sweep(now, stride*step)
			steps += stride
		}
		if left := table.Keys(); left > keys/20 {
			t.Errorf("of %d keys that are idle %d are left after ten seconds", keys, left)
		}
	}
	if small, full := sweepStride(sweepStep(0, 1000), false), sweepStride(sweepKeys, false); small != 5 || full != 1 {
		t.Errorf("an empty table is swept every %d steps and a full one every %d, want 5 and 1", small, full)
	}
	if got := sweepStep(950, 1000); got != sweepKeys {
		t.Errorf("in a table that is nearly full a sweep looks at %d places, want %d", got, sweepKeys)
	}
}
