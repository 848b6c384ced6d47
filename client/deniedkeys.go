package client

import (
	"hash/maphash"
	"sync/atomic"
	"time"
)

// An overloaded node rejects most calls of a flood, and failing open would let those through. A
// lasting denial doesn't prevent that: with a limit of 10 a second it ends within a second, and a
// concurrency limit has no known wait. So the client also remembers which keys were denied, and
// these fail closed during overload. They get the error, because a node might have allowed the call.
//
// An allowed call doesn't clear a key, because a flood gets those too. A rejected call keeps the key
// in the table, because a node that sees only a part of a flood may never deny it again.

const (
	// deniedKeyTTL is how long a key is remembered after its last denial or rejected call.
	deniedKeyTTL = 10 * time.Second

	// overloadTTL is how long after a rejection other failures, such as timeouts, count as overload.
	overloadTTL = time.Second

	deniedKeySets = 1 << 12
)

// A deniedKey is an entry for one key in one tier. It is never that of the key's organization, because
// a revoked key must not make the others fail closed. Two keys may race for an entry, and the one
// that loses is stored by its next denial.
type deniedKey struct {
	hash  atomic.Uint64
	until atomic.Int64 // counted from denials.born
}

type deniedKeySet [denialWays]deniedKey

// deniedKeyOf returns the entry of r's key and tier, or else the entry to replace, and r's hash.
func (d *denials) deniedKeyOf(r *CheckRequest) (entry *deniedKey, hash uint64) {
	hash = maphash.Comparable(d.seed, [2]uint64{maphash.String(d.seed, r.Key), maphash.String(d.seed, r.tier())})
	set := &d.deniedKeys[hash%deniedKeySets]
	entry = &set[0]
	for i := range set {
		if set[i].hash.Load() == hash {
			return &set[i], hash
		}
		if set[i].until.Load() < entry.until.Load() {
			entry = &set[i]
		}
	}
	return entry, hash
}

// noteDeniedKey remembers that a node denied r. It ignores the reasons that well-behaved keys get
// too. For example, a reservation learns a meter's limit from CostExceedsLimit.
func (d *denials) noteDeniedKey(r *CheckRequest, reason Reason) {
	if d != nil && (reason == RateLimited || reason == ConcurrencyLimited || reason == KeyRevoked || reason == KeySuspended) {
		entry, hash := d.deniedKeyOf(r)
		entry.hash.Store(hash)
		entry.until.Store(int64(time.Since(d.born) + deniedKeyTTL))
	}
}

func (d *denials) noteRejection(now time.Time) {
	if d != nil {
		raise(&d.overloadedUntil, int64(now.Sub(d.born)+overloadTTL))
	}
}

// failsClosed reports whether r, whose call failed with e, must not fail open. If so, it keeps the
// key for another deniedKeyTTL. Call it even if a lasting denial covers r, so that the key is still
// known when that denial ends.
func (d *denials) failsClosed(r *CheckRequest, e *Error, now time.Time) bool {
	if d == nil {
		return false
	}
	at := int64(now.Sub(d.born))
	if !e.overloaded && at >= d.overloadedUntil.Load() {
		return false
	}
	entry, hash := d.deniedKeyOf(r)
	if entry.hash.Load() != hash || at >= entry.until.Load() {
		return false
	}
	raise(&entry.until, at+int64(deniedKeyTTL))
	return true
}
