package admission

import (
	"sync"
	"time"
)

// A renewal needs no admission, but it does need one of its connection's streams. When they are all in
// use, it waits in the client, behind a number of calls that the node can't see. This file has the
// rule by which a node rejects those calls before a lease expires.

const (
	// With so many calls in the queue, a gRPC connection is nearly out of streams.
	blockingCalls = 384
	// A blockage is over after a break of this length.
	blockageBreak = 2 * longestRound
)

// A blockage is a period in which a connection is nearly out of streams, or isn't being read.
type blockage struct{ since, lastCall time.Time }

// extend adds a call to the blockage, or starts a new one. It returns how long the blockage has lasted.
func (b *blockage) extend(now time.Time) time.Duration {
	if now.Sub(b.lastCall) > blockageBreak {
		b.since = now
	}
	b.lastCall = now
	return now.Sub(b.since)
}

// leases describes those that a connection may still renew. It is safe for concurrent use.
type leases struct {
	mu             sync.Mutex
	shortest       time.Duration // TTL
	shortestExpiry time.Time
	lastExpiry     time.Time
}

func (l *leases) note(ttl time.Duration, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	expiry := now.Add(ttl)
	if ttl <= l.shortest || now.After(l.shortestExpiry) {
		l.shortest, l.shortestExpiry = ttl, expiry
	}
	if expiry.After(l.lastExpiry) {
		l.lastExpiry = expiry
	}
}

// shortestTTL returns false if all leases have expired.
func (l *leases) shortestTTL(now time.Time) (ttl time.Duration, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.shortest, now.Before(l.lastExpiry)
}

// delaysRenewals reports whether an arriving call must be rejected so that renewals get through.
//
// In a surge, the calls in the client take several times as long to serve as they took to pile up. But
// none of them waits beyond its deadline, so those with a short one are harmless.
func (q *queue) delaysRenewals(r *Request, now time.Time) bool {
	f := r.Flow
	if f.backlog.calls < blockingCalls && !q.pauses(f) {
		return false
	}
	blocked := f.blockage.extend(now)
	if ttl, ok := f.leases.shortestTTL(now); ok && blocked > ttl/8 {
		_, hasDeadline := r.Context.Deadline()
		return !hasDeadline && !r.shared || r.Timeout > ttl/4
	}
	return false
}
