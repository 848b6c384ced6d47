package peer

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// A node of an earlier version has no Find, and lists denials when it is asked for requests. These must not pass for requests.
func TestEarlierVersionsNeitherFindNorCountRequests(t *testing.T) {
	earlier := grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		switch req := req.(type) {
		case *peerv1.FindRequest:
			return nil, status.Error(codes.Unimplemented, "unknown method")
		case *peerv1.LimitedRequest:
			req.Requests = false
		}
		return handle(ctx, req)
	})
	a, b := start(t, "a", 1), start(t, "b", 1, func(c *Config) { c.ServerOptions = append(c.ServerOptions, earlier) })
	connectAll(t, a, b)
	for by, want := range map[Measure]error{Denials: nil, Requests: errNoRequests} {
		if _, err := a.Transport.Limited(t.Context(), "b", by, 1); !errors.Is(err, want) {
			t.Errorf("measure %d: %v, want %v", by, err, want)
		}
	}
	if _, err := a.Transport.Find(t.Context(), "b", Query{Prefix: "ab"}); !errors.Is(err, errNoFind) {
		t.Errorf("%v, want %v", err, errNoFind)
	}
}
