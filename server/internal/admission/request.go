package admission

import (
	"context"
	"time"

	"github.com/overten/sluice/cluster"
)

// DefaultTimeout is the timeout of a call whose caller has named none.
const DefaultTimeout = 5 * time.Second

const (
	// yieldAfter is how many checks a batch decides before it lets other goroutines run.
	yieldAfter = 8 * cluster.TurnCalls
	// A batch that started this long ago no longer waits for other flows, because its decisions must
	// be returned before the node's permit ends.
	longestShared = 50 * time.Millisecond
)

// A Request is what a port knows about a call when it arrives. It is also the call's context, so
// that it reaches package decide through any handler. Except for those of the context, only one
// goroutine at a time may call its methods.
type Request struct {
	context.Context
	Work

	// These must not change once the request is submitted.
	Flow    *Flow
	Arrived time.Time     // at the socket
	Timeout time.Duration // from Arrived
	// Retried says that an earlier try may have been counted. The call goes ahead like those of a quiet
	// flow, because a rejection would fail a request that the customer has paid for.
	Retried bool

	// Set by a Conn.
	besideFloods bool            // the node keeps up with this connection, but not with several others
	socketRead   <-chan struct{} // see socket.expectCancellation

	controller *Controller // nil until it is submitted
	job        *job        // nil unless the node was busy
	outcome    Outcome
	claimed    bool
	abandoned  bool  // its caller has given up, or may have
	decided    int32 // checks
}

type requestKey struct{}

// Deadline returns when the caller gives up. The context may end later than that, because gRPC
// starts its timer only when it reads the call.
func (r *Request) Deadline() (time.Time, bool) { return r.Arrived.Add(r.Timeout), true }

// Value implements context.Context.
func (r *Request) Value(key any) any {
	if key == (requestKey{}) {
		return r
	}
	return r.Context.Value(key)
}

// Claim returns the Request in ctx, or nil if there is none. It returns each Request only once, so
// a request that takes several decisions can be rejected only before the first.
func Claim(ctx context.Context) *Request {
	r, ok := ctx.Value(requestKey{}).(*Request)
	if !ok || r.claimed {
		return nil
	}
	r.claimed = true
	return r
}

// Outcome returns why the request was rejected, or Admitted if it hasn't been so far.
func (r *Request) Outcome() Outcome { return r.outcome }

// IsStale reports whether the call has waited so long that even an idle node would be too late.
func (r *Request) IsStale() bool { return r.isStale(time.Now()) }

func (r *Request) isStale(now time.Time) bool {
	return now.Sub(r.Arrived) > shareOf(r.Timeout, maxShare)
}

// IsExpired reports whether the call's timeout has passed, or it was rejected because its caller may
// have given up.
func (r *Request) IsExpired() bool { return r.abandoned || time.Since(r.Arrived) >= r.Timeout }

// FoundBusy reports whether the node was busy when the request was submitted. Only then can Wait
// block for longer than it takes to read the socket.
func (r *Request) FoundBusy() bool { return r.job != nil || r.outcome != Admitted }

// NoteItems tells the request's flow what the call turned out to be: the report of a cost, or a check of
// a key that was just denied. Such calls are decided even if they are rejected.
func (r *Request) NoteItems(report, denied bool) {
	if report {
		r.Flow.reportedAt.Store(r.Arrived.Unix())
	}
	if r.FoundBusy() {
		r.Flow.noteKey(denied)
	}
}

// Wait blocks until a submitted request starts or is rejected. For one that has started, it also returns
// the time since its arrival.
func (r *Request) Wait() (outcome Outcome, waited time.Duration) {
	if waited = r.awaitTurn(); r.outcome == Admitted && r.job != nil {
		r.job.inFlight = true
		r.controller.queue.pace.inFlight.Add(1)
	}
	return r.outcome, waited
}

func (r *Request) awaitTurn() (waited time.Duration) {
	if r.outcome != Admitted {
		return 0
	}
	r.awaitCancellation()
	j := r.job
	if j == nil {
		if waited = time.Since(r.Arrived); waited > shareOf(r.Timeout, maxShare) {
			r.outcome = r.controller.unlessPaused(ReadLate)
		}
		return waited
	}
	if j.started.IsZero() {
		<-j.changed
	}
	j.started = time.Now()
	if r.outcome, waited = j.outcome, j.started.Sub(r.Arrived); r.outcome == Admitted && waited > j.maxWait {
		r.outcome = r.controller.unlessPaused(QueueTimeout) // its handler has woken up too late
		r.Leave()
	}
	return waited
}

// Share implements [cluster.Turn] for a batch that has started.
func (r *Request) Share() {
	r.decided += cluster.TurnCalls
	for j := r.job; j != nil && !j.has(int(r.decided)) && time.Since(j.started) < longestShared; {
		<-j.changed
	}
	if r.decided%yieldAfter == 0 {
		r.controller.Yield()
	}
}

// Leave takes the rest of a request out of the queue. It may be called more than once.
func (r *Request) Leave() {
	if j := r.job; j != nil && !j.has(j.cost) {
		r.controller.mu.Lock()
		defer r.controller.mu.Unlock()
		r.controller.queue.cancel(j)
	}
}

// End says that a call that has started is over, or waits for something other than the cluster.
// answered says that the call has a decision. For any other call, End does nothing.
func (r *Request) End(answered bool) {
	if j := r.job; j != nil && j.inFlight {
		j.inFlight = false
		now := time.Now()
		r.controller.mu.Lock()
		defer r.controller.mu.Unlock()
		r.controller.queue.end(j, answered, now)
	}
}
