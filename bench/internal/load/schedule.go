package load

import (
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// schedule returns the times at which calls are due, in order and counted from the start.
func (l Open) schedule() iter.Seq[time.Duration] {
	length := l.Settle + l.For
	if l.Poisson {
		return slices.Values(randomTimes(int(math.Ceil(l.Rate*length.Seconds())), length))
	}
	return func(yield func(time.Duration) bool) {
		for i := 0; ; i++ {
			after := time.Duration(float64(i) * float64(time.Second) / l.Rate)
			if after >= length || !yield(after) {
				return
			}
		}
	}
}

// randomTimes returns the arrivals of a Poisson process that has exactly n of them within length.
// The count and the seed are fixed so that every contender gets the same load. Otherwise the
// number of calls in a short turn would vary by more than the differences that are measured.
func randomTimes(n int, length time.Duration) []time.Duration {
	random := rand.New(rand.NewPCG(0, uint64(n)))
	times := make([]time.Duration, n)
	for i := range times {
		times[i] = time.Duration(random.Int64N(int64(length)))
	}
	slices.Sort(times)
	return times
}
