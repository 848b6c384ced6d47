package stat

import (
	"testing"
	"time"
)

func TestQuantile(t *testing.T) {
	hundred := make([]time.Duration, 100)
	for i := range hundred {
		hundred[i] = time.Duration(i + 1)
	}
	for _, c := range []struct {
		of   []time.Duration
		q    float64
		want time.Duration
	}{
		{nil, 0.5, 0},
		{hundred, 0, 1},
		{hundred, 0.5, 50},
		{hundred, 0.99, 99},
		{hundred, 0.991, 100},
		{hundred, 1, 100},
		{hundred[:1], 0.01, 1},
		{hundred[:4], 0.25, 1},
		{hundred[:4], 0.26, 2},
	} {
		if got := Quantile(c.of, c.q); got != c.want {
			t.Errorf("Quantile of %d values at %v = %d, want %d", len(c.of), c.q, got, c.want)
		}
	}
}
