package limiter

import (
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// The layout of a recentSet. It starts with no memory, and grows to 64 MiB.
const (
	recentShards  = 16
	maxShardPages = 64
	pageBuckets   = 1024 // 64 KiB: with small pages, their lists would not stay in the CPU's cache
	bucketSlots   = 5    // so that a bucket is one cache line
	// maxProbes is how many buckets an entry may be stored in. A shard doubles when they are all
	// full, which happens when about half of its slots are in use.
	maxProbes = 12
)

// A recentSet is a hash set that forgets each entry RepeatWindow after it was added. An expired entry
// is just a free slot, so the set needs no sweeping. It is safe for concurrent use.
//
// The shards are independent of partitions, so that one busy key can use all of the memory.
type recentSet struct {
	arena    *arena[recentBucket]
	maxPages int // of each shard
	shards   [recentShards]recentShard
}

type recentShard struct {
	mu    sync.Mutex                  // guards clock, the pages' contents, and writes to pages
	clock Instant                     // the latest that the shard has seen
	pages atomic.Pointer[recentPages] // nil until the first entry is added
	_     [40]byte                    // keeps shards in separate cache lines
}

// recentPages are the arena's pages that a shard uses. Their number is a power of two.
type recentPages []uint32

type recentBucket struct {
	tags     [bucketSlots]uint64 // 0 in an unused slot
	expiries [bucketSlots]wrappedMillis
	// overflow is the latest expiry of an entry that found this bucket full. Until then, a search
	// continues in the next bucket.
	overflow wrappedMillis
}

// wrappedMillis is a time in milliseconds that wraps around after 49 days.
type wrappedMillis uint32

const repeatMillis = wrappedMillis(RepeatWindow / time.Millisecond)

// isAfter compares two times, of which m is at most RepeatWindow ahead.
func (m wrappedMillis) isAfter(other wrappedMillis) bool { return m-other-1 < repeatMillis }

// A recentEntry is a hash. Even a full set mistakes fewer than one new entry in 10^12 for a known one.
type recentEntry struct {
	tag   uint64 // never 0; its upper half chooses the first bucket
	shard uint8
}

func newRecentSet() *recentSet {
	return &recentSet{arena: newArena[recentBucket](pageBuckets), maxPages: maxShardPages}
}

// has reports whether e was added less than RepeatWindow ago.
func (s *recentSet) has(e recentEntry, now Instant) bool {
	shard := &s.shards[e.shard]
	shard.mu.Lock()
	defer shard.mu.Unlock()
	return s.find(shard.pages.Load(), e.tag, shard.advanceClock(now)) != nil
}

func (s *recentSet) remove(e recentEntry) {
	shard := &s.shards[e.shard]
	shard.mu.Lock()
	defer shard.mu.Unlock()
	if slot := s.find(shard.pages.Load(), e.tag, shard.advanceClock(0)); slot != nil {
		*slot = 0
	}
}

// add adds an entry, unless the set already has it or is full.
func (s *recentSet) add(e recentEntry, now Instant) (known, full bool) {
	return s.addFor(e, repeatMillis, now)
}

// addFor is add with a lifetime from 1 to repeatMillis.
func (s *recentSet) addFor(e recentEntry, lifetime wrappedMillis, now Instant) (known, full bool) {
	shard := &s.shards[e.shard]
	shard.mu.Lock()
	defer shard.mu.Unlock()
	ms := shard.advanceClock(now)
	if s.find(shard.pages.Load(), e.tag, ms) != nil {
		return true, false
	}
	for !s.insert(shard.pages.Load(), e.tag, ms+lifetime, ms) {
		if !s.grow(shard, ms) {
			return false, true
		}
	}
	return false, false
}

// firstBucket returns where e most likely is, or nil. It takes no lock, so the result is only for prefetching.
func (s *recentSet) firstBucket(e recentEntry) *recentBucket {
	if pages := s.shards[e.shard].pages.Load(); pages != nil {
		return s.bucket(*pages, e.tag, 0)
	}
	return nil
}

// bytes returns the size of the pages in use.
func (s *recentSet) bytes() (n int64) {
	for i := range s.shards {
		if pages := s.shards[i].pages.Load(); pages != nil {
			n += int64(len(*pages)) * pageBuckets * int64(unsafe.Sizeof(recentBucket{}))
		}
	}
	return n
}

func (s *recentShard) advanceClock(now Instant) wrappedMillis {
	s.clock = max(s.clock, now)
	return wrappedMillis(s.clock.floorMillis())
}

func (s *recentSet) bucket(pages recentPages, tag uint64, probe uint32) *recentBucket {
	i := uint32(tag>>32) + probe
	return s.arena.at(pages[i/pageBuckets&uint32(len(pages)-1)] + i%pageBuckets)
}

// find returns the slot with a tag, or nil.
func (s *recentSet) find(pages *recentPages, tag uint64, now wrappedMillis) *uint64 {
	for probe := uint32(0); pages != nil && probe < maxProbes; probe++ {
		b := s.bucket(*pages, tag, probe)
		for i := range b.tags {
			if b.tags[i] == tag && b.expiries[i].isAfter(now) {
				return &b.tags[i]
			}
		}
		if !b.overflow.isAfter(now) {
			break
		}
	}
	return nil
}

func (s *recentSet) insert(pages *recentPages, tag uint64, expiry, now wrappedMillis) bool {
	for probe := uint32(0); pages != nil && probe < maxProbes; probe++ {
		b := s.bucket(*pages, tag, probe)
		for i := range b.tags {
			if !b.isUsed(i, now) {
				b.tags[i], b.expiries[i] = tag, expiry
				return true
			}
		}
		if !b.overflow.isAfter(expiry) {
			b.overflow = expiry
		}
	}
	return false
}

func (b *recentBucket) isUsed(slot int, now wrappedMillis) bool {
	return b.tags[slot] != 0 && b.expiries[slot].isAfter(now)
}

// grow doubles a shard, which must be locked. It returns false if the shard can't have more memory.
func (s *recentSet) grow(shard *recentShard, now wrappedMillis) bool {
	var old recentPages
	if pages := shard.pages.Load(); pages != nil {
		old = *pages
	}
	if len(old) >= s.maxPages || !s.arena.hasRoom() {
		return false
	}
	pages := make(recentPages, max(2*len(old), 1))
	for i := range pages {
		pages[i] = s.arena.allocPage()
		clear(unsafe.Slice(s.arena.at(pages[i]), pageBuckets))
	}
	for _, page := range old {
		for _, b := range unsafe.Slice(s.arena.at(page), pageBuckets) {
			for i := range b.tags {
				if b.isUsed(i, now) {
					s.insert(&pages, b.tags[i], b.expiries[i], now)
				}
			}
		}
	}
	shard.pages.Store(&pages)
	s.arena.freePages(old)
	return true
}
