package servecmd

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestCollectorPercent(t *testing.T) {
	for _, tt := range []struct {
		live uint64
		keys int64
		want int
	}{
		{0, 0, 100}, // nothing was collected yet
		{0, maxKeysAndGarbage, 100},
		{1, 0, maxPercent},
		{maxGarbage / 8, 0, 800},
		{maxGarbage / 8, maxKeysAndGarbage - maxGarbage, 800},
		{minGarbage / 8, maxKeysAndGarbage - maxGarbage + minGarbage/2, 1200}, // half way
		{minGarbage / 8, maxKeysAndGarbage - minGarbage, 800},
		{minGarbage / 8, 5 * maxKeysAndGarbage, 800},
		{minGarbage / 8, garbageShare * minGarbage * 3 / 2, 1200},
		{maxGarbage, 0, 100},
		{4 * maxGarbage, 0, 100},
		{maxGarbage, 3 * garbageShare * maxGarbage, 300},
	} {
		if got := collectorPercent(tt.live, 0, tt.keys); got != tt.want {
			t.Errorf("%d bytes live and %d of keys: GOGC %d, want %d", tt.live, tt.keys, got, tt.want)
		}
	}
}

// GOGC also counts stacks. So many goroutines must not multiply the garbage. What earlier tests have left in the heap counts
// too: if that and the stacks exceed maxGarbage, Go's default holds.
func TestManyStacksDoNotMultiplyGarbage(t *testing.T) {
	done := make(chan struct{})
	defer close(done)
	deep := make(chan struct{})
	const goroutines = 200
	for range goroutines {
		go atDepth(64, func() {
			deep <- struct{}{}
			<-done
		})
	}
	for range goroutines {
		<-deep
	}
	runtime.GC()
	live, roots := inUse()
	if roots < 10<<20 {
		t.Fatalf("the stacks take %d bytes: too few to tell", roots)
	}
	defer debug.SetGCPercent(debug.SetGCPercent(collectorPercent(live, roots, 0)))
	goal := []metrics.Sample{{Name: "/gc/heap/goal:bytes"}}
	metrics.Read(goal)
	garbage := max(maxGarbage, live+roots)
	if got := goal[0].Value.Uint64(); got > live+garbage+1<<20 {
		t.Errorf("with %d bytes of stacks the next collection is at %d bytes, want %d and %d at most", roots, got, live, garbage)
	}
}

// atDepth calls f with so many kilobytes on the stack.
func atDepth(kilobytes int, f func()) (some [1 << 10]byte) {
	if kilobytes == 0 {
		f()
		return some
	}
	some = atDepth(kilobytes-1, f)
	some[kilobytes]++
	return some
}

// paceCollector restores GOGC when the node ends, and changes nothing if the environment sets GOGC.
func TestPaceEndsWithTheNode(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, env := range []string{"", "300"} {
		t.Setenv("GOGC", env)
		paceCollector(ctx, func() int64 { return 0 })
		if now := debug.SetGCPercent(100); now != 100 {
			t.Errorf("GOGC=%s: %d %% afterwards, want 100", env, now)
		}
	}
}
