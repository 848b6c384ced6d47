package lookup

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

const (
	shards         = 64
	rejectsInShard = 1024 // 2 MB for all shards, however many unknown keys arrive
	evictionSample = 8    // keys among which the one that has been idle longest is evicted
	roomSample     = 64   // keys among which a key from the feed looks for one that is not in use

	// rejectFor is how long an unknown key or an invalid entry is remembered, at most one TTL.
	rejectFor = 5 * time.Second
)

// An instant is the time since the worker started, by the monotonic clock.
type instant = time.Duration

// Instants that come after and before all others, and leave room for arithmetic.
const (
	never   instant = math.MaxInt64 / 2
	longAgo         = -never
)

// An id is the half of a hash by which a shard remembers a rejected key.
type id [16]byte

func idOf(hash *Hash) id { return id(hash[:len(id{})]) }

// An entry is a key that is known, or is being looked up. The lock of its shard guards all fields
// but the links, and hash, which never changes.
type entry struct {
	hash     Hash
	identity limiter.Identity // with partition the result of Config.Identify; as a limiter.Key they would take more memory
	record   record           // the last valid answer, if there is one
	asked    instant          // when the request for record was sent, or when the feed reported it
	used     instant
	waiting  *job // the lookup that callers wait for, if there is one

	previous, next *entry // links in the memberIndex

	partition limiter.PartitionID

	inUse      bool // the sweep refreshes it: see isInUse
	refreshing bool // see refreshSoonLocked
	doubtful   bool // record may lack a change that the feed will not report again
	removed    bool // its shard no longer has it
	unknown    bool // it was removed because the application doesn't have it
}

// answer returns the entry's last answer, or the zero Answer if that is no longer valid under p. An
// answer that blocks the key doesn't expire, or a long outage would lift a revocation.
func (e *entry) answer(p *policy.Policy, now instant) Answer {
	if !e.record.exists() || e.record == noObjection {
		return Answer{}
	}
	a, _ := e.record.resolve(p) // after an error the key is looked up again, which reports it
	if a.Status == policy.Active && now-e.asked > p.KeyLookup().MaxStale {
		return Answer{}
	}
	return a
}

type rejectReason uint8

const (
	noSuchKey rejectReason = iota
	invalidEntry
	breaksRequests
)

// A reject remembers why the lookup of a key has given no record.
type reject struct {
	id    id
	until instant
	why   rejectReason
}

type shard struct {
	mu      sync.Mutex             // guards the rest, and the entries
	entries map[uint64]*entry      // by slotOf
	rejects [rejectsInShard]reject // a new one overwrites the one in its slot
	visited instant                // by the sweep
}

// slotOf returns a key's place in shard.entries. It is only a part of the hash, to save memory.
func slotOf(hash *Hash) uint64 { return binary.LittleEndian.Uint64(hash[:]) }

// find returns the entry of a key, or nil. taken says that another key has its slot. That happens
// to one pair of keys in 2^70, and the second key can't be cached then.
func (s *shard) find(hash *Hash) (e *entry, taken bool) {
	if e = s.entries[slotOf(hash)]; e != nil && e.hash != *hash {
		return nil, true
	}
	return e, false
}

func (s *shard) rejectSlot(hash *Hash) *reject {
	return &s.rejects[binary.LittleEndian.Uint16(hash[17:])%rejectsInShard]
}

// rejection returns what s remembers about a key that was recently unknown or invalid, or nil.
func (s *shard) rejection(hash *Hash, now instant) *reject {
	if r := s.rejectSlot(hash); now < r.until && r.id == idOf(hash) {
		return r
	}
	return nil
}

// isSuspect reports whether a key made requests fail when it was last looked up.
func (s *shard) isSuspect(hash *Hash) bool {
	r := s.rejectSlot(hash)
	return r.why == breaksRequests && r.id == idOf(hash)
}

// isNews reports whether another cache's answer, which was asked for at asked, is newer than what s knows
// about e. That includes a deletion, until a flood of unknown keys makes s forget it.
func (s *shard) isNews(e *entry, asked instant) bool {
	if e.record.exists() {
		return asked > e.asked
	}
	r := s.rejectSlot(&e.hash)
	return r.why != noSuchKey || r.id != idOf(&e.hash) || asked >= r.until
}

