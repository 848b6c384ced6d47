package admit

import (
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client"
)

// recheckAfter is how long a strike is assumed to be open without asking the nodes. After that, one request asks, and
// the others rely on the old answer for at most as long again.
const recheckAfter = time.Second

// openStrikes remembers the strikes that the nodes have rejected because one with the same ID is open. Without it,
// each request of a flood would send its strike again, even if its denial came from the client's cache.
//
// It holds hashes, never keys, and is safe for concurrent use. Strikes that share a slot replace each other, which
// only costs calls.
type openStrikes struct {
	seed  maphash.Seed
	slots [4096]atomic.Pointer[openStrike]
}

type openStrike struct {
	id         uint64
	lock       client.MeterState // of the lockout's meter at the time seen
	seen       time.Time
	until      time.Time
	rechecking atomic.Bool
}

func (s *openStrikes) slotOf(run *client.AcquireRequest) (slot *atomic.Pointer[openStrike], id uint64) {
	id = maphash.Comparable(s.seed, [...]string{run.Key, run.Tier, run.RunID})
	return &s.slots[id%uint64(len(s.slots))], id
}

// add remembers that run is open. It stays open until the exceeded limit has room again, which is after wait.
func (s *openStrikes) add(run *client.AcquireRequest, lock client.MeterState, wait time.Duration) {
	slot, id := s.slotOf(run)
	now := time.Now()
	slot.Store(&openStrike{id: id, lock: lock, seen: now, until: now.Add(min(wait, 2*recheckAfter))})
}

// find returns the present state of the lockout's meter if run is known to be open. If it returns false, the caller
// must send the strike.
func (s *openStrikes) find(run *client.AcquireRequest) (client.MeterState, bool) {
	slot, id := s.slotOf(run)
	known, now := slot.Load(), time.Now()
	if known == nil || known.id != id || !now.Before(known.until) {
		return client.MeterState{}, false
	}
	age := now.Sub(known.seen)
	if age >= recheckAfter && known.rechecking.CompareAndSwap(false, true) {
		return client.MeterState{}, false
	}
	lock := known.lock
	return client.MeterState{Limit: lock.Limit, Remaining: lock.Remaining, Reset: lockWait(lock) - age, ResetAt: lock.ResetAt}, true
}
