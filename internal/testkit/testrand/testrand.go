// Package testrand gives tests random numbers that are the same in every run. Only tests import it.
package testrand

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// New returns a generator that depends only on the test's name and the seed, and logs the seed.
// The seed is 1 unless the environment variable TEST_SEED sets another one.
//
// A generator is not safe for concurrent use. Call Split to get one for each goroutine.
func New(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("TEST_SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("TEST_SEED must be a whole number: %v", err)
	}
	t.Logf("TEST_SEED=%d", seed)
	name := fnv.New64a()
	name.Write([]byte(t.Name()))
	return rand.New(rand.NewPCG(seed, name.Sum64()))
}

// Split returns a new generator whose seed is drawn from r.
func Split(r *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(r.Uint64(), r.Uint64())) }
