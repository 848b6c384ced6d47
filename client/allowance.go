package client

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"
	"sync"
	"time"
)

// The defaults of an [Allowance], in requests a second.
const (
	DefaultAllowancePerKey = 10
	DefaultAllowanceTotal  = 1000
)

// maxAllowance also limits the number of keys that are tracked, to five times as many.
const maxAllowance = 1_000_000

// An Allowance limits how many requests fail open. Both rates count requests, whatever they cost,
// and may be up to 1,000,000.
type Allowance struct {
	// PerKey is how many requests of one key pass each second. Twice as many may come in a burst.
	// 0 means DefaultAllowancePerKey.
	PerKey int
	// Total is how many requests of all keys together pass each second, and in a burst. 0 means
	// DefaultAllowanceTotal.
	Total int
}

// WithAllowance limits the requests and runs that [FailOpen] and [FailOpenRefused] let pass without
// a decision. Those beyond the allowance fail as with [FailClosed]. Without this option there is no
// limit. Requests that the limiter decides never count.
//
// Each Client counts by itself. A request with an Organization counts for that, in place of its key.
// A call of CheckAll or AcquireAll counts for its first key. A check
// with Cost(0) and no meters needs room in the allowance, and takes nothing from it. So does a
// read of usage: a call whose checks all have Explain, Cost(0) and 0 units of each meter.
func WithAllowance(a Allowance) Option {
	return func(o *options) {
		if min(a.PerKey, a.Total) < 0 || max(a.PerKey, a.Total) > maxAllowance {
			o.refuse(fmt.Sprintf("WithAllowance: PerKey is %d and Total is %d; both must be from 0 to %d", a.PerKey, a.Total, maxAllowance))
		}
		o.allowance = &a
	}
}

// readsUsage reports whether r asks for the numbers of each window, and takes nothing.
func (r *CheckRequest) readsUsage() bool { return r.Explain && r.countsNothing() }

// readsUsage reports whether all requests of g do. Those for leases never do.
func (g *group) readsUsage() bool {
	return g.runs == nil && !slices.ContainsFunc(g.checks, func(r CheckRequest) bool { return !r.readsUsage() })
}

// A rate is a token bucket, whose state is the time at which it is full again.
type rate struct {
	interval time.Duration // between two requests
	burst    time.Duration // how long an empty bucket takes to fill
}

// take returns when a bucket is full again after a request at now, and whether it had room.
func (r rate) take(fullAt, now time.Duration) (time.Duration, bool) {
	fullAt = max(fullAt, now) + r.interval
	return fullAt, fullAt-now <= r.burst
}

// allowances counts the requests that fail open. A nil *allowances has no limit.
type allowances struct {
	perKey, total rate
	seed          maphash.Seed
	born          time.Time // the times below count from it

	mu          sync.Mutex // guards the rest
	totalFullAt time.Duration
	// The buckets of keys, by their hashes. A bucket is full again before its map is dropped.
	recent, older map[uint64]time.Duration
	rotatedAt     time.Duration
}

func newAllowances(a *Allowance) *allowances {
	if a == nil {
		return nil
	}
	newRate := func(perSecond, seconds int) rate {
		interval := time.Second / time.Duration(perSecond)
		return rate{interval, interval * time.Duration(perSecond*seconds)}
	}
	return &allowances{
		perKey: newRate(cmp.Or(a.PerKey, DefaultAllowancePerKey), 2), total: newRate(cmp.Or(a.Total, DefaultAllowanceTotal), 1),
		seed: maphash.MakeSeed(), born: time.Now(), recent: map[uint64]time.Duration{},
	}
}

// take reports whether a request of key may pass, and if so counts it, unless it is a peek. A
// rejected request counts nowhere, so one busy key can't use up the total.
func (a *allowances) take(key countedKey, peek bool) bool {
	if a == nil {
		return true
	}
	hash := key.hash(a.seed)
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Since(a.born)
	if now-a.rotatedAt >= a.perKey.burst {
		a.older, a.recent, a.rotatedAt = a.recent, map[uint64]time.Duration{}, now
	}
	keyFullAt, keyHasRoom := a.perKey.take(max(a.recent[hash], a.older[hash]), now)
	totalFullAt, totalHasRoom := a.total.take(a.totalFullAt, now)
	if !keyHasRoom || !totalHasRoom {
		return false
	}
	if !peek {
		a.recent[hash], a.totalFullAt = keyFullAt, totalFullAt
	}
	return true
}
