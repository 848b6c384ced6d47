package servecmd

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"time"

	"github.com/overten/sluice/internal/process/tick"
)

// By default Go collects garbage when the heap has doubled. The keys of a node are outside the heap, so
// the heap is small and would double dozens of times a second. Each collection pauses all calls briefly and
// takes CPU time from them. So a node lets more garbage pile up before it collects.
//
// A collection starts after maxGarbage bytes of garbage, or earlier if keys and garbage would otherwise take more
// than maxKeysAndGarbage together. But the node always allows minGarbage bytes of garbage, and 1/garbageShare of what
// the keys take. Twice as much garbage would save little more.
const (
	maxGarbage        = 32 << 20 // bytes
	minGarbage        = 16 << 20 // bytes
	maxKeysAndGarbage = 64 << 20 // bytes
	garbageShare      = 32
	maxPercent        = 1600 // the highest GOGC: enough for maxGarbage if 2 MiB are in use
	paceEvery         = 100 * time.Millisecond
)

// paceCollector adjusts GOGC to the memory in use until ctx ends, and then sets it to Go's default of 100. It returns at once if
// the environment sets GOGC. GOMEMLIMIT keeps its effect on the heap. table returns how many bytes the keys take. It blocks, so
// run it in a goroutine, which then calls table every paceEvery.
func paceCollector(ctx context.Context, table func() int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	set := 100
	defer debug.SetGCPercent(set)
	for range tick.Every(ctx, paceEvery) {
		live, roots := inUse()
		if percent := collectorPercent(live, roots, table()); percent > set+set/8 || percent < set-set/8 {
			debug.SetGCPercent(percent)
			set = percent
		}
	}
}

// SampleFewerAllocations has the heap profile take a sample every 4 MiB. Go's default of 512 KiB costs
// a busy node up to 1% of its CPU time. GODEBUG=memprofilerate=N takes precedence.
func SampleFewerAllocations() {
	if !strings.Contains(os.Getenv("GODEBUG"), "memprofilerate=") {
		runtime.MemProfileRate = 4 << 20
	}
}

// inUse returns how many bytes the last collection found in use: live in the heap, roots in stacks and global
// variables. live is 0 before the first collection.
func inUse() (live, roots uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64() + samples[2].Value.Uint64()
}

// collectorPercent returns the value for GOGC. live and roots are the results of inUse, keys the bytes that the keys take outside
// the heap. GOGC is a percentage of the heap and the roots together: with ten thousand streams, stacks are most of that. Before
// the first collection it returns Go's default of 100, as a higher value could put that collection off for long. The result is
// from 100 to maxPercent.
func collectorPercent(live, roots uint64, keys int64) int {
	if live == 0 {
		return 100
	}
	left := max(maxKeysAndGarbage-keys, 0)
	allowed := max(minGarbage, min(maxGarbage, left), keys/garbageShare)
	return int(min(max(100, 100*uint64(allowed)/(live+roots)), maxPercent))
}
