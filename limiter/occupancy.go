package limiter

import "unsafe"

// Keys returns how many keys the table holds, including those that have expired and that Sweep has not
// removed yet.
func (t *Table) Keys() int { return int(t.keys.Load()) }

// Memory returns how many bytes the table has taken from the system for keys and their histories, and how many of
// them are in pages that partitions use. [Table.LeaseMemory] has the leases. It locks no partition.
func (t *Table) Memory() (taken, used int64) {
	records, recordsUsed := t.records.memory()
	chunks, chunksUsed := t.chunks.memory()
	return records + chunks, recordsUsed + chunksUsed
}

// memory returns how many bytes the arena has taken from the system, and how many of them are in pages that partitions use. It
// locks a.mu.
func (a *arena[T]) memory() (taken, used int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var line T
	size := int64(unsafe.Sizeof(line))
	if slabs := a.slabs.Load(); slabs != nil {
		taken = int64(len(*slabs)) * slabLines * size
	}
	return taken, (int64(a.next) - int64(len(a.free))) * int64(a.page) * size
}

// CountLeases returns how many leases of p are live at now and take a slot: reservations do not count. It needs no permit. It
// locks p while it goes through all keys that have leases.
func (t *Table) CountLeases(p PartitionID, now Instant) (n int) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	for _, set := range part.sets.sets {
		if set != nil {
			n += int(set.inUse(now))
		}
	}
	return n
}
