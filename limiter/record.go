package limiter

import "unsafe"

// A record is what a partition keeps of one key: its identity, its history, and the number of its leases' set. It
// fills one cache line. The partition's lock guards it.
type record struct {
	id        Identity
	lastHit   Instant // the time of the latest hit in the newest entry
	retention uint32  // ms: the longest window that the history is kept for
	// meta holds, from the highest bits down: leaseSet (21 bits), origin (3), cachedBit, isLong (1), occupied (1), and how
	// many words hold entries (5).
	meta uint32
	// words holds the newest entries. Of a long history it holds up to maxEntryWords words, and behind these a longHistory.
	words [recordWords]word
}

// A longHistory is what a record knows of a history that has chunks. With oldest and total most decisions read no chunk.
type longHistory struct {
	oldest      uint32 // the oldest tick, modulo 2³² ms
	total       uint32 // the units of all entries
	first, last uint32 // the numbers of the oldest chunk and of the newest, which may be the same
	middle      uint32 // the number of the index of the chunks between these; noChunk: there are none
}

const (
	recordWords = 16

	countMask     = 1<<5 - 1
	occupiedBit   = 1 << 5
	longBit       = 1 << 6
	cachedBit     = 1 << 7 // see levelCache
	originShift   = 8
	originMask    = 7 << originShift
	leaseSetShift = 11
	maxLeaseSets  = 1<<(32-leaseSetShift) - 1
)

// occupied reports whether the slot holds a record.
func (r *record) occupied() bool { return r.meta&occupiedBit != 0 }

func (r *record) origin() origin { return origin(r.meta & originMask >> originShift) }

func (r *record) setOrigin(o origin) { r.meta = r.meta&^originMask | uint32(o)<<originShift }

// isEmpty reports whether the history has no entry, not even one that has expired.
func (r *record) isEmpty() bool { return r.meta&countMask == 0 }

// isLong reports whether the history has chunks.
func (r *record) isLong() bool { return r.meta&longBit != 0 }

// long returns the part of the record that only a long history has.
func (r *record) long() *longHistory { return (*longHistory)(unsafe.Pointer(&r.words[maxEntryWords])) }

// recent returns the words of the entries that are in the record. They share memory.
func (r *record) recent() []word { return r.words[:r.meta&countMask] }

// room returns how many words of entries the record can hold.
func (r *record) room() int {
	if r.isLong() {
		return maxEntryWords
	}
	return recordWords
}

// leaseSet returns the number of the key's set of leases plus one; 0: it has none. leaseSets.get finds the set.
func (r *record) leaseSet() uint32 { return r.meta >> leaseSetShift }

// setLeaseSet sets what leaseSet returns. It neither makes nor frees a set: leaseSets does.
func (r *record) setLeaseSet(n uint32) { r.meta = r.meta&(1<<leaseSetShift-1) | n<<leaseSetShift }
