package gateway

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/bench/internal/audit"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A Circle reaches a cluster as a gateway without the Go client does: it has one connection for each
// address, and asks the next node when one does not decide. It does not know which node holds a key.
type Circle struct {
	addresses []string
	Conns     []*grpc.ClientConn
}

// TryTimeout is how long a Circle waits for one node.
const TryTimeout = 500 * time.Millisecond

// roundPause is how long a Circle waits after no node could decide.
const roundPause = 10 * time.Millisecond

// Dial returns a Circle for these addresses. It does not wait for connections.
func Dial(addresses []string, opts ...grpc.DialOption) (*Circle, error) {
	opts = append([]grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(64 << 20)),
	}, opts...)
	c := &Circle{addresses: addresses}
	for _, a := range addresses {
		conn, err := grpc.NewClient("passthrough:///"+a, opts...)
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.Conns = append(c.Conns, conn)
	}
	return c, nil
}

// Close closes the connections.
func (c *Circle) Close() error {
	var errs []error
	for _, conn := range c.Conns {
		errs = append(errs, conn.Close())
	}
	return errors.Join(errs...)
}

// Ask calls do with one node after the other, from the one with the index first on, until a node has
// decided or ctx ends. Each node has TryTimeout.
func (c *Circle) Ask(ctx context.Context, first int, do func(ctx context.Context, address string, node sluicev1.RateLimiterServiceClient) error) error {
	for i := 0; ; i++ {
		at := (first + i) % len(c.Conns)
		try, cancel := context.WithTimeout(ctx, TryTimeout)
		err := do(try, c.addresses[at], sluicev1.NewRateLimiterServiceClient(c.Conns[at]))
		cancel()
		if err == nil || !Undecided(err) || ctx.Err() != nil || outOfTime(ctx, try, err) {
			return err
		}
		if i%len(c.Conns) == len(c.Conns)-1 {
			if Wait(ctx, roundPause) != nil {
				return err
			}
		}
	}
}

// Call makes one call with up to LeaseTimeout of time, and tries several nodes, from the one with the index first on.
func (c *Circle) Call(ctx context.Context, first int, do func(ctx context.Context, node sluicev1.RateLimiterServiceClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, LeaseTimeout)
	defer cancel()
	return c.Ask(ctx, first, func(ctx context.Context, _ string, node sluicev1.RateLimiterServiceClient) error {
		return do(ctx, node)
	})
}

// outOfTime reports whether err says that the deadline of ctx has passed. ctx itself may not know it yet, as the
// node's clock may be ahead. try is the context of the node's call.
func outOfTime(ctx, try context.Context, err error) bool {
	all, bounded := ctx.Deadline()
	its, _ := try.Deadline()
	return bounded && !its.Before(all) && status.Code(err) == codes.DeadlineExceeded
}

// Undecided reports whether another node may decide after this error.
func Undecided(err error) bool {
	c := status.Code(err)
	return c == codes.Unavailable || c == codes.DeadlineExceeded
}

// Wait blocks for d. It returns an error if ctx ends before.
func Wait(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-timer.C:
		return nil
	}
}

// outcomeOf returns the outcome that a decision stands for. d is nil if there was none.
func outcomeOf(d *sluicev1.Decision) (_ audit.Outcome, degraded bool) {
	switch {
	case d == nil:
		return audit.Failed, false
	case d.GetAllowed():
		return audit.Allowed, d.GetExactness() == sluicev1.Exactness_EXACTNESS_DEGRADED
	default:
		return audit.Denied, d.GetExactness() == sluicev1.Exactness_EXACTNESS_DEGRADED
	}
}
