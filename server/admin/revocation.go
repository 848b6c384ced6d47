package admin

import (
	"context"
	"net/http"
	"strings"

	"google.golang.org/grpc"

	"github.com/overten/sluice/internal/secure/securehttp"
	"github.com/overten/sluice/proto/autherror"
)

// The port checks a token when a request's header arrives. This file deals with requests that are
// still open when the token is removed.

// requestKey is the context key for the *http.Request of a gRPC call.
type requestKey struct{}

func withRequest(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), requestKey{}, r))
}

// authenticatedRequest returns the request of a gRPC call, or nil for a method that needs no credentials.
func authenticatedRequest(ctx context.Context, method string) *http.Request {
	r, _ := ctx.Value(requestKey{}).(*http.Request)
	if strings.HasPrefix(method, "/grpc.health.v1.Health/") {
		return nil
	}
	return r
}

// revoked returns a channel that receives an error when the token of a gRPC stream is removed.
func revoked(ctx context.Context, method string) <-chan error {
	if r := authenticatedRequest(ctx, method); r != nil {
		return securehttp.Revoked(r)
	}
	return nil
}

// recheckToken is an interceptor that checks a call's token again once its message has arrived. A
// caller could otherwise open a call, and send the message long after its token was removed.
func recheckToken(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if r := authenticatedRequest(ctx, info.FullMethod); r != nil {
		if err := securehttp.Recheck(r); err != nil {
			return nil, autherror.Status(err)
		}
	}
	return handle(ctx, req)
}

// untilRevoked ends the context of a request for a profile, which can last any time, when its token is removed.
func untilRevoked(profile http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancelCause(r.Context())
		defer cancel(nil)
		removed := securehttp.Revoked(r)
		go func() {
			select {
			case err := <-removed:
				cancel(err)
			case <-ctx.Done():
			}
		}()
		profile(w, r.WithContext(ctx))
	}
}
