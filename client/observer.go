package client

import (
	"context"
	"errors"
	"time"
)

// An Observer has functions that a Client calls, for metrics and traces. Any of them may be nil. They are called from
// many goroutines, and calls of the client wait for them: they must return quickly, and must not call Close or
// Shutdown.
type Observer struct {
	// Decided is called once for each Check, Acquire, Start or Run, when its
	// answer is known and before the caller gets it: also if it is an error or a repeated denial.
	Decided func(context.Context, Observation)

	// Retried is called when a call is sent again because a node has failed or not answered yet. node is that node's
	// address, and why the reason. Calls that the client makes by itself, such as renewals of leases, count too.
	Retried func(ctx context.Context, node string, why error)

	// Outage is called with an error when the limiter stops deciding, and with nil when it decides again: once a second
	// at most. There is no call before the first outage, so a gauge should start with "decides".
	// A rejection by an overloaded node (ErrOverloaded) is not an outage.
	Outage func(why error)

	// LeaseLost is called when a run loses its slot before it was released, but not because of Close or Shutdown.
	// runID is empty if this client knows only the lease's id. The renewal of other leases waits until LeaseLost
	// returns.
	LeaseLost func(runID string, why error)
}

// WithObserver adds an observer. Several are called in the order in which they were added.
func WithObserver(o Observer) Option {
	return func(opts *options) { opts.observers = append(opts.observers, o) }
}

// An Observation is the answer to one request or run. It never has the key.
type Observation struct {
	Run       bool          // it is an answer to Acquire, Start or Run, and not to a check
	Tier      string        // as the caller gave it; (call) for all limits
	Allowed   bool          // the request may pass, or the run may start
	Reason    Reason        // of a denial
	Exactness Exactness     // Undecided: Allowed is what the fail policy says
	Cached    bool          // the client has repeated a denial, see Decision
	Err       error         // that the caller gets, or nil
	Took      time.Duration // how long the call took
}

// Outcome returns one word for a metric's label: allowed, undecided (also if the fail policy let the request pass),
// canceled if the caller gave up, the reason of a denial such as rate_limited, or, for any other error, its code such
// as invalid_api_key.
func (o Observation) Outcome() string {
	var e *Error
	switch {
	case errors.Is(o.Err, context.Canceled):
		return "canceled"
	case errors.As(o.Err, &e) && !undecided(e.GRPC):
		return string(e.Code)
	case o.Exactness == Undecided:
		return "undecided"
	case o.Allowed:
		return "allowed"
	}
	return o.Reason.String()
}

// observers are those of a client, usually none.
type observers []Observer

// decided calls Decided of each observer, and blocks until they return. Call it once for each answer, before the caller
// gets it.
func (os observers) decided(ctx context.Context, o Observation) {
	for i := range os {
		if f := os[i].Decided; f != nil {
			f(ctx, o)
		}
	}
}

// checked calls decided with d and err, the answer to a check that was made at asked. Call it as soon as the answer is
// known, as it measures how long the check took.
func (os observers) checked(ctx context.Context, asked time.Time, req *CheckRequest, d *Decision, err error) {
	os.decided(ctx, Observation{
		Tier: observedTier(req.Tier, req.Limits), Allowed: d.Allowed, Reason: d.Reason, Exactness: d.Exactness, Cached: d.Cached,
		Err: err, Took: time.Since(asked),
	})
}

// acquired calls decided with g and err, the answer to an Acquire that was made at asked. Call it as soon as the answer
// is known, as it measures how long the call took.
func (os observers) acquired(ctx context.Context, asked time.Time, req *AcquireRequest, g *Grant, err error) {
	os.decided(ctx, Observation{
		Run: true, Tier: observedTier(req.Tier, req.Limits), Allowed: g.Granted, Reason: g.Reason, Exactness: g.Exactness,
		Cached: g.Decision.Cached, Err: err, Took: time.Since(asked),
	})
}

// retried calls Retried of each observer. Call it when a call is sent again, and not when a try fails. node is the
// address of the node that failed or has not answered yet.
func (os observers) retried(ctx context.Context, node string, why error) {
	for i := range os {
		if f := os[i].Retried; f != nil {
			f(ctx, node, why)
		}
	}
}

// outage calls Outage of each observer; why is nil when the limiter decides again. Call it without the mu of
// Client.outage, as an observer may call the client.
func (os observers) outage(why error) {
	for i := range os {
		if f := os[i].Outage; f != nil {
			f(why)
		}
	}
}

// leaseLost calls LeaseLost of each observer. Call it without the mu of Client.renewals, as an observer may call the
// client.
func (os observers) leaseLost(runID string, why error) {
	for i := range os {
		if f := os[i].LeaseLost; f != nil {
			f(runID, why)
		}
	}
}
