package load

import (
	"math"
	"slices"
	"testing"
	"time"
)

func TestPoissonSchedule(t *testing.T) {
	l := Open{Rate: 1000, Poisson: true, Settle: time.Second, For: 9 * time.Second}
	times := slices.Collect(l.schedule())
	if len(times) != 10_000 || !slices.IsSorted(times) || times[len(times)-1] >= 10*time.Second {
		t.Fatalf("got %d times, want 10,000 in order and within 10s", len(times))
	}
	if !slices.Equal(times, slices.Collect(l.schedule())) {
		t.Error("a second turn has other times")
	}
	// Gaps are exponentially distributed: a share of e^-x is longer than x times the mean.
	for _, x := range []float64{0.1, 1, 3} {
		longer := 0
		for i := 1; i < len(times); i++ {
			if float64(times[i]-times[i-1]) > x*float64(time.Millisecond) {
				longer++
			}
		}
		if got, want := float64(longer)/float64(len(times)), math.Exp(-x); math.Abs(got-want) > 0.02 {
			t.Errorf("%.3f of the gaps are longer than %v ms, want %.3f", got, x, want)
		}
	}
}
