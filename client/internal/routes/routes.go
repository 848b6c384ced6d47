// Package routes remembers the partitions of keys that are not counted where their hash points, such
// as keys that have only their organization's limits.
package routes

import (
	"math"
	"math/rand/v2"
	"sync/atomic"
)

// A key can be in one of the ways of its set. The table takes 2 MiB. With 200,000 keys, about 2% of
// them don't fit.
const (
	sets = 1 << 17
	ways = 4
)

// A Table is a cache of partitions by the hashes of keys. It is safe for concurrent use. The zero
// value is empty, and allocates nothing until the first Put.
//
// It may forget a key, and in rare cases returns the partition of another one. Either costs one
// forwarded request, whose response corrects the table.
type Table struct {
	entries atomic.Pointer[[sets][ways]atomic.Uint32] // a tag in the upper half, and a partition; 0: free
}

// Get returns the partition that was stored for a hash.
func (t *Table) Get(hash uint64) (partition int, ok bool) {
	entries := t.entries.Load()
	if entries == nil {
		return 0, false
	}
	set, tag := &entries[hash%sets], tagOf(hash)
	for i := range set {
		if e := set[i].Load(); e>>16 == tag {
			return int(e & math.MaxUint16), true
		}
	}
	return 0, false
}

// Put stores a partition for a hash. It ignores partitions above 65,535.
func (t *Table) Put(hash uint64, partition uint32) {
	if partition > math.MaxUint16 {
		return
	}
	if t.entries.Load() == nil {
		t.entries.CompareAndSwap(nil, new([sets][ways]atomic.Uint32))
	}
	set, tag := &t.entries.Load()[hash%sets], tagOf(hash)
	way := rand.IntN(ways)
	for i := range set { // entries are never freed, so the free ways come last
		if e := set[i].Load(); e == 0 || e>>16 == tag {
			way = i
			break
		}
	}
	set[way].Store(tag<<16 | partition)
}

// tagOf returns what tells the hashes of a set apart. It is never 0.
func tagOf(hash uint64) uint32 { return max(uint32(hash>>48), 1) }
