package admin

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"log/slog"
	"runtime/debug"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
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
			g.log.LogAttrs(ctx, slog.LevelError, "panic", slog.String("method", info.FullMethod), slog.String("request_id", id),
				slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			resp, err = nil, rpcerror.Internal(id)
		}
		if err != nil || sent {
			_ = grpc.SetHeader(ctx, metadata.Pairs(requestIDKey, id))
		}
		if err != nil {
			level := slog.LevelDebug // a mistake of the caller, or a temporary state of the cluster
			if status.Code(err) == codes.Internal {
				level = slog.LevelError
			}
			g.log.LogAttrs(ctx, level, "call failed", slog.String("method", info.FullMethod), slog.String("request_id", id),
				slog.String("code", status.Code(err).String()), slog.String("error", status.Convert(err).Message()))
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
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:]), len(ids) > 0
}
