package httpauth

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// The tries of a request that has an idempotency key share one run, so they take one slot and count
// once. A try that fails must not release the lease, because another try may have given it to the
// gateway. Instead, the lease starts with a short TTL, and a try that can respond extends it. If no try
// can, the lease soon expires.

// unclaimedTTL is how long a failed request can block a slot. A retry that comes later counts again.
const unclaimedTTL = 2 * time.Second

// sharesRun reports whether the tries of a request share a run. With meters they can't, because a
// lease that expires keeps its reserved meters, and only a release gives them back.
func sharesRun(item *decide.Item) bool {
	return item.IdempotencyKey != "" && len(item.Meters) == 0
}

// sharedRunID is the same only for tries that ask for the same thing.
func sharedRunID(item *decide.Item) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %d", item.IdempotencyKey, item.Key, item.Scope, item.Tier, item.Cost))
	return hex.EncodeToString(sum[:16])
}

// admitSharedRun is admitRun for a request whose tries share a run.
func (s *Server) admitSharedRun(ctx context.Context, deadline time.Time, requestID string, a *authRequest) (decide.Result, error) {
	if httpbody.HasHungUp(ctx) { // the try was delayed, and its run may be over already
		return decide.Result{}, hungUp()
	}
	item := a.item
	item.Run = &decide.Run{ID: sharedRunID(&item), TTL: min(a.ttl, unclaimedTTL)}
	timed, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	defer cancel()
	r, err := s.decideItem(timed, requestID, item)
	if err != nil || !r.Lease.Granted {
		return r, err
	}
	if httpbody.HasHungUp(ctx) {
		return r, hungUp()
	}
	if s.renew(timed, requestID, decide.Renewal{LeaseID: r.Lease.ID, TTL: a.ttl, Limits: item.Tier}) != nil {
		return r, rpcerror.Unavailable("the lease could not be extended") // a retry helps even if the lease has expired
	}
	return r, nil
}

func hungUp() error { return rpcerror.Unavailable("the gateway has closed its connection") }

func (s *Server) renew(ctx context.Context, requestID string, renewal decide.Renewal) error {
	var results [1]decide.Result
	var err error
	c := s.Decider.Begin(ctx, metrics.Renew, requestID)
	defer c.End(&err)
	if err = c.Renew([]decide.Renewal{renewal}, results[:]); err != nil {
		return err
	}
	return results[0].Err
}
