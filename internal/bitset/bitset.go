// Package bitset has a set of small numbers, such as partitions.
package bitset

import (
	"iter"
	"math/bits"
)

// A Set holds numbers as one bit each. The zero value is empty.
type Set[T ~uint16] []uint64

// Add puts n into the set.
func (s *Set[T]) Add(n T) {
	if missing := int(n/64) + 1 - len(*s); missing > 0 {
		*s = append(*s, make([]uint64, missing)...)
	}
	(*s)[n/64] |= 1 << (n % 64)
}

// Has reports whether n is in the set.
func (s Set[T]) Has(n T) bool { return int(n/64) < len(s) && s[n/64]&(1<<(n%64)) != 0 }

// All returns the numbers in ascending order.
func (s Set[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) {
		for i, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(T(64*i + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}
