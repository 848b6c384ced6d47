package client

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// How an Acquire whose answer was lost is settled. It may have taken a slot that no caller knows of. So the client asks
// for the same run again, which returns the same lease, and releases that. It stops when the lease must have expired.
const (
	settleTimeout  = time.Second            // of each call
	minSettlePause = 100 * time.Millisecond // before the first try; it doubles each time
	maxSettlePause = 2 * time.Second
	settleTTL      = time.Second // asked for in case the lost call took no slot: the API's minimum
)

var errLostAnswer = errors.New("the answer to Acquire was lost")

// settle frees the slot that req may have taken, and ends call. It does both in the background, even if ctx ends, and
// Close waits for it. call must hold its run's lock. settle gives the lock up at once, and takes it again only for each
// try: so a newer call for the run does not wait for the end, and may take the slot over. When the client is being
// closed settle tries only once more. If it gives up, or maxUnsettled calls are being settled already, it adds the slot
// to c.unfreed, which Shutdown reports.
func (c *Client) settle(ctx context.Context, call *runCall, req *sluicev1.AcquireRequest) {
	call.own()
	call.lock.attempt = req.GetAttempt()
	call.unlock()
	expires := time.Now().Add(millis(req.GetTtlMs()))
	if !c.runLocks.beginSettling() {
		call.end()
		c.unfreed.add(expires, errLostAnswer)
		return
	}
	settled := func() {
		call.end()
		c.runLocks.endSettling()
	}
	ctx = context.WithoutCancel(ctx)
	ok := c.spawn(func() {
		defer settled()
		ctx, cancel := context.WithDeadline(ctx, expires)
		defer cancel()
		defer context.AfterFunc(c.releasing, cancel)()
		if !c.trySettling(ctx, call, req) {
			c.unfreed.add(expires, errLostAnswer)
		}
	})
	if !ok {
		settled()
		c.unfreed.add(expires, errLostAnswer)
	}
}

// trySettling calls freeRun, with pauses, until it returns true. It then returns true itself, and also if a newer call
// has become responsible for the slot. It returns false if ctx ends before, or if the try fails that it makes when the
// client is being closed. call must not hold its run's lock, which trySettling takes for each try. The caller must
// still end call.
func (c *Client) trySettling(ctx context.Context, call *runCall, req *sluicev1.AcquireRequest) bool {
	open, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.background, cancel)()
	for pause := minSettlePause; ctx.Err() == nil; pause = min(2*pause, maxSettlePause) {
		last := !sleep(open, pause)
		if !call.lockAgain(ctx) {
			return ctx.Err() == nil
		}
		free := c.freeRun(ctx, call, req)
		call.unlock()
		if free || last {
			return free
		}
	}
	return false
}

// freeRun finds out whether the lost call has taken a slot, and releases it. It returns false if the slot may still be
// taken, so that another try may help. call must hold its run's lock. freeRun blocks for two calls of the limiter at
// most, each for settleTimeout.
//
// Of all errors only FAILED_PRECONDITION proves that the slot is free: the lease has ended. A refusal says nothing
// about the slot, as the token may have expired, or the policy may have changed, since the lost call.
func (c *Client) freeRun(ctx context.Context, call *runCall, req *sluicev1.AcquireRequest) bool {
	r := route{partition: c.topology.Load().partition(req.GetKey()), timeout: settleTimeout}
	again := &sluicev1.AcquireRequest{
		Key: req.GetKey(), Tier: req.GetTier(), RunId: req.GetRunId(), TaskId: req.GetTaskId(),
		TtlMs: uint32(settleTTL.Milliseconds()), Attempt: req.GetAttempt(), WithoutSlot: req.GetWithoutSlot(),
	}
	if again.WithoutSlot {
		again.RequestCost = Cost(1) // required; it is given back below
	}
	res, e := invoke(ctx, c, r, sluicev1.RateLimiterServiceClient.Acquire, again)
	if e != nil {
		return e.GRPC == codes.FailedPrecondition
	}
	id := res.GetLeaseId()
	if !res.GetGranted() || res.GetJoined() || c.renewals.holds(id) {
		return true // there is no slot, or it belongs to a run that somebody knows of
	}
	call.lock.attempt = 0 // the lease that it stands for ends here
	s := &slot{client: c, id: id, partition: r.partition, used: unused(req.GetMeters())}
	if again.WithoutSlot {
		s.cost = Cost(0)
	}
	e = s.release(ctx, settleTimeout)
	return e == nil || errors.Is(e, ErrNotSettled)
}
