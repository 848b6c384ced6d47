package limiter

import (
	"fmt"
	"sync/atomic"
	"time"
)

// WhenFull says how a table treats a new key when it has no room for it.
type WhenFull uint8

const (
	// Closed denies them with ReasonTableFull: no key ever gets more than its limit.
	Closed WhenFull = iota
	// Open allows their requests uncounted, as Degraded. Their runs are denied as with Closed.
	Open
	// Displace lets a new key take the place of one that has no leases and has used at most one unit, or 1 % of the
	// smallest limit that a new key has had. Its first answer is Degraded. The displaced key regains its units. If the
	// table finds no such key in the same partition, the new one is denied as with Closed. That happens
	// if MaxKeys leaves fewer than about 100 keys for each partition. No customer is displaced: see [Table.SetCoverage].
	Displace
)

// Config sets up a Table.
type Config struct {
	Partitions int // 1 to MaxPartitions
	MaxKeys    int // 1 to [MaxKeys]: how many keys may have a history or leases at a time, but see [Class]
	WhenFull   WhenFull
	// MaxLeaseMemory limits [Table.LeaseMemory], in bytes; 0 means no limit. At the limit, runs that
	// need a new lease are denied with ReasonTableFull, whatever WhenFull says. A key with many leases is
	// denied from three quarters of the limit. Runs of a shadow tier are never denied, but get no lease
	// above half of it. Customers may exceed the limit by a quarter. Leases and tombstones from
	// other nodes or from a disk are still accepted.
	MaxLeaseMemory int64
	// LargestLimit is the largest limit of all tiers that will be asked for: histories keep so many units.
	// If a tier with a larger limit is asked for later, longer histories are kept from then on only.
	LargestLimit uint32

	// Shared says that other nodes have the same partitions: this table decides for a partition only while
	// Permit allows it. Otherwise it may always decide.
	Shared bool
	// MaxBehind bounds for how long a recorded change may wait for TakeInto. While the oldest change of a
	// partition is older, nothing is decided for the partition. 0: no bound.
	MaxBehind time.Duration
	// Wake is called when a change is recorded, if it is the first since Dirty was last called. It is called
	// with a partition's lock held, so it must neither block nor call the table. It may be nil.
	Wake func()
	// Tier returns the tier with this Ref, or nil if there is none. A lease uses it to settle meters that
	// its acquisition didn't name, and for all its meters if it was adopted or its stored record lists none.
	// A bucket or a fixed window needs it to count a cost above the estimate as [Table.SettleMeters] says.
	// It may be nil, and is called as Wake is.
	Tier func(ref string) *Tier
}

// MaxPartitions is the largest number of partitions.
const MaxPartitions = 1 << 16

// MaxKeys is the largest number of keys of a table.
const MaxKeys = 100_000_000

// NewTable checks c and returns an empty table, or an error that names the wrong field and its range. Partitions and MaxKeys
// have no defaults. With c.Shared no partition may be decided for until Permit; otherwise all may, for ever. The caller calls
// Sweep regularly; a table need not be closed.
func NewTable(c Config) (*Table, error) {
	switch {
	case c.Partitions < 1 || c.Partitions > MaxPartitions:
		return nil, fmt.Errorf("partitions is %d, must be from 1 to %d", c.Partitions, MaxPartitions)
	case c.MaxKeys < 1 || c.MaxKeys > MaxKeys:
		return nil, fmt.Errorf("max keys is %d, must be from 1 to %d", c.MaxKeys, MaxKeys)
	case c.WhenFull > Displace:
		return nil, fmt.Errorf("when full is %d, must be Closed, Open or Displace", c.WhenFull)
	case c.MaxLeaseMemory < 0:
		return nil, fmt.Errorf("max lease memory is %d, must not be negative", c.MaxLeaseMemory)
	case c.MaxBehind < 0:
		return nil, fmt.Errorf("max behind is %v, must not be negative", c.MaxBehind)
	}
	t := &Table{
		partitions: make([]partition, c.Partitions), maxKeys: int64(c.MaxKeys), whenFull: c.WhenFull,
		largest: c.LargestLimit, periods: new(periods), tier: c.Tier, repeats: &repeatMemory{set: newRecentSet()},
	}
	t.reserve.setSize(c.MaxKeys)
	t.SetMaxLeaseMemory(c.MaxLeaseMemory)
	t.smallest.Store(MaxLimit)
	t.SetMaxBehind(c.MaxBehind)
	t.dirty.words, t.dirty.wake = make([]atomic.Uint64, (c.Partitions+63)/64), c.Wake
	t.records, t.chunks = newArena[record](PageRecords), newArena[chunk](pageChunks)
	t.recordPages = make([]atomic.Pointer[recordPages], c.Partitions)
	t.splitRoom.maxLeaseMemory = &t.maxLeaseMemory
	for i := range t.partitions {
		t.partitions[i].state = t.newState()
		t.partitions[i].sets.countIn(&t.leaseMemory)
		t.partitions[i].marks.countIn(&t.marks)
		t.partitions[i].records.published = &t.recordPages[i]
		t.partitions[i].records.publish()
		if !c.Shared {
			t.partitions[i].permit = forEver
		}
	}
	return t, nil
}
