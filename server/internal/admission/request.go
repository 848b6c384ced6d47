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
// that it reaches package decide through any handler. The fields must not change once it is in use.
// Except for those of the context, only one goroutine at a time may call its methods.
type Request struct {
	context.Context
	Flow    *Flow
	Arrived time.Time     // at the socket
	Timeout time.Duration // from Arrived
	// SocketBacklog is how many gRPC calls have recently been in the connection's socket at once.
	SocketBacklog int
	// Acquires says that the call asks for a lease. That costs about as much as a second call, because
	// the response waits for the replica.
	Acquires bool
	// Streamed says that this is a message of a stream, which costs much less than a call.
	Streamed bool
	// RejectLate has the call wait in the queue before it is rejected. It is for HTTP/2 calls that are parsed
	// either way. An early rejection would only bring the next call sooner.
	RejectLate bool
	// BesideFloods says that the node keeps up with this connection, but can't even read all that others
	// send. Rejecting the call early would not help, and its retries would make its caller a flood too.
	BesideFloods bool
	// Retried says that an earlier try may have been counted. The call goes ahead like those of a quiet
	// flow, because a rejection would fail a request that the customer has paid for.
	Retried bool

	claimed, rejected bool
	bypassed          bool        // see Controller.Bypass
	abandoned         bool        // its caller has given up, or may have
	fillsRound        bool        // see queue.hasTimeFor
	decided           int32       // checks
	controller        *Controller // nil until it is submitted
	job               *job        // nil unless the node was busy

	socketRead <-chan struct{} // see Socket.ExpectCancellation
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

// IsStale reports whether the call has waited so long that even an idle node would be too late.
func (r *Request) IsStale(now time.Time) bool {
	return now.Sub(r.Arrived) > shareOf(r.Timeout, maxShare)
}

// IsExpired reports whether the call's timeout has passed, or it was rejected because its caller may
// have given up.
func (r *Request) IsExpired(now time.Time) bool {
	return r.abandoned || now.Sub(r.Arrived) >= r.Timeout
}

// IsSubmitted reports whether the request was passed to [Controller.Submit].
func (r *Request) IsSubmitted() bool { return r.controller != nil }

// FoundBusy reports whether the node was busy when the request was submitted. Only then can Wait
// block for longer than it takes to read the socket.
func (r *Request) FoundBusy() bool { return r.job != nil || r.rejected }

// Wait blocks until a submitted request may start, and starts it. It returns false if the request is
// rejected.
func (r *Request) Wait() bool {
	if !r.AwaitTurn() {
		return false
	}
	if r.job != nil {
		r.job.inFlight = true
		r.controller.queue.pace.inFlight.Add(1)
	}
	return true
}

// AwaitTurn is Wait for a port that has yet to parse the call. The request doesn't start, so the port
// may drop it, or replace its Context.
func (r *Request) AwaitTurn() bool {
	if r.rejected {
		return false
	}
	r.awaitCancellation()
	if r.job == nil {
		return time.Since(r.Arrived) <= shareOf(r.Timeout, maxShare)
	}
	if r.job.started.IsZero() {
		<-r.job.changed
	}
	r.job.started = time.Now()
	if r.rejected = r.job.rejected.Load() || r.job.started.Sub(r.Arrived) > r.job.maxWait; r.rejected {
		r.Leave()
	}
	return !r.rejected
}

// Abandon rejects a request after AwaitTurn, because its caller has given up without ending its context.
func (r *Request) Abandon() {
	r.rejected, r.abandoned = true, true
	c, now := r.controller, time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue.tolerances.of(r).lower(now)
	c.queue.noteRejection(r, r.cost(1), now)
	c.overloaded.Store(c.queue.isOverloaded(now))
}

// WasPaused reports whether a rejected request became late in a pause of the node, and not through
// overload. Its caller should then try another node.
func (r *Request) WasPaused() bool {
	c := r.controller
	if c.overloaded.Load() {
		return false
	}
	c.mu.Lock() // the round that rejected the request may not have published its state yet
	defer c.mu.Unlock()
	return !c.overloaded.Load()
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

// End says that the call is over, or waits for something other than the cluster. Call it if Wait has
// returned true. answered says that the call has a decision. Further calls do nothing.
func (r *Request) End(answered bool) {
	if j := r.job; j != nil && j.inFlight {
		j.inFlight = false
		now := time.Now()
		r.controller.mu.Lock()
		defer r.controller.mu.Unlock()
		r.controller.queue.end(j, answered, now)
	}
}
