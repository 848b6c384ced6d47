package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/internal/socket/tlsprobe"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	readyFor   = 10 * time.Second       // how long Ready tries if its context has no deadline
	readyPause = 100 * time.Millisecond // between two rounds of Ready, in each of which every node is asked once
)

// Ready blocks until a node answers this client, and then returns nil. Call it when a process starts, to learn of a
// wrong address, token or TLS setting before the first request does: every other call would only say that nothing was
// decided. The first request then finds a connection, which can take longer to make than a request has time. Ready
// takes no units, and does not find out whether the limiter can decide.
//
// Ready returns an error at once if a node refuses the client's token or name, if no address is that of a node, and if
// only one of the two sides speaks TLS. As long as nobody answers or TLS handshakes fail, as they may while certificates
// are replaced, it tries again until ctx ends, or for 10 seconds if ctx has no deadline, and then returns why the last try
// failed. The client's timeout and [Policy] do not count here. After an error the client still works: a program that is to
// start during an outage too logs the error and goes on.
func (c *Client) Ready(ctx context.Context) error {
	end, ok := ctx.Deadline()
	if !ok {
		end = time.Now().Add(readyFor)
	}
	var last *Error // of the round before
	for {
		e := c.askAnyNode(ctx, time.Until(end))
		switch {
		case e == nil, e.overloaded:
			return nil
		case last != nil && e.GRPC == codes.DeadlineExceeded:
			return last // which says more than that the time is over
		case !undecided(e.GRPC), errors.Is(e, ErrClosed), c.isTLSMismatch(ctx, e):
			return e
		case time.Until(end) <= readyPause, !sleep(ctx, readyPause):
			return e
		}
		last = e
	}
}

// askAnyNode sends an empty batch of checks to one node after the other, until one answers. It returns nil if that node
// accepts the client, and otherwise the node's error. If no node answers, each is asked once, and the error is that of
// the last. It blocks for timeout at most.
func (c *Client) askAnyNode(ctx context.Context, timeout time.Duration) *Error {
	r := c.routeTo(ctx, anywhere, timeout)
	r.once = true
	_, e := invoke(ctx, c, r, sluicev1.RateLimiterServiceClient.CheckBatch, new(sluicev1.CheckBatchRequest))
	return e
}

// isTLSMismatch reports whether the call that failed with e failed because only one side speaks TLS. The message of e
// then says what to change: isTLSMismatch sets it if need be. To find out, it may connect to the target's addresses,
// and blocks for a second for each at most.
func (c *Client) isTLSMismatch(ctx context.Context, e *Error) bool {
	if errors.Is(e, address.ErrPlainText) {
		return true
	}
	if !errors.Is(e, address.ErrClosedAtOnce) {
		return false
	}
	for _, n := range c.seeds {
		if n.names.plainText.Load() && tlsprobe.SpeaksTLS(ctx, n.address, append(slices.Clip(c.dial), grpc.WithResolvers(newNames()))...) {
			e.Message = n.address + " speaks TLS and this client does not: add client.WithTLS, or use a port without TLS"
			e.diagnosis = address.ErrNeedsTLS
			return true
		}
	}
	return false
}
