package rpc

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/tap"
)

// attemptCountKey is metadata with the number of a try, from 1. Istio's sidecars and the sample
// configuration for Envoy send it.
const attemptCountKey = "x-envoy-attempt-count"

func isEnvoyRetry(header metadata.MD) bool {
	count := header[attemptCountKey]
	return len(count) > 0 && count[0] != "1"
}

// isFromSidecar reports whether a call of sluice.v1 came through a sidecar. By default, that retries a
// rejection twice. Only a handler can tell it not to, because a rejection from tap has no metadata.
func isFromSidecar(info *tap.Info) bool {
	return info.Header[attemptCountKey] != nil && strings.HasPrefix(info.FullMethodName, "/sluice.")
}

// stopSidecarRetries gives a rejected call the header with which Envoy doesn't retry a response.
func stopSidecarRetries(ctx context.Context) {
	if metadata.ValueFromIncomingContext(ctx, attemptCountKey) != nil {
		_ = grpc.SetTrailer(ctx, metadata.Pairs("x-envoy-ratelimited", "true"))
	}
}