func (s *shard) forgetRejection(hash *Hash) {
	if r := s.rejectSlot(hash); r.id == idOf(hash) {
		*r = reject{}
	}
}

// A table has the entries of a cache.
type table struct {
	shards  [shards]shard
	members memberIndex
	moves   moves
	known   atomic.Int64 // entries with a record
	maxKeys int64
}

func newTable(maxKeys int) *table {
	t := &table{maxKeys: int64(maxKeys), members: memberIndex{first: make(map[uint64]*entry), seed: maphash.MakeSeed()}}
	for i := range t.shards {
		t.shards[i].entries = make(map[uint64]*entry)
	}
	return t
}

// lock locks and returns the shard of a key.
func (t *table) lock(hash *Hash) *shard {
	s := &t.shards[hash[16]%shards]
	s.mu.Lock()
	return s
}

// lastRecord returns the record of a key, which doesn't exist if the key isn't known.
func (t *table) lastRecord(hash *Hash) record {
	s := t.lock(hash)
	defer s.mu.Unlock()
	if e, _ := s.find(hash); e != nil {
		return e.record
	}
	return record{}
}

// setLocked gives e, an entry of s, a record. If that makes too many known keys, it evicts another.
func (t *table) setLocked(s *shard, e *entry, r record, asked instant) {
	if !e.record.exists() && t.known.Add(1) > t.maxKeys {
		if victim := s.idlest(evictionSample); victim != nil {
			t.removeLocked(s, victim)
		}
	}
	if e.record.exists() && e.record.text(organizationText) != r.text(organizationText) {
		t.moves.add(e, asked)
	}
	t.members.set(e, r, asked)
	e.doubtful = false
	s.forgetRejection(&e.hash)
}

// makeRoomLocked reports whether s can take another known key without evicting one that is in use.
func (t *table) makeRoomLocked(s *shard, now instant, ttl time.Duration) bool {
	if t.known.Load() < t.maxKeys {
		return true
	}
	victim := s.idlest(roomSample)
	if victim == nil || now-victim.used < idleTTLs*ttl {
		return false
	}
	t.removeLocked(s, victim)
	return true
}

// idlest returns the one that has been idle longest among some known keys, or nil if there are none.
func (s *shard) idlest(sample int) (idlest *entry) {
	sampled := 0
	for _, e := range s.entries { // in random order
		if !e.record.exists() || e.waiting != nil {
			continue
		}
		if idlest == nil || e.used < idlest.used {
			idlest = e
		}
		if sampled++; sampled == sample {
			break
		}
	}
	return idlest
}

func (t *table) removeLocked(s *shard, e *entry) {
	if e.record.exists() {
		t.known.Add(-1)
	}
	t.members.set(e, record{}, e.asked)
	e.removed, e.inUse = true, false
	delete(s.entries, slotOf(&e.hash))
}

// expireRejections lets every rejected key be looked up again.
func (t *table) expireRejections(now instant) {
	for i := range t.shards {
		s := &t.shards[i]
		s.mu.Lock()
		for j := range s.rejects {
			s.rejects[j].until = min(s.rejects[j].until, now)
		}
		s.mu.Unlock()
	}
}

// randomKnownKey returns a key that the application has found and has had no trouble with, other than
// those in except.
func (t *table) randomKnownKey(except []Hash) (Hash, bool) {
	for i, first := 0, rand.IntN(shards); i < shards && t.known.Load() > 0; i++ {
		if hash, ok := t.shards[(first+i)%shards].knownKey(except); ok {
			return hash, true
		}
	}
	return Hash{}, false
}

func (s *shard) knownKey(except []Hash) (Hash, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries { // in random order
		if e.record.exists() && !e.record.isBare() && !s.isSuspect(&e.hash) && !slices.Contains(except, e.hash) {
			return e.hash, true
		}
	}
	return Hash{}, false
}

// appendEntries appends a copy of each entry of s to list, with the fields that a KnownKey needs.
func (s *shard) appendEntries(list []entry) []entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		list = append(list, entry{hash: e.hash, identity: e.identity, partition: e.partition, record: e.record, asked: e.asked})
	}
	return list
}
