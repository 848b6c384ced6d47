package limiter

import (
	"math"
	"sync"
	"time"
)

// ReportWait is how long a key expects reports after its latest request.
const ReportWait = time.Hour

const (
	reportBuckets     = 1 << 15
	reportBucketSize  = 8
	reportWaitSeconds = int32(ReportWait / time.Second)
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
	claimed  bool   // the key had hits that didn't fit
	allowed  bool   // the key had a request. With claimed it is known to get reports
}

// Reports returns the reports that this node expects.
func (t *Table) Reports() *ExpectedReports { return &t.reports }

// Expect records that a request of the key was allowed at now.
func (r *ExpectedReports) Expect(k Key, now Instant) {
	b, tag := r.bucket(k)
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entry(tag, secondOf(now))
	e.second, e.allowed = secondOf(now), true
	if e.requests < math.MaxUint16 {
		e.requests++
	}
}

// Withdraw undoes Expect for a request that was denied after all.
func (r *ExpectedReports) Withdraw(k Key, now Instant) {
	b, tag := r.bucket(k)
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.find(tag, secondOf(now)); e != nil && e.requests > 0 {
		e.requests--
		e.allowed = e.requests > 0 || e.claimed
	}
}

// Tracks reports whether a request of the key is remembered at now, even one that was claimed.
func (r *ExpectedReports) Tracks(k Key, now Instant) bool {
	b, tag := r.bucket(k)
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.find(tag, secondOf(now))
	return e != nil && e.allowed
}

// Claim reports whether the key expects a report at now. Each request can be claimed once, so one
// request doesn't turn all later retries of an expensive request into reports.
func (r *ExpectedReports) Claim(k Key, now Instant) bool {
	b, tag := r.bucket(k)
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entry(tag, secondOf(now))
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

// find returns the entry with the tag, or nil if that has expired or is missing.
func (b *reportBucket) find(tag, second uint32) *reportEntry {
	for i := range b.entries {
		if e := &b.entries[i]; e.tag == tag && e.age(second) < reportWaitSeconds {
			return e
		}
	}
	return nil
}

// entry returns the entry with the tag. If that has expired or is missing, it starts a new one,
// which may evict another.
func (b *reportBucket) entry(tag, second uint32) *reportEntry {
	victim, highest := 0, int32(math.MinInt32)
	for i := range b.entries {
		e := &b.entries[i]
		if e.tag == tag {
			if e.age(second) < reportWaitSeconds {
				return e
			}
			victim = i
			break
		}
		if rank := e.evictionRank(second); rank > highest {
			victim, highest = i, rank
		}
	}
	b.entries[victim] = reportEntry{tag: tag, second: second}
	return &b.entries[victim]
}

// evictionRank is highest for the entry to evict first. After unused and expired entries come those
// without a request, so denied requests displace at most one other entry of a bucket. Keys with
// both requests and claims come last, so a flood of other keys can't hide slow responses for good.
// Within each class, older entries go first.
func (e *reportEntry) evictionRank(second uint32) int32 {
	age := e.age(second)
	switch {
	case e.tag == 0 || age >= reportWaitSeconds:
		return math.MaxInt32
	case !e.allowed:
		return age + 2*reportWaitSeconds
	case e.claimed:
		return age
	}
	return age + reportWaitSeconds
}

// age is in seconds. It may be negative, because callers read the clock before they get the lock.
func (e *reportEntry) age(second uint32) int32 { return int32(second - e.second) }

func secondOf(now Instant) uint32 { return uint32(now.floorMillis() / 1000) }
