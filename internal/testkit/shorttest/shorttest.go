// Package shorttest lets tests do less with go test -short, which is for the time between two edits.
// Only tests import it.
package shorttest

import "testing"

// Skip skips the test with -short. It is for tests that take more than about a second.
func Skip(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

// Seeds returns how many of n seeds to run: all, or with -short one in fifty, rounded up.
func Seeds(n uint64) uint64 {
	if testing.Short() {
		return (n + 49) / 50
	}
	return n
}
