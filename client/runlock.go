package client

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/limiter/contract"
)

// maxUnsettled is how many calls whose answers were lost are settled at a time: see Client.settle. Slots of further
// ones stay taken until their leases expire.
const maxUnsettled = 1000

// A runKey identifies a run.
type runKey struct {
	key   countedKey
	runID string
}

// runLocks lets only one call of Acquire at a time speak to the limiter about a run. Otherwise Client.settle, which
// frees the slot of a call whose answer was lost, could release the lease that a newer call was granted.
type runLocks struct {
	mu        sync.Mutex // guards the rest
	locks     map[runKey]*runLock
	unsettled int // lost calls that are being settled
}

// A runLock exists as long as any call uses it.
type runLock struct {
	users  int           // calls that have not ended; guarded by runLocks.mu
	locked chan struct{} // has room for one element, which it has while a call holds the lock

	// The rest may be used only while holding the lock.

	calls int // so far
	owner int // number of the last call that must see to the run's slot, because it has the lease or may have it
	// attempt is the number with which a call was sent whose answer was lost; 0: there is none. The next call uses it
	// again, and so gets the slot that the lost call may have taken without joining a run.
	attempt uint64
}

// A runCall is one call of Acquire as a user of its run's lock. It must end, by end or unlockAndEnd.
type runCall struct {
	locks  *runLocks
	key    runKey
	lock   *runLock
	number int
}

// lock waits until no other call holds the lock of req's run, and takes it. The call must end by unlockAndEnd, or by
// unlock and end. If the lock is not free by until, or ctx ends before, lock returns an error and no call: there is
// nothing to end. With NoJoin that error is ErrRunning, unless the caller has abandoned the call, which it made at asked.
func (r *runLocks) lock(ctx context.Context, req *AcquireRequest, asked, until time.Time) (*runCall, *Error) {
	key := runKey{countedKeyOf(req.Key, req.Tier), req.RunID}
	c := &runCall{locks: r, key: key, lock: r.use(key)}
	select {
	case c.lock.locked <- struct{}{}:
	default:
		waiting, cancel := context.WithDeadline(ctx, until)
		defer cancel()
		select {
		case c.lock.locked <- struct{}{}:
		case <-waiting.Done():
			c.end()
			if req.NoJoin && !isAbandoned(ctx, asked) {
				return nil, errRunning("another call for this run is under way")
			}
			return nil, &Error{
				Code: contract.ServiceUnavailable, GRPC: codes.DeadlineExceeded, cause: waiting.Err(),
				Message: "another call for this run is under way", RequestID: RequestID(ctx),
			}
		}
	}
	c.lock.calls++
	c.number = c.lock.calls
	return c, nil
}

// use returns the lock of a run, not locked, and counts the caller as a user of it. runCall.end must follow.
func (r *runLocks) use(key runKey) *runLock {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.locks == nil {
		r.locks = map[runKey]*runLock{}
	}
	l := r.locks[key]
	if l == nil {
		l = &runLock{locked: make(chan struct{}, 1)}
		r.locks[key] = l
	}
	l.users++
	return l
}

// attempt returns the number to send with the call, by which the limiter distinguishes a repeated call from a new one. It is
// that of the call whose answer was lost, or else a new one each time: so call attempt once. c must hold the lock.
func (c *runCall) attempt() uint64 { return cmp.Or(c.lock.attempt, 1+rand.Uint64N(math.MaxUint64)) }

// own makes c responsible for the run's slot: for earlier calls lockAgain returns false from then on. It also forgets
// the number of a call whose answer was lost, so that the next call gets a new one. c must hold the lock, and keeps it.
func (c *runCall) own() { c.lock.owner, c.lock.attempt = c.number, 0 }

// unlockAndEnd gives up the lock, which c must hold, and ends c: it must not be used afterwards.
func (c *runCall) unlockAndEnd() {
	c.unlock()
	c.end()
}

// unlock gives up the lock, which c must hold, so that other calls can take it. c may take it again by lockAgain, and
// must still end.
func (c *runCall) unlock() { <-c.lock.locked }

// lockAgain waits for the lock and returns true when the call holds it. It returns false, without the lock, if a newer
// call has become responsible for the slot, or if ctx ends first. The call must still end in both cases. c must
// have called own before.
func (c *runCall) lockAgain(ctx context.Context) bool {
	select {
	case c.lock.locked <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if c.lock.owner != c.number {
		c.unlock()
		return false
	}
	return true
}

// end ends a call that does not hold the lock. The call must not be used afterwards.
func (c *runCall) end() {
	c.locks.mu.Lock()
	defer c.locks.mu.Unlock()
	c.lock.users--
	if c.lock.users == 0 {
		delete(c.locks.locks, c.key)
	}
}

// beginSettling counts a lost call that is to be settled, and returns true: endSettling must follow. It returns false
// if maxUnsettled calls are being settled already. It settles nothing itself: see Client.settle.
func (r *runLocks) beginSettling() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unsettled == maxUnsettled {
		return false
	}
	r.unsettled++
	return true
}

// endSettling must be called once for each beginSettling that returned true, when the lost call is settled or given up.
func (r *runLocks) endSettling() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unsettled--
}
