// Package racetest lets tests do less under the race detector. There a step takes ten times as long, and the detector finds
// nothing in what one goroutine does alone. Only tests import it.
package racetest

import (
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
)

// InOneGoroutine skips a long test that starts no goroutine if the race detector is on.
func InOneGoroutine(t testing.TB) {
	t.Helper()
	if detecting {
		t.Skip("long, and in one goroutine")
	}
}

// Few returns n, or 1 if the race detector is on. It is for tests that repeat the same with other numbers.
func Few(n int) int {
	if detecting {
		return 1
	}
	return n
}

// BubbleOnOneProcessor is synctest.Test on one processor. That saves the CPU time of waking other
// threads at each step of the clock. Tests of concurrent calls should use synctest.Test.
func BubbleOnOneProcessor(t *testing.T, f func(*testing.T)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // with a test's small heap, the collector would run all the time
	synctest.Test(t, f)
}
