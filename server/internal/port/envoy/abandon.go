package envoy

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/decide"
)

// All tries of a request share one lease. Envoy cancels a try when its client leaves, and the node must
// then free the slot. But Envoy also cancels a try that it is about to repeat, and a release would then
// end the lease of the retry, or make the retry count again.

// findLeaseTime is longer than a failover.
const findLeaseTime = 3 * time.Second

// decideRun is decideRequest for a run. It frees the slot if Envoy's client leaves meanwhile.
func (s *authz) decideRun(ctx context.Context, id string, run decide.Item) (decide.Result, error) {
	began, left := time.Now(), make(chan bool, 1)
	defer context.AfterFunc(ctx, func() { left <- hasClientLeft(ctx, began) })()
	r, err := s.decideRequest(ctx, id, run)
	switch {
	case !errors.Is(ctx.Err(), context.Canceled) || !<-left:
	case err == nil:
		s.abandonOwn(ctx, id, run, r.Lease)
	case status.Code(err) == codes.Unavailable && !decide.IsRejection(err):
		go s.findAndAbandon(ctx, id, run)
	}
	return r, err
}

// hasClientLeft reports whether a call that was just canceled has neither timed out nor lost its
// connection. Envoy's timer starts before the node's, so the last quarter of the time is a timeout too.
func hasClientLeft(ctx context.Context, began time.Time) bool {
	if p, ok := peer.FromContext(ctx); ok {
		if conn, ok := p.Addr.(interface{ IsClosed() bool }); ok && conn.IsClosed() { // see package rpc
			return false
		}
	}
	deadline, ok := ctx.Deadline()
	return !ok || time.Until(deadline) > max(deadline.Sub(began)/4, 0)
}

// abandonOwn ends a lease, unless another try has created it. A try that was delayed in the network
// arrives together with its cancellation, and its client only seems to have left.
func (s *authz) abandonOwn(ctx context.Context, id string, run decide.Item, lease *decide.Lease) {
	if lease.Granted && !lease.Joined {
		s.Decider.Abandon(ctx, id, run, lease.ID)
	}
}

// findAndAbandon is abandonOwn for a try with an unknown outcome, which it repeats to find the lease.
func (s *authz) findAndAbandon(ctx context.Context, id string, run decide.Item) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), findLeaseTime)
	defer cancel()
	search := &decide.Run{ID: run.Run.ID, Attempt: run.Run.Attempt, TTL: limiter.MinTTL, SeeksLostLease: true}
	again := decide.Item{Key: run.Key, Tier: run.Tier, Run: search}
	if run.IdempotencyKey != "" { // this may create the lease, and a retry must not join one that counted nothing
		again.Cost, again.HasCost = run.Cost, run.HasCost
	}
	if r, err := s.decideRequest(ctx, id, again); err == nil {
		s.abandonOwn(ctx, id, run, r.Lease)
	}
}
