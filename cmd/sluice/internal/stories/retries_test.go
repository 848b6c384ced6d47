package stories

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// sendWithLoss sends a request whose first response from a node is lost, so that the caller retries.
// Customers take turns, because those of one gateway share its streams. The step takes 20 s.
type sendWithLoss send

func (s sendWithLoss) play(w *world) {
	end, turn := time.Now().Add(20*time.Second), make(chan struct{}, 1)
	w.each(func(c *customer) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		w.nextResponse.lost.Store(true)
		err := send(s).as(c)
		if w.nextResponse.lost.Swap(false) {
			return errors.New("no response was lost")
		}
		return err
	})
	time.Sleep(time.Until(end))
}

// replay sends a request with the same headers and URL each time, and with everything by which a
// customer could hope to choose the idempotency key.
type replay struct{ want expectation }

const replayedQuery = "idempotent=1&idempotency_key=mine"

func (s replay) play(w *world) {
	w.each(func(c *customer) error {
		r := c.request(plain, first, "")
		r.query, r.header = replayedQuery, http.Header{
			"X-Request-Id": {"mine"}, "Idempotency-Key": {"mine"}, idempotencyHeader: {"mine"}, "X-Sluice-Idempotent": {"1"},
		}
		got, err := c.send(context.Background(), r)
		if err != nil {
			return err
		}
		return s.want.check(c, plain, got.visible)
	})
}

// nextResponse can lose the next decision that a node sends to any caller.
type nextResponse struct{ lost atomic.Bool }

var errResponseLost = status.Error(codes.Unavailable, "the connection broke")

// deliver returns the error that the caller sees of a call that ended with err.
func (n *nextResponse) deliver(err error) error {
	if err == nil && n.lost.Swap(false) {
		return errResponseLost
	}
	return err
}

func (n *nextResponse) interceptUnary(ctx context.Context, method string, req, res any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, req, res, conn, opts...)
	if strings.Contains(method, "RateLimiterService/") {
		return n.deliver(err)
	}
	return err
}

func (n *nextResponse) interceptStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, opts...)
	if err == nil && strings.HasSuffix(method, "/CheckStream") {
		stream = lossyStream{stream, n}
	}
	return stream, err
}

type lossyStream struct {
	grpc.ClientStream
	next *nextResponse
}

func (s lossyStream) RecvMsg(m any) error { return s.next.deliver(s.ClientStream.RecvMsg(m)) }

// retrying plays a caller without a client library. If the response is lost, it sends the same call
// to another node.
func retrying(open func(w *world, node int) sender) func(*world) sender {
	return func(w *world) sender {
		firstTry, retry := open(w, entryNode), open(w, workerNode%len(w.Nodes))
		return func(ctx context.Context, r request) (response, error) {
			res, err := firstTry(ctx, r)
			if errors.Is(w.nextResponse.deliver(err), errResponseLost) {
				return retry(ctx, r)
			}
			return res, err
		}
	}
}
