package rpc

import (
	"context"
	"log/slog"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/decide"
)

const requestIDKey = "x-request-id"

// requestIDOf returns the request id that a caller has sent, valid or not.
func requestIDOf(ctx context.Context) (id string, sent bool) {
	if call, ok := ctx.Value(tappedKey{}).(*tappedCall); ok && !call.hasRequestID {
		return "", false // the search below compares the name of every header
	}
	if ids := metadata.ValueFromIncomingContext(ctx, requestIDKey); len(ids) > 0 {
		return ids[0], true
	}
	return "", false
}

// sendRequestID sends a caller its request id: in the header, or in the trailer if the header was sent already.
func sendRequestID(ctx context.Context, id string) {
	md := metadata.Pairs(requestIDKey, id)
	if grpc.SetHeader(ctx, md) != nil {
		_ = grpc.SetTrailer(ctx, md)
	}
}

// A streamCall is a stream as the log knows it. The batches in it are calls of package decide.
type streamCall struct {
	ctx    context.Context
	log    *slog.Logger
	method string
	id     string // the request id
	sent   bool   // the caller has sent one
}

// beginStream returns the record by which a stream's errors are logged; the caller must defer its end. A client that has sent a
// request id gets the stream's id in the header, any other only with an error. A missing or invalid id is replaced by a random
// one.
func beginStream(ctx context.Context, log *slog.Logger, method string) *streamCall {
	c := &streamCall{ctx: ctx, log: log, method: method}
	if c.id, c.sent = requestIDOf(ctx); !contract.ValidRequestID(c.id) {
		c.id = decide.NewRequestID()
	}
	if c.sent {
		sendRequestID(ctx, c.id)
	}
	return c
}

// end turns a panic into an error in *err. If *err is not nil, it logs it and makes sure that the client gets the request id.
// Defer it directly, or it cannot recover.
func (c *streamCall) end(err *error) {
	if p := recover(); p != nil {
		*err = decide.Panicked(c.log, c.method, c.id, p)
	}
	if *err == nil {
		return
	}
	if !c.sent {
		sendRequestID(c.ctx, c.id)
	}
	decide.LogFailure(c.ctx, c.log, "call failed", c.method, c.id, *err)
}
