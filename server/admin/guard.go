package admin

import (
	"context"
	"log/slog"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/decide"
)

const requestIDKey = "x-request-id"

// A guard wraps every gRPC call. It turns a panic into an error, and logs each failure under the request id that the
// caller gets too.
type guard struct{ log *slog.Logger }

// unary is a gRPC interceptor. The answer's metadata has the request id if the call fails or the caller sent an id.
// Internal errors are logged as errors, all others for debugging only.
func (g guard) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (resp any, err error) {
	id, sent := requestID(ctx)
	defer func() {
		if p := recover(); p != nil {
			resp, err = nil, decide.Panicked(g.log, info.FullMethod, id, p)
		}
		if err != nil || sent {
			_ = grpc.SetHeader(ctx, metadata.Pairs(requestIDKey, id))
		}
		if err != nil {
			decide.LogFailure(ctx, g.log, "call failed", info.FullMethod, id, err)
		}
	}()
	return handle(ctx, req)
}

// requestID returns the request id that the caller sent, or a random one if that is absent or not valid. sent reports
// whether the caller sent any id, valid or not.
func requestID(ctx context.Context) (id string, sent bool) {
	ids := metadata.ValueFromIncomingContext(ctx, requestIDKey)
	if len(ids) > 0 && contract.ValidRequestID(ids[0]) {
		return ids[0], true
	}
	return decide.NewRequestID(), len(ids) > 0
}
