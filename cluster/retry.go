package cluster

import (
	"sync"
	"time"

	"github.com/overten/sluice/internal/bitset"
	"github.com/overten/sluice/limiter"
)

// A call that can neither be decided nor forwarded tries again when a route has changed, or else after firstRetry, and
// then each time after twice as long, up to slowestRetry. While many requests wait, as when a node is gone, each waits
// retryShare for every one of them: so they take less than half a processor, and the node still hears the others.
const (
	firstRetry   = 2 * time.Millisecond
	slowestRetry = 16 * time.Millisecond
	retryShare   = 20 * time.Microsecond
	maxShared    = 100 * time.Millisecond // however many wait
)

// slower returns the delay of the try after one that came after delay.
func slower(delay time.Duration) time.Duration { return min(2*delay, slowestRetry) }

// A waitList collects the calls of one try that must go to tryLater. A permit or a route can arrive
// at any moment, so later calls for the same partitions wait too, to keep those of a key in order.
type waitList struct {
	calls      []int // indexes in request.calls
	partitions bitset.Set[limiter.PartitionID]
}

func (w *waitList) add(r *request, calls ...int) {
	w.calls = append(w.calls, calls...)
	for _, i := range calls {
		w.partitions.Add(r.calls[i].Key.Partition)
	}
}

// retries has the calls of a request that wait for their next try. They are tried together, so that those of one holder share a
// message, and none waits for calls that are still at other nodes.
type retries struct {
	mu      sync.Mutex // guards what follows
	waiting []int
	pausing bool          // a goroutine will take them
	delay   time.Duration // of the last try
}

// tryLater has calls tried again. It does not block. changed is what n.routesChanged was before they were last tried, so that no
// change since is missed. calls are indexes in r.calls. A goroutine tries them until each is answered or forwarded. It locks
// r.retries.mu.
func (r *request) tryLater(changed *chan struct{}, calls ...int) {
	s := &r.retries
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, calls...)
	if !s.pausing {
		s.pausing, s.delay = true, max(slower(s.delay), firstRetry)
		go r.retry(changed, s.delay)
	}
}

// retry waits until changed is closed or r.ctx ends, at most for delay, or longer if many requests wait. Then it tries all calls
// in r.retries once, and passes those that must wait again to tryLater. Only tryLater starts it, as a goroutine.
func (r *request) retry(changed *chan struct{}, delay time.Duration) {
	n, s := r.node, &r.retries
	n.retrying.Add(1)
	defer n.retrying.Add(-1)
	r.pause(changed, r.sharedDelay(delay))
	s.mu.Lock()
	calls := s.waiting
	s.waiting, s.pausing = nil, false
	s.mu.Unlock()
	changed = n.routesChanged.Load()
	var waiting waitList
	if r.try(calls, n.Clock(), &waiting); len(waiting.calls) > 0 {
		r.tryLater(changed, waiting.calls...)
	}
}

// sharedDelay returns how long the request waits for its next try: delay, or longer if many other requests wait too, but not beyond
// the first deadline of its calls.
func (r *request) sharedDelay(delay time.Duration) time.Duration {
	shared, now := min(time.Duration(r.node.retrying.Load())*retryShare, maxShared), r.node.Clock()
	for _, c := range r.calls {
		shared = min(shared, c.Deadline.Sub(now))
	}
	return max(delay, shared)
}

// pause blocks until changed is closed or the request's context ends, for delay at most.
func (r *request) pause(changed *chan struct{}, delay time.Duration) {
	select {
	case <-*changed:
	case <-time.After(delay):
	case <-r.ctx.Done():
	}
}
