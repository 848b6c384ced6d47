package limiter

import "sync/atomic"

// Leases and tombstones are in Go's heap. The table estimates how much of it they take, and grants no
// new leases above Config.MaxLeaseMemory. Nothing else is refused for that: a release, a renewal or
// another node's state is about leases that exist already.

// What the parts of a leaseSet take, in bytes. They include the allocator's rounding, and the spare
// room that slices and maps have on average.
const (
	setBytes       = 128
	listBytes      = 96
	leaseBytes     = 128 // in addition to Lease.size, which covers the strings and the details
	mapEntryBytes  = 48
	endedBytes     = 80
	tombstoneBytes = 44
)

// MaxLeaseMemory returns Config.MaxLeaseMemory, or what SetMaxLeaseMemory has replaced it with.
func (t *Table) MaxLeaseMemory() int64 { return t.maxLeaseMemory.Load() }

// SetMaxLeaseMemory replaces Config.MaxLeaseMemory. Leases that exist stay, even above the new limit.
func (t *Table) SetMaxLeaseMemory(bytes int64) { t.maxLeaseMemory.Store(bytes) }

// LeaseMemory returns about how many bytes of Go's heap the table's leases and tombstones take.
func (t *Table) LeaseMemory() int64 { return t.leaseMemory.Load() }

// LastLeaseMemoryFull returns when the table last denied a run because of Config.MaxLeaseMemory. ever
// is false if it never has.
func (t *Table) LastLeaseMemoryFull() (at Instant, ever bool) {
	at = Instant(t.lastLeaseMemoryFull.Load())
	return at, at != 0
}

// hasLeaseMemory reports whether a new lease may be granted, and notes now if not.
func (t *Table) hasLeaseMemory(now Instant) bool {
	if limit := t.MaxLeaseMemory(); limit <= 0 || t.LeaseMemory() < limit {
		return true
	}
	t.lastLeaseMemoryFull.Store(int64(now))
	return false
}

// countIn has the sets count in the table's memory from now on. A Decoded state doesn't count: after a
// restart, nodes keep such states for a minute, and customers' runs must not be denied for that.
func (s *leaseSets) countIn(memory *atomic.Int64) {
	memory.Add(s.memory.Load())
	s.memory = memory
	for _, set := range s.sets {
		if set != nil {
			set.memory = memory
		}
	}
}

// tidy frees the lists that are empty, and updates the table's count of memory. Every change that adds
// to the set or removes from it ends with tidy.
func (s *leaseSet) tidy() {
	if s.live.len() == 0 {
		s.live = nil
	}
	if s.reservations.len() == 0 {
		s.reservations = nil
	}
	if s.live == nil && s.reservations == nil {
		s.pending = nil
	}
	if bytes := s.bytes(); bytes != s.counted {
		s.memory.Add(bytes - s.counted)
		s.counted = bytes
	}
}

func (s *leaseSet) bytes() int64 {
	n := setBytes + cap(s.tombstones.all)*tombstoneBytes + len(s.ended)*endedBytes
	for _, list := range s.lists() {
		if list != nil {
			n += listBytes + list.len()*leaseBytes + int(list.byExpiry.bytes) + int(list.peak)*mapEntryBytes
		}
	}
	return int64(n)
}
