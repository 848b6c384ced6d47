package client

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// An rpc is a unary method of the limiter's API.
type rpc[Req, Res any] func(sluicev1.RateLimiterServiceClient, context.Context, Req, ...grpc.CallOption) (Res, error)

// A route says which node is asked first, and how long a call may take.
type route struct {
	partition int           // of the key, whose holder is best; or anywhere
	timeout   time.Duration // of all tries together
	once      bool          // each node is asked once at most, as the caller tries again by itself
	work      time.Duration // how much longer than for a single check a node may take before another is asked too
}

// invoke calls a method of the limiter, and tries other nodes if one fails or is silent. It blocks until there is an
// answer, the timeout of r has passed or ctx has ended; with r.once it also returns when every node has failed. The
// response is the zero value if the error is not nil. Do not change req afterwards: a try may still read it. invoke
// does not log outages: pass the error to Client.noteOutcome for that.
func invoke[Req, Res any](ctx context.Context, c *Client, r route, method rpc[Req, Res], req Req) (Res, *Error) {
	now := time.Now()
	p := &pendingCall{
		client: c, ctx: ctx, deadline: deadline(ctx, now, r.timeout), partition: r.partition, once: r.once, work: r.work,
		reports: make(chan *report, reportsBuffered),
		method: func(ctx context.Context, n *node) (any, *Error) {
			res, e := send(ctx, n, method, req)
			return res, e
		},
	}
	answer, e := p.do(now)
	if e != nil {
		var none Res
		return none, e
	}
	res, _ := answer.res.(Res)
	return res, nil
}

// send calls a method of one node, once, and blocks until it has answered or ctx has ended. The error's field sent
// says whether the request may have reached the node. With an error the response must not be used.
func send[Req, Res any](ctx context.Context, n *node, method rpc[Req, Res], req Req) (Res, *Error) {
	id := RequestID(ctx)
	callCtx := ctx
	if id != "" {
		callCtx = metadata.AppendToOutgoingContext(ctx, requestIDKey, id)
	}
	var (
		header metadata.MD
		server peer.Peer // has an address as soon as there was a connection for the call
	)
	res, err := method(n.rpc, callCtx, req, grpc.Header(&header), grpc.Peer(&server))
	if err == nil {
		return res, nil
	}
	st := status.Convert(err)
	e := readError(st)
	e.Message, e.sent = n.explain(st), server.Addr != nil
	if len(st.Details()) == 0 { // only nodes send details, and their status is right
		e = faultOfRequest(ctx, e)
	}
	e.RequestID = requestIDOf(header, id)
	return res, e
}

// deadline returns when a call must end that begins at now: when timeout has passed, or at the deadline of ctx if that
// is earlier.
func deadline(ctx context.Context, now time.Time, timeout time.Duration) time.Time {
	d := now.Add(timeout)
	if own, ok := ctx.Deadline(); ok && own.Before(d) {
		return own
	}
	return d
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
