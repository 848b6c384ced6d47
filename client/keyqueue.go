package client

import (
	"context"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

// One key has at most sharedSlots+ownSlots calls in flight. That fills two messages of a stream,
// and takes a node only a few milliseconds even as unary calls.
const (
	sharedSlots = 32
	ownSlots    = 96

	slotCounters = 1 << 12
)

// keyQueues limits how many calls of one key are in flight, so that another key's call never waits
// behind thousands of them in a connection or at a node. Further calls wait in the key's own queue.
//
// Most calls only increment a counter, which their key shares with others by its hash. A call that
// finds the counter full goes to the queue of exactly its key, which has slots of its own. So a
// quiet key never waits, even if it shares a counter with a busy one.
//
// A queue needs no maximum length: the callers' goroutines exist anyway, and each leaves at its
// deadline. What happens then depends on whether the queue was moving:
//
//   - If the key's calls get decisions, the key is too busy. The call is rejected under every policy.
//   - If they get none, the nodes have failed. The call ends after its normal timeout, and the fail
//     policy applies. But if it may wait for a slow cluster, it does so like the calls ahead of it.
type keyQueues struct {
	seed   maphash.Seed
	shared [slotCounters]atomic.Int32

	mu     sync.Mutex // guards queues, and the users of each
	queues map[uint64]*keyQueue
}

type keyQueue struct {
	key       uint64 // its hash
	users     int    // calls that have a slot or wait for one
	slots     chan struct{}
	born      time.Time
	decidedAt atomic.Int64 // when a call with one of the slots last got a response, counted from born
}

// A turn is a call's right to be in flight. Pass it to keyQueues.leave when the call has ended.
type turn struct {
	shared *atomic.Int32 // nil if the call has a slot of queue
	queue  *keyQueue
	waited bool
}

func newKeyQueues() *keyQueues {
	return &keyQueues{seed: maphash.MakeSeed(), queues: map[uint64]*keyQueue{}}
}

// enter blocks until a call of key may be sent. It extends limit by the time spent in a queue that
// moves. After an error there is no turn to leave.
func (qs *keyQueues) enter(ctx context.Context, key string, limit *timeLimit) (turn, *Error) {
	hash := maphash.String(qs.seed, key)
	counter := &qs.shared[hash%slotCounters]
	if counter.Add(1) <= sharedSlots {
		return turn{shared: counter}, nil
	}
	counter.Add(-1)
	q := qs.use(hash)
	select {
	case q.slots <- struct{}{}:
		return turn{queue: q}, nil
	default:
	}
	if !q.wait(ctx, limit) {
		qs.endUse(q)
		return turn{}, q.explain(errNoAnswer(ctx, time.Since(limit.begun)), limit.begun)
	}
	return turn{queue: q, waited: true}, nil
}

// leave ends the turn of a call that began at begun, and failed with e or, if e is nil, got a
// decision. It returns the error for the caller.
func (qs *keyQueues) leave(t turn, begun time.Time, e *Error) *Error {
	q := t.queue
	switch {
	case q == nil:
		t.shared.Add(-1)
		return e
	case e == nil || !undecided(e.GRPC): // a flood of invalid requests is no outage either
		q.decidedAt.Store(int64(time.Since(q.born)))
	case t.waited:
		e = q.explain(e, begun)
	}
	qs.giveBack(t)
	return e
}

// giveBack ends a turn that has waited in a queue, and says nothing about the nodes.
func (qs *keyQueues) giveBack(t turn) {
	<-t.queue.slots
	qs.endUse(t.queue)
}

func (qs *keyQueues) use(key uint64) *keyQueue {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.queues[key]
	if q == nil {
		q = &keyQueue{key: key, slots: make(chan struct{}, ownSlots), born: time.Now()}
		q.decidedAt.Store(int64(-maxBatchTimeout)) // long before any waiting call
		qs.queues[key] = q
	}
	q.users++
	return q
}

func (qs *keyQueues) endUse(q *keyQueue) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if q.users--; q.users == 0 {
		delete(qs.queues, q.key)
	}
}

func (q *keyQueue) lastDecision() time.Time { return q.born.Add(time.Duration(q.decidedAt.Load())) }

// wait blocks until it has a slot and returns true, or until limit or ctx ends. It makes the
// timeout count from the key's last decision.
func (q *keyQueue) wait(ctx context.Context, limit *timeLimit) bool {
	limit.delays.begin(time.Now())
	defer limit.delays.end()
	timer := time.NewTimer(nextLook(limit, time.Now()))
	defer timer.Stop()
	for from := limit.begun; ; {
		hasSlot := false
		select {
		case q.slots <- struct{}{}:
			hasSlot = true
		case <-timer.C:
		case <-ctx.Done():
			return false
		}
		if last := q.lastDecision(); last.After(from) {
			limit.extend(last.Sub(from))
			from = last
		}
		now := time.Now()
		// Rejections keep a queue from getting decisions too, and are no reason to wait.
		if limit.mayWait() && limit.left(now) <= 0 && !limit.room.rejected.isSince(now.Add(-time.Second)) {
			limit.waitIfAlive(queueWait)
		}
		left := limit.left(now)
		if hasSlot && left <= 0 {
			<-q.slots
		}
		if hasSlot || left <= 0 {
			return left > 0
		}
		timer.Reset(nextLook(limit, now))
	}
}

// nextLook returns how long a queued call can sleep. It pings if the call is slow.
func nextLook(limit *timeLimit, now time.Time) time.Duration {
	return limit.pingIfSlow(now, limit.deadline(now)).Sub(now)
}

// explain returns the error of a call that began at begun, waited in q, and then failed with e. If
// the key still got decisions in the second half of that time, the queue is to blame.
func (q *keyQueue) explain(e *Error, begun time.Time) *Error {
	if e.GRPC != codes.DeadlineExceeded || !q.lastDecision().After(begun.Add(time.Since(begun)/2)) {
		return e
	}
	busy := *e
	busy.Message, busy.queued = "too many calls of this key are waiting for a decision", true
	return &busy
}
