package admit

import (
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client"
)

// recheckAfter is how long an entry of openStrikes is trusted. After that, one request sends its strike
// to the nodes. The others keep using the entry until it is replaced, or twice as old.
const recheckAfter = time.Second

// openStrikes is a cache that protects the nodes from a flood of strikes (see [Lockout]). The strike that
// starts a lock stays open as a reservation, and the nodes reject further strikes for the same key and
// limit. After one such rejection, denied requests find the strike here and don't send theirs.
//
// It holds hashes, never keys, and is safe for concurrent use. Two strikes with the same slot evict
// each other.
type openStrikes struct {
	seed  maphash.Seed
	slots [4096]atomic.Pointer[openStrike]
}

type openStrike struct {
	id         uint64
	lock       client.MeterState // the lockout's meter, as the nodes reported it
	seen       time.Time         // when they reported it
	until      time.Time
	rechecking atomic.Bool
}

func (s *openStrikes) slotOf(run *client.AcquireRequest) (slot *atomic.Pointer[openStrike], id uint64) {
	id = maphash.Comparable(s.seed, [...]string{run.Key, run.Tier, run.RunID})
	return &s.slots[id%uint64(len(s.slots))], id
}

// add records that the nodes have rejected the strike run. wait is how long the exceeded limit stays
// full. The entry expires by then, because the open strike does too.
func (s *openStrikes) add(run *client.AcquireRequest, lock client.MeterState, wait time.Duration) {
	slot, id := s.slotOf(run)
	now := time.Now()
	slot.Store(&openStrike{id: id, lock: lock, seen: now, until: now.Add(min(wait, 2*recheckAfter))})
}

// find reports whether the nodes would reject the strike run, and if so returns the state of the
// lockout's meter. If it returns false, the caller must send the strike.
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
	lock.Reset, lock.RetryAfter, lock.FullRetryAfter = lockWait(lock)-age, 0, 0
	return lock, true
}
