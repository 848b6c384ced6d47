package metrics

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The buckets of a histogram. The upper bound of bucket i is 2^i times shortest; the last has no bound.
const (
	shortest    = 1 << 10 // nanoseconds: about a microsecond
	bucketCount = 25      // the last but one ends at 2^33 ns, nearly nine seconds
)

// A histogram counts durations in one stripe.
type histogram struct {
	buckets [bucketCount]atomic.Uint64
	nanos   atomic.Uint64
}

func (h *histogram) observe(d time.Duration) {
	h.buckets[bucket(d)].Add(1)
	h.nanos.Add(uint64(max(d, 0)))
}

// sumHistograms returns the sum of a histogram over all stripes, as a metric.
func sumHistograms(d *prometheus.Desc, in func(s Stripe) *histogram, labels ...string) prometheus.Metric {
	var count uint64
	below := make(map[float64]uint64, bucketCount)
	for i := range bucketCount {
		count += sumStripes(func(s Stripe) *atomic.Uint64 { return &in(s).buckets[i] })
		if i < bucketCount-1 {
			below[bound(i)] = count
		}
	}
	nanos := sumStripes(func(s Stripe) *atomic.Uint64 { return &in(s).nanos })
	return prometheus.MustNewConstHistogram(d, count, time.Duration(nanos).Seconds(), below, labels...)
}

// bucket returns the index of the bucket for a duration. Negative durations are in the first.
func bucket(d time.Duration) int {
	return min(bits.Len64(uint64(max(d, 0))/shortest), bucketCount-1)
}

// bound returns the upper bound of bucket i in seconds. The last bucket has none.
func bound(i int) float64 { return float64(uint64(shortest)<<i) / float64(time.Second) }
