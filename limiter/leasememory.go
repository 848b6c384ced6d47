package limiter

import (
	"math"
	"sync/atomic"
)

// Leases and tombstones are in Go's heap. The table estimates how much of it they take, and limits
// new leases by Config.MaxLeaseMemory. Nothing else is refused for that: a release, a renewal or
// another node's state is about leases that exist already.
//
// So that no key or dry run can take the memory that other customers need, it is handed out like this:
//
//	in use     a new lease of a shadow tier     a new lease of an enforced tier
//	to 1/2     stored if the key has few        granted
//	to 3/4     not stored: see unstored.go      granted
//	to 1       not stored                       granted if the key has few, and is unlisted, sponsored or a customer
//	to 9/8     not stored                       granted if the key has few, and is sponsored or a customer
//	to 5/4     not stored                       granted if the key has few, and is a customer
//
// What counts as few shrinks as the memory fills up: see hasFewLeases.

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
// is false if it never has. Where customers had more room than the run's key, it is a [Shortage] instead.
func (t *Table) LastLeaseMemoryFull() (at Instant, ever bool) {
	at = Instant(t.lastLeaseMemoryFull.Load())
	return at, at != 0
}

// LeaseCapacity returns up to which [Table.LeaseMemory] customers get new leases, or 0 if there is no limit.
func (t *Table) LeaseCapacity() int64 {
	limit := t.MaxLeaseMemory()
	if t.hasCustomers() {
		return limit + limit/4
	}
	return limit
}

// IsShortOfLeaseMemory reports whether some keys get no new leases.
func (t *Table) IsShortOfLeaseMemory() bool {
	limit := t.MaxLeaseMemory()
	return limit > 0 && t.LeaseMemory() >= limit-limit/4
}

// hasLeaseMemory reports whether the key id may have another lease of the enforced tier of ev, and
// notes the time if not.
func (t *Table) hasLeaseMemory(p *partition, id Identity, ev *evaluation) bool {
	if !t.IsShortOfLeaseMemory() {
		return true
	}
	limit, leases := t.MaxLeaseMemory(), p.sets.get(p.records.find(id)).countLive(ev.now)
	switch {
	case t.isCustomer(ev.tier):
		limit += limit / 4
	case ev.sponsor != 0:
		limit, leases = limit+limit/8, leases+uint32(t.reserve.placesOf(ev.sponsor))
	case ev.tier.class == ClassSecondary || ev.tier.class == ClassItem:
		limit = 0
	}
	if hasFewLeases(leases, limit-t.LeaseMemory()) {
		return true
	}
	if shortage := t.shortageOf(ev); shortage != NoRoomForCustomers {
		t.noteShortage(shortage, ev.now)
	} else {
		t.lastLeaseMemoryFull.Store(int64(ev.now))
	}
	return false
}

// hasShadowMemory reports whether another lease of a shadow tier may be stored in set, which may be nil.
func (t *Table) hasShadowMemory(set *leaseSet, now Instant) bool {
	limit, leases := t.MaxLeaseMemory(), set.countLive(now)
	return leases < MaxConcurrent && (limit <= 0 || hasFewLeases(leases, limit/2-t.LeaseMemory()))
}

// freeBytesPerLease is several times what a lease takes, so a key that stops there leaves most of the
// free memory to others.
const freeBytesPerLease = 4096

// hasFewLeases reports whether a key with so many leases may take more of the free bytes.
func hasFewLeases(leases uint32, free int64) bool { return int64(leases)*freeBytesPerLease < free }

// countLive returns the number of live leases, with or without a slot. s may be nil.
func (s *leaseSet) countLive(now Instant) uint32 {
	if s == nil {
		return 0
	}
	return s.live.countLive(now) + s.reservations.countLive(now)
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
	if bytes := min(s.bytes(), math.MaxUint32); bytes != int64(s.counted) {
		s.memory.Add(bytes - int64(s.counted))
		s.counted = uint32(bytes)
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
