package client

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
)

// The outgoing metadata of a caller's context is meant for the caller's own backends. It often has
// the credentials of an API's client, and that client may have chosen its names and values. So only
// these three entries go to a node, and only if they are valid.
const (
	requestIDKey   = "x-request-id"
	traceparentKey = "traceparent"
	tracestateKey  = "tracestate"
)

// maxTraceBytes limits each value of the trace context, so that it can't make a call's headers too
// large for a node or a proxy. W3C asks for at least 512 bytes.
const maxTraceBytes = 2 << 10

// forwarded is the part of a caller's outgoing metadata that nodes get. An empty field isn't sent.
type forwarded struct {
	requestID   string
	traceparent string
	tracestate  string // only with a traceparent
}

// forwardedOf doesn't allocate if ctx has no outgoing metadata.
func forwardedOf(ctx context.Context) (f forwarded) {
	md, ok := metadata.FromOutgoingContext(ctx)
	if !ok {
		return f
	}
	if ids := md[requestIDKey]; len(ids) > 0 && contract.ValidRequestID(ids[0]) {
		f.requestID = ids[0]
	}
	if f.traceparent = traceValue(md[traceparentKey]); f.traceparent != "" {
		f.tracestate = traceValue(md[tracestateKey])
	}
	return f
}

// traceValue returns the value of a trace header, or "" if it can't be sent. Nodes ignore a trace
// header that has several values.
func traceValue(values []string) string {
	if len(values) != 1 || len(values[0]) > maxTraceBytes || !isPrintable(values[0]) {
		return ""
	}
	return strings.TrimSpace(values[0])
}

// contextForNode returns ctx with only the outgoing metadata that a node may get, and the request
// id in that metadata. Every gRPC call whose context comes from a caller must use it.
func contextForNode(ctx context.Context) (_ context.Context, requestID string) {
	f := forwardedOf(ctx)
	requestID = cmp.Or(RequestID(ctx), f.requestID)
	var md metadata.MD
	if requestID != "" || f.traceparent != "" {
		md = make(metadata.MD, 3)
		setUnlessEmpty(md, requestIDKey, requestID)
		setUnlessEmpty(md, traceparentKey, f.traceparent)
		setUnlessEmpty(md, tracestateKey, f.tracestate)
	} else if _, ok := metadata.FromOutgoingContext(ctx); !ok {
		return ctx, ""
	}
	return metadata.NewOutgoingContext(ctx, md), requestID
}

func setUnlessEmpty(md metadata.MD, name, value string) {
	if value != "" {
		md[name] = []string{value}
	}
}

// hasTrace reports whether a unary call with ctx carries a trace context. That is the only metadata
// in which an API's client can put arbitrary text, which a proxy in front of the nodes may reject.
func hasTrace(ctx context.Context) bool { return forwardedOf(ctx).traceparent != "" }

// needsOwnCall reports whether a call with ctx has metadata to forward, which a shared stream can't
// carry. A trace that is not sampled doesn't count, because nodes make no spans for it.
func needsOwnCall(ctx context.Context) bool {
	f := forwardedOf(ctx)
	return f.requestID != "" || isSampled(f.traceparent)
}

// isSampled reports whether a W3C traceparent, such as 00-TRACE-SPAN-01, has the flag sampled. It reads only the two digits
// of the flags, and returns false if they are missing or not hexadecimal.
func isSampled(traceparent string) bool {
	const start, end = 53, 55 // of the flags
	if len(traceparent) < end {
		return false
	}
	flags, err := strconv.ParseUint(traceparent[start:end], 16, 8)
	return err == nil && flags&1 != 0
}
