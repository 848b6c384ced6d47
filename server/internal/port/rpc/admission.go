package rpc

import (
	"context"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/tap"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/metrics"
)

// admittedAs returns the method under which metrics have a unary call that an overloaded node may
// reject. ok is false for all other calls.
func admittedAs(fullName string) (method metrics.Method, ok bool) {
	switch fullName {
	case sluicev1.RateLimiterService_Check_FullMethodName:
		return metrics.Check, true
	case sluicev1.RateLimiterService_CheckAll_FullMethodName:
		return metrics.CheckAll, true
	case sluicev1.RateLimiterService_CheckBatch_FullMethodName:
		return metrics.CheckBatch, true
	case sluicev1.RateLimiterService_Acquire_FullMethodName:
		return metrics.Acquire, true
	case sluicev1.RateLimiterService_AcquireAll_FullMethodName:
		return metrics.AcquireAll, true
	case sluicev1.UsageService_Usage_FullMethodName:
		return metrics.Usage, true
	}
	return metrics.Check, strings.HasPrefix(fullName, "/envoy.service.")
}

// A tappedCall is the context of a call that tap has seen.
type tappedCall struct {
	admission.Request
	hasRequestID bool
}

type tappedKey struct{}

func (c *tappedCall) Value(key any) any {
	if key == (tappedKey{}) {
		return c
	}
	return c.Request.Value(key)
}

// tap notes when a call arrived, or rejects it. gRPC calls it from the goroutine that reads the
// connection, right after the call's headers, so it must not block.
//
// A rejection at this point costs about a fifth of the CPU time of a call that a cluster serves.
func (s *service) tap(ctx context.Context, info *tap.Info) (context.Context, error) {
	method, ok := admittedAs(info.FullMethodName)
	conn := connOf(ctx)
	if !ok || conn == nil {
		return ctx, nil
	}
	if _, hasDeadline := ctx.Deadline(); method == metrics.CheckBatch && !hasDeadline {
		return ctx, nil // its default timeout starts after the upload
	}
	call := &tappedCall{
		hasRequestID: info.Header[requestIDKey] != nil,
		Context:      ctx, Work: workOf(method),
		Timeout: tryTimeout(info.Header, timeoutOf(ctx)), Retried: isEnvoyRetry(info.Header),
	}
	if conn.admission.Arrive(&call.Request) || isFromSidecar(info) {
		return call, nil
	}
	return nil, s.decider.Reject(call, method, s.decider.Now())
}

// workOf returns what a unary call asks of the node, as far as its method shows that.
func workOf(method metrics.Method) admission.Work {
	if method == metrics.CheckBatch || method == metrics.Usage { // only its handler knows its size
		return admission.Work{}
	}
	return admission.Work{Checks: 1, Acquires: method == metrics.Acquire || method == metrics.AcquireAll}
}

func timeoutOf(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return admission.DefaultTimeout
}

// tryTimeout shortens a call's timeout if its caller says that it gives up earlier. The gRPC deadline
// of an Envoy, which may be a sidecar, is for all tries together. That of the Python client leaves
// room for delays in its own process.
func tryTimeout(header metadata.MD, timeout time.Duration) time.Duration {
	for _, key := range [...]string{"x-envoy-expected-rq-timeout-ms", "x-sluice-timeout-ms"} {
		for _, value := range header[key] {
			if ms, err := strconv.ParseUint(value, 10, 32); err == nil && ms > 0 {
				timeout = min(timeout, time.Duration(ms)*time.Millisecond)
			}
		}
	}
	return timeout
}

// noteLeases tells a request's connection about the leases that it may have to renew.
func noteLeases(ctx context.Context, request any) {
	conn := admissionOf(ctx)
	if conn == nil {
		return
	}
	switch r := request.(type) {
	case *sluicev1.AcquireRequest:
		noteRuns(conn, r)
	case *sluicev1.AcquireAllRequest:
		noteRuns(conn, r.GetRuns()...)
	case *sluicev1.RenewRequest:
		for _, lease := range r.GetLeases() {
			noteTTL(conn, lease.GetTtlMs())
		}
	}
}

// noteRuns notes the leases that take a slot. Many others are never renewed, so they count only from
// their first renewal. A lost lease is released as soon as it is found.
func noteRuns(conn *admission.Conn, runs ...*sluicev1.AcquireRequest) {
	for _, run := range runs {
		if !run.GetWithoutSlot() && !run.GetSeekLostLease() {
			noteTTL(conn, run.GetTtlMs())
		}
	}
}

func noteTTL(conn *admission.Conn, ms uint32) {
	if ttl := time.Duration(ms) * time.Millisecond; ttl >= limiter.MinTTL {
		conn.NoteLease(ttl)
	}
}

// admissionOf returns the connection of a call, or nil if it didn't come through a fairListener.
func admissionOf(ctx context.Context) *admission.Conn {
	if conn := connOf(ctx); conn != nil {
		return conn.admission
	}
	return nil
}

// untappedRequest returns the request of a batch that tap has not seen, such as one in a stream.
func untappedRequest(ctx context.Context) *admission.Request {
	return admissionOf(ctx).NewRequest(ctx, timeoutOf(ctx))
}

// streamedRequest returns the request of a batch or a call in a stream. timeoutMs is its own timeout,
// or 0. The stream's deadline applies if it is earlier.
func streamedRequest(stream context.Context, timeoutMs uint32) *admission.Request {
	r := untappedRequest(stream)
	timeout := time.Duration(timeoutMs) * time.Millisecond
	if _, hasDeadline := stream.Deadline(); timeout > 0 && (!hasDeadline || timeout < r.Timeout) {
		r.Timeout = timeout
	}
	return r
}
