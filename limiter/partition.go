package limiter

import (
	"sync"
	"sync/atomic"
)

// A partition is a fixed share of all keys, with a lock of its own. The caller holds that lock for all methods of the partition and
// of its state, but for sweep. Its size is a multiple of a cache line, so that partitions share none.
type partition struct {
	mu sync.Mutex // guards all below

	clock    Instant   // the latest instant that the partition was asked at
	permit   Instant   // the partition may be decided for before this instant
	recorder *recorder // nil: changes are not recorded
	state              // most decisions need only its first fields, which share a cache line with those above
	paused   *recorder // the recorder during a Pause, when the field recorder is nil
	_        [40]byte
}

// A state is what a partition knows of its keys. Leaving expired data in it changes no decision.
type state struct {
	records   recordTable
	lastDoubt Instant // since of the latest open doubt; noDoubt if there is none
	largest   uint32  // the largest limit of any tier, in units: histories keep so many
	doubtful  verdict // of tiers whose longest window reaches back to lastDoubt; the zero verdict: see doubts
	read      bool    // it belongs to a Decoded: see lease.read
	wasFull   bool    // a new key found the table full: see firstStart
	epoch     Epoch   // of the leases that are granted
	counted   countedChecks
	chunks    chunkPool // for the longer histories
	sets      leaseSets
	doubts    *doubts  // nil: the histories are complete
	periods   *periods // of the table
	sections  Sections // nil unless the partition has begun in a cluster with disks
	splits    *splits  // nil unless there is a split
	marks     *usageMarks
	levels    *levelCache  // nil until a bucket needs it
	splitRoom *splitRoom   // of the table
	reserve   *roomReserve // of the table
	// replayed is the latest instant at which changes of another holder were made that this state has: entries may have
	// been dropped that had expired then.
	replayed Instant
	// holderDecided is when the holder last decided or could have, as far as this copy
	// knows, and holderEpoch is the epoch of its last lease. Only sweep needs them.
	holderDecided Instant
	holderEpoch   Epoch
	// isLog says that the state has only the last changes of another holder, without the state that they
	// were made to.
	isLog bool
}

// newState returns an empty state whose memory comes from the table's arenas. It belongs to no partition yet.
// The caller must call release if it does not become one's.
func (t *Table) newState() state {
	return state{
		records: newRecords(t.records, nil), lastDoubt: noDoubt, largest: t.largest, chunks: chunkPool{arena: t.chunks}, periods: t.periods,
		sets: leaseSets{memory: new(atomic.Int64)}, counted: t.repeats.forNewState(), marks: new(usageMarks),
		splitRoom: &t.splitRoom, reserve: &t.reserve,
	}
}

// release empties the state and gives its memory back to the arenas. Records and chunks of it must not be used any
// more. The state itself may be.
func (s *state) release() {
	s.forgetSplits()
	s.forEach(s.reserve.untrack)
	s.records.release()
	s.sets.release()
	s.marks.release()
	s.chunks.arena.freePages(s.chunks.pages)
	*s = state{
		records:   newRecords(s.records.arena, s.records.published),
		lastDoubt: noDoubt, largest: s.largest, chunks: chunkPool{arena: s.chunks.arena}, periods: s.periods, sets: s.sets,
		counted: s.counted.memory.forNewState(), marks: s.marks, splitRoom: s.splitRoom, reserve: s.reserve,
	}
}

// forEach calls f for every record, in the order of the identities' hashes. f must not insert or remove records.
func (s *state) forEach(f func(r *record)) {
	for i := range s.records.slots() {
		if r := s.records.at(i); r.occupied() {
			f(r)
		}
	}
}

// find returns the record of id, or nil if there is none. The pointer is valid until a record is inserted or removed.
func (s *state) find(id Identity) *record { return s.records.find(id) }

// findOrInsert returns the record of id. If there is none it inserts one, even if the table is full, and does not
// count it: the caller adds it to Table.keys. Pointers to other records may be void afterwards.
func (s *state) findOrInsert(id Identity) *record {
	if r := s.find(id); r != nil {
		return r
	}
	return s.records.insert(id)
}

// advanceClock moves the partition's clock to now, unless it is there or beyond, and returns it. Callers read
// their clock before they wait for the lock, so now may be earlier than what the partition has seen.
func (p *partition) advanceClock(now Instant) Instant {
	p.clock = max(p.clock, now)
	return p.clock
}

// history returns a view of the history in r. It is valid until a record is inserted or removed. r may be nil, for a
// key that is not known: then only the view's record, which is nil, may be looked at.
func (s *state) history(r *record) history {
	if r == nil {
		return history{chunks: &s.chunks}
	}
	return openHistory(r, &s.chunks)
}

// raiseLargest raises p.largest to limit, a window's limit in units, and records that for the copies. From then on trim leaves
// each history at least so many of its newest units; they still expire. It does nothing if p.largest is no less. p must be
// locked.
func (p *partition) raiseLargest(limit uint32, now Instant) {
	if limit > p.largest {
		p.largest = limit
		if p.recorder != nil {
			p.recorder.largest(limit, now)
		}
	}
}
