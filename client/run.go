package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// A RunRequest asks whether a run may start: a request that holds one of its key's slots while it is worked on.
type RunRequest struct {
	// Key, Tier and Limits as in CheckRequest.
	Key, Tier string
	Limits    Limits `json:",omitzero"`
	// Cost of the run as a request, in units, as in CheckRequest. nil: 1. Cost(0): the run starts only if a cost of 1
	// would be allowed, and takes no units.
	Cost *uint32
	// AlreadyCounted says that your own check has allowed this request. The run then ignores Cost and the request
	// limits. Behind package httplimit it is not needed: with the request's context, the first run of the key
	// that costs 1 isn't counted again.
	AlreadyCounted bool `json:",omitzero"`
	// Meters are the units that the run reserves of the key's meters. They stay counted unless Lease.SettleMeters says what
	// it really used, for which you need Start.
	Meters Meters `json:",omitzero"`
	// ID names the run, uniquely within its key: up to 256 bytes. Start refuses an ID whose run is still going on, so
	// an API's client may choose it, as by an Idempotency-Key header. After the run has ended the same ID starts
	// another. Empty: the client makes an ID.
	ID string
	// TaskID is shown to operators with the run, in lists and logs: up to 256 bytes, or empty.
	TaskID string
	// TTL is how long the slot stays taken if this process dies: 1 s to 10 min. 0: DefaultTTL. A run may take longer:
	// its lease is renewed.
	TTL time.Duration
	// Organization as in CheckRequest.
	Organization string `json:",omitzero"`
}

// Start asks for a slot and the run's units, and gets both or neither. If Granted is true the run may start, and you
// must release its Lease when it ends: the end of ctx does not release it. [Client.Run] does that for you. If Granted
// is false and the error is nil, the run was denied.
//
// The error is ErrRunning (errors.Is) if the run is going on already, or another call for it is under way; but a key with
// nothing left may get its remembered denial instead. Other errors are as in [Client.Check].
//
// After an error there is nothing to release: if the limiter granted a slot and its answer was lost, the client frees that
// slot in the background.
//
// If the limiter does not decide, the client's [Policy] may let the run start without a slot. The Lease is nil then,
// and its methods do nothing.
//
// Start blocks for the client's timeout ([WithTimeout]) at most, and for up to twice as long while another call for the
// same run is under way.
func (c *Client) Start(ctx context.Context, req RunRequest) (Grant, error) {
	var cost *uint32
	if !req.AlreadyCounted {
		cost = cmp.Or(req.Cost, Cost(1))
	}
	return c.Acquire(ctx, AcquireRequest{
		Key: req.Key, Tier: req.Tier, Limits: req.Limits, RunID: req.ID, NoJoin: true, TaskID: req.TaskID, TTL: req.TTL,
		RequestCost: cost, Meters: req.Meters, Organization: req.Organization,
	})
}

// Run starts a run, calls f in the same goroutine, and releases the slot when f returns, panics or ends its goroutine.
// After that it waits for the limiter's answer, but not longer than the client's timeout.
//
// The context that f gets ends with ctx, and also if the slot is lost and may belong to another run, as after a long
// outage. context.Cause then says why. Run does not stop f: f must return by itself when its context ends.
//
// If Granted is true f was called, and the error is that of f. The Lease in the Grant is released already. If Granted
// is false f was not called: the run was denied if the error is nil, and otherwise the error says why there is no
// answer, as that of [Client.Start].
func (c *Client) Run(ctx context.Context, req RunRequest, f func(context.Context) error) (Grant, error) {
	if f == nil {
		return Grant{}, errors.New("client: Run needs a function to call")
	}
	g, err := c.Start(ctx, req)
	if err != nil || !g.Granted {
		return g, err
	}
	return g, g.Lease.callWhileHeld(ctx, f)
}

// callWhileHeld calls f with a context that ends when l is lost or ctx ends, and returns f's error. However f ends, it
// then releases l, and waits for the limiter's answer, but not longer than the client's timeout. l may be nil.
func (l *Lease) callWhileHeld(ctx context.Context, f func(context.Context) error) error {
	defer func() { _ = l.Release(ctx) }() // if it fails the client tries again in the background
	working, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		select {
		case <-l.Lost():
			cancel(fmt.Errorf("client: the lease was lost: %w", l.Err()))
		case <-working.Done():
		}
	})
	return f(working)
}
