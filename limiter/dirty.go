package limiter

import (
	"math/bits"
	"sync/atomic"
)

// dirtyPartitions is the set of partitions that recorded a change since Dirty last returned them. It takes no
// lock, and marking one that is marked costs a single load: an atomic write waits for all memory that was
// asked for before.
type dirtyPartitions struct {
	words []atomic.Uint64 // a bit for each partition
	any   atomic.Bool     // one was marked since Dirty was last called
	wake  func()          // Config.Wake; may be nil
}

// mark adds p to the set. If it is the first since Dirty was last called, it calls wake. The partition p must be
// locked, so wake must not call the table.
func (d *dirtyPartitions) mark(p PartitionID) {
	word, bit := &d.words[p/64], uint64(1)<<(p%64)
	if word.Load()&bit != 0 {
		return
	}
	word.Or(bit)
	if !d.any.Load() && !d.any.Swap(true) && d.wake != nil {
		d.wake()
	}
}

// Dirty appends to dst the partitions that recorded changes since the last call, in ascending order, and returns it.
// It does not take the changes: the caller must take them from each, as Dirty does not return a partition again before
// its next change. Some may have nothing to take, if it was taken meanwhile. Dirty takes no lock. Only nodes call it.
func (t *Table) Dirty(dst []PartitionID) []PartitionID {
	t.dirty.any.Store(false) // before the bits are read, so that one that is set later wakes again
	for i := range t.dirty.words {
		for word := t.dirty.words[i].Swap(0); word != 0; word &= word - 1 {
			dst = append(dst, PartitionID(i*64+bits.TrailingZeros64(word)))
		}
	}
	return dst
}
