package limiter

import (
	"math"
	"sync"
	"time"
)

// ReportWait is how long a key expects reports after its latest request.
const ReportWait = time.Hour

const (
	reportBuckets    = 1 << 15
	reportBucketSize = 8
)

// ExpectedReports remembers which keys were recently allowed a request whose real cost may still
// be reported. Envoy sends such a report as an ordinary check, so the earlier request is the only
// way to recognize it.
//
// It is a cache of a fixed size (3 MiB, allocated on first use), and is neither replicated nor
// stored. If a key is forgotten, its report isn't recognized, and its next request is remembered
// again. The zero value is ready to use, and it is safe for concurrent use.
type ExpectedReports struct {
	allocate sync.Once
	buckets  *[reportBuckets]reportBucket
}

type reportBucket struct {
	mu      sync.Mutex // guards entries
	entries [reportBucketSize]reportEntry
}

type reportEntry struct {
	tag      uint32 // bits of the key's identity, never 0; 0 in an unused entry
	second   uint32 // time of the latest request, or of the insertion; it wraps around
	requests uint16 // reports that can still be claimed
	claimed  bool   // the key is known to get reports, so it is evicted last
}

// Reports returns the reports that this node expects.
func (t *Table) Reports() *ExpectedReports { return &t.reports }

// Expect records that a request of the key was allowed at now.
func (r *ExpectedReports) Expect(k Key, now Instant) {
	b, tag := r.bucket(k)
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entry(tag, now)
	e.second = secondOf(now)
	if e.requests < math.MaxUint16 {
		e.requests++
	}
}

// Claim reports whether the key expects a report at now. Each request can be claimed once, so one
// request doesn't turn all later retries of an expensive request into reports.
func (r *ExpectedReports) Claim(k Key, now Instant) bool {
	b, tag := r.bucket(k)
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entry(tag, now)
	e.claimed = true
	if e.requests == 0 {
		return false
	}
	e.requests--
	return true
}

func (r *ExpectedReports) bucket(k Key) (b *reportBucket, tag uint32) {
	r.allocate.Do(func() { r.buckets = new([reportBuckets]reportBucket) })
	return &r.buckets[k.ID.lo%reportBuckets], max(uint32(k.ID.hi), 1)
}

// entry returns the entry with the tag. If that has expired or is missing, it starts a new one,
// which may evict another.
func (b *reportBucket) entry(tag uint32, now Instant) *reportEntry {
	victim := &b.entries[0]
	for i := range b.entries {
		e := &b.entries[i]
		if e.age(now) >= ReportWait {
			*e = reportEntry{}
		}
		if e.tag == tag {
			return e
		}
		if e.evictedBefore(victim, now) {
			victim = e
		}
	}
	*victim = reportEntry{tag: tag, second: secondOf(now)}
	return victim
}

// evictedBefore orders entries for eviction: unused ones, then those without claims, and the oldest
// first. So a flood of other keys can't hide the reports of slow responses for good.
func (e *reportEntry) evictedBefore(other *reportEntry, now Instant) bool {
	switch {
	case e.tag == 0 || other.tag == 0:
		return other.tag != 0
	case e.claimed != other.claimed:
		return other.claimed
	}
	return e.age(now) > other.age(now)
}

// age may be negative, because callers read the clock before they get the lock.
func (e *reportEntry) age(now Instant) time.Duration {
	return time.Duration(int32(secondOf(now)-e.second)) * time.Second
}

func secondOf(now Instant) uint32 { return uint32(now.floorMillis() / 1000) }
