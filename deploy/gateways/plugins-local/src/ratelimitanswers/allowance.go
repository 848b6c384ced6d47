package ratelimitanswers

import (
	"fmt"
	"sync"
	"time"
)

// An Allowance says how many requests pass without a decision. Rates are per second. Requests without a valid key count as one key.
type Allowance struct {
	KeyRate, KeyBurst     int // for each API key
	TotalRate, TotalBurst int // for all keys together
}

func (a Allowance) check() error {
	var none Allowance
	if a == none {
		return nil
	}
	names := []string{"keyRate", "keyBurst", "totalRate", "totalBurst"}
	for i, n := range []int{a.KeyRate, a.KeyBurst, a.TotalRate, a.TotalBurst} {
		if n < 1 || n > 500000 {
			return fmt.Errorf("allowance.%s is missing or out of range: it must be a whole number from 1 to 500000", names[i])
		}
	}
	return nil
}

// buckets are the token buckets of an allowance. Each is stored as the time at which it will be full again.
//
// A key's bucket is stored only when a request passes, and is dropped once it must be full. So the total allowance also limits
// the memory: to 5,000 keys with the default numbers.
type buckets struct {
	allowance              Allowance
	keyToken, totalToken   time.Duration // the time to refill one token
	keyRefill, totalRefill time.Duration // the time to refill an empty bucket

	mu            sync.Mutex // guards the rest
	totalFullAt   time.Duration
	recent, older map[uint64]time.Duration // by the hash of the key; used since rotatedAt, and before
	rotatedAt     time.Duration
}

func newBuckets(a Allowance) *buckets {
	b := &buckets{allowance: a, recent: map[uint64]time.Duration{}, older: map[uint64]time.Duration{}}
	b.keyToken = time.Second / time.Duration(a.KeyRate)
	b.keyRefill = b.keyToken * time.Duration(a.KeyBurst)
	b.totalToken = time.Second / time.Duration(a.TotalRate)
	b.totalRefill = b.totalToken * time.Duration(a.TotalBurst)
	return b
}

// take takes a token from the key's bucket and one from the total, or neither, and reports whether it did.
func (b *buckets) take(keyHash uint64, now time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now-b.rotatedAt >= b.keyRefill {
		b.older = b.recent
		b.recent = map[uint64]time.Duration{}
		b.rotatedAt = now
	}
	keyFullAt := later(now, later(b.recent[keyHash], b.older[keyHash])) + b.keyToken
	totalFullAt := later(now, b.totalFullAt) + b.totalToken
	if keyFullAt-now > b.keyRefill || totalFullAt-now > b.totalRefill {
		return false
	}
	b.recent[keyHash] = keyFullAt
	b.totalFullAt = totalFullAt
	return true
}

func later(a, b time.Duration) time.Duration {
	if a > b {
		return a
	}
	return b
}
