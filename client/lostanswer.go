package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// An Acquire whose answer was lost may have taken a slot that no caller knows of. Left alone, it would keep a key with one
// or two runs from working for the lease's time to live, which is 30 s as a rule and may be 10 minutes.

const (
	// retryGrace is how long the slot stays for a caller that tries again, and gets it without paying twice.
	retryGrace = 100 * time.Millisecond

	freeTimeout  = time.Second     // of each call that frees such a slot
	maxFreePause = 2 * time.Second // between these calls

	// maxLostRuns bounds the goroutines that free slots during an outage. Further slots stay taken until they expire.
	maxLostRuns = 1000
)

var errLostAnswer = errors.New("the answer to Acquire was lost")

// freeLostRun frees the slot that run may have taken, in the background and even if ctx ends. It stops when a newer call
// takes the run over, or the lease must have expired; once the client is being closed it tries a last time, and Close waits
// for that. A slot that may stay taken is added to c.unfreed. The caller must hold l, the lock of the run, and keeps it. run
// is the request whose answer was lost. It becomes l.lost, and a retry then gets its Attempt. freeLostRun does not block.
func (c *Client) freeLostRun(ctx context.Context, l *runLock, run *sluicev1.AcquireRequest) {
	l.failedOpen = l.failedOpen && l.lost.GetAttempt() == run.GetAttempt() // a retry is about the same lease
	l.lost, l.attempt = run, run.GetAttempt()
	ttl := millis(run.GetTtlMs())
	expires := time.Now().Add(ttl)
	if run.GetWithoutSlot() || len(run.GetMeters()) > 0 || run.GetRequestCost() > 1 {
		// A slot frees itself, but reserved units would stay counted for their whole window. A single
		// request isn't worth one of the maxLostRuns for that long.
		expires = expires.Add(maxLeaseExtension)
	}
	c.runLocks.use(l.key)
	end := func(free bool) {
		if !free {
			c.unfreed.add(earlier(expires, time.Now().Add(ttl)), errLostAnswer)
		}
		c.lostRuns.Add(-1)
		l.endUse()
	}
	started := c.lostRuns.Add(1) <= maxLostRuns && c.spawn(func() {
		ctx, cancel := context.WithDeadline(inScope(ctx, c.releasing), expires)
		defer cancel()
		free, open := false, true
		for pause := retryGrace; !free && open && ctx.Err() == nil; pause = min(2*pause, maxFreePause) {
			open = sleep(c.background, pause)
			if l.lock(ctx, expires) == nil {
				free = l.lost != run || c.releaseRun(ctx, l)
				l.unlock()
			}
		}
		end(free)
	})
	if !started {
		end(false)
	}
}

// releaseRun asks for the run l.lost again, which returns the lease that it has, and releases that. It returns true if
// nothing is left to free, also if somebody else knows of the run, which then keeps its slot. It returns false if the slot
// may still be taken: try again later. The caller must hold l, and unlocks it. l.lost must not be nil, and stays set. releaseRun
// blocks for two calls of the limiter, each freeTimeout at most.
//
// Of all errors only FAILED_PRECONDITION proves that the slot is free: the lease has ended. A refusal says nothing about the
// slot, as the token may have expired, or the policy may have changed, since the lost call.
func (c *Client) releaseRun(ctx context.Context, l *runLock) bool {
	run := l.lost
	// The slot has no key, so its release drops no remembered denial: the lost call may have taken nothing.
	s := &slot{client: c, partition: c.topology.Load().partition(countedKeyOfRun(run)), used: unused(run.GetMeters())}
	if run.GetRequestCost() > 0 && !l.failedOpen {
		s.cost = Cost(0)
	}
	again := &sluicev1.AcquireRequest{
		Key: run.GetKey(), Tier: run.GetTier(), Organization: run.GetOrganization(), Quota: run.GetQuota(),
		RunId: run.GetRunId(), TaskId: run.GetTaskId(), Attempt: run.GetAttempt(), WithoutSlot: run.GetWithoutSlot(),
		// If the lost call took no slot, this one takes it only briefly.
		SeekLostLease: true, TtlMs: uint32(minTTL.Milliseconds()),
	}
	if again.WithoutSlot {
		again.RequestCost, s.cost = Cost(1), Cost(0) // a cost is required, and is given back
	}
	res, e := invoke(ctx, c, c.routeTo(ctx, s.partition, freeTimeout), sluicev1.RateLimiterServiceClient.Acquire, again)
	if e != nil {
		return e.GRPC == codes.FailedPrecondition
	}
	if res.GetReason() == sluicev1.Reason_REASON_LOOKUP_PENDING {
		return false // the node hasn't asked the holder
	}
	s.id = res.GetLeaseId()
	if !res.GetGranted() || res.GetJoined() || c.renewals.holds(s.id) {
		return true // there is no slot, or it belongs to a run that somebody knows of
	}
	l.attempt = 0 // its lease ends here, and nodes refuse it afterwards
	e = s.release(ctx, freeTimeout, false)
	return e == nil || errors.Is(e, ErrNotSettled)
}

