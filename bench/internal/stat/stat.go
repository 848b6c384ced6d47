// Package stat has the quantiles of repeated measurements.
package stat

import (
	"cmp"
	"math"
)

// Quantile returns the smallest of the sorted values that is not below the share q,
// from 0 to 1, of all of them; the zero value if there are none.
func Quantile[T cmp.Ordered](sorted []T, q float64) T {
	if len(sorted) == 0 {
		var none T
		return none
	}
	rank := int(math.Ceil(q * float64(len(sorted))))
	return sorted[min(max(rank, 1), len(sorted))-1]
}

// Median returns the middle of sorted values, of which there must be at least one.
func Median(sorted []float64) float64 { return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2 }