// A runKey identifies a run.
type runKey struct {
	key   namedKey
	runID string
}

func runKeyOf(run *sluicev1.AcquireRequest) runKey {
	return runKey{namedKeyOf(run.GetKey(), run.GetTier()), run.GetRunId()}
}

// A runLock lets one call at a time speak to the limiter about a run. Without it freeLostRun could release the lease that a
// retry was just granted, and that run would work without a slot.
type runLock struct {
	of     *runLocks
	key    runKey
	users  int           // guarded by of.mu
	locked chan struct{} // has room for one element, which it has while somebody holds the lock

	// The rest may be used only while holding the lock.

	lost    *sluicev1.AcquireRequest // the last request whose answer was lost; nil: no slot is left to free
	attempt uint64                   // with which a retry gets the lease of lost; 0: there is none

	failedOpen bool // the fail policy has let the run of lost start, so its RequestCost stays counted
}

// runLocks has the lock of each run that is in use. The zero value has none.
type runLocks struct {
	mu    sync.Mutex // guards locks
	locks map[runKey]*runLock
}

// use returns the lock of a run without taking it, and makes one if there is none. The caller must call its endUse once when
// it no longer needs the lock. Until then all callers get the same lock for key. use locks r.mu.
func (r *runLocks) use(key runKey) *runLock {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.locks == nil {
		r.locks = map[runKey]*runLock{}
	}
	l := r.locks[key]
	if l == nil {
		l = &runLock{of: r, key: key, locked: make(chan struct{}, 1)}
		r.locks[key] = l
	}
	l.users++
	return l
}

// endUse must be called once for each call of runLocks.use. The last call forgets l. endUse locks l.of.mu. It does not unlock l:
// do that before.
func (l *runLock) endUse() {
	l.of.mu.Lock()
	defer l.of.mu.Unlock()
	if l.users--; l.users == 0 {
		delete(l.of.locks, l.key)
	}
}

// lock blocks until it has taken l, and returns nil: the caller must then call unlock. It takes a free lock even if ctx has
// ended. If somebody else holds l up to the time until, or until ctx ends, it returns a context's error. l must be in use:
// between runLocks.use and endUse.
func (l *runLock) lock(ctx context.Context, until time.Time) error {
	select {
	case l.locked <- struct{}{}:
		return nil
	default:
	}
	waiting, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	select {
	case l.locked <- struct{}{}:
		return nil
	case <-waiting.Done():
		return waiting.Err()
	}
}

func (l *runLock) unlock() { <-l.locked }

// nextAttempt returns the number by which the limiter tells a retry from a new call: that of the call whose answer was
// lost, or else a new one each time. The caller must hold l.
func (l *runLock) nextAttempt() uint64 { return cmp.Or(l.attempt, 1+rand.Uint64N(math.MaxUint64)) }

// takeOver notes that the caller, who must hold l, has the run's lease: freeLostRun leaves it alone from now on.
func (l *runLock) takeOver() { l.lost, l.attempt = nil, 0 }
