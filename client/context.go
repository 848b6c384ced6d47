package client

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
)

// requestIDKey is the metadata key of request ids.
const requestIDKey = "x-request-id"

// settings are what a context says about the calls that are made with it.
type settings struct {
	requestID string
	timeout   time.Duration // 0: the client's
}

type settingsContextKey struct{}

// settingsOf returns the settings of ctx, or zero settings if it has none.
func settingsOf(ctx context.Context) settings {
	s, _ := ctx.Value(settingsContextKey{}).(settings)
	return s
}

// WithRequestID returns a context whose calls have this request id, under which the limiter logs them.
//
// An id must have 1 to 128 characters of A-Z, a-z, 0-9, dot, underscore and hyphen. For any other id WithRequestID
// returns ctx: its calls keep the id that ctx has already, or the limiter makes one.
func WithRequestID(ctx context.Context, id string) context.Context {
	if !contract.ValidRequestID(id) {
		return ctx
	}
	s := settingsOf(ctx)
	s.requestID = id
	return context.WithValue(ctx, settingsContextKey{}, s)
}

// RequestID returns the request id that [WithRequestID] gave ctx, or "" if it has none.
func RequestID(ctx context.Context) string { return settingsOf(ctx).requestID }

// needsOwnCall reports whether a check with ctx must be sent by a call of its own, because the caller has given ctx
// outgoing metadata. A trace that is not sampled does not count, as nodes make no spans for it.
func needsOwnCall(ctx context.Context) bool {
	md, _ := metadata.FromOutgoingContext(ctx)
	for name, values := range md {
		if name != "tracestate" && (name != "traceparent" || slices.ContainsFunc(values, isSampled)) {
			return true
		}
	}
	return false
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

// WithCallTimeout returns a context that replaces the client's timeout ([WithTimeout]) for every call with that
// context, except [Client.Ready] and [Client.Shutdown], which have times of their own. Most calls also return when the
// context ends; [Lease.Release], [Lease.Detach] and [Client.ReleaseAll] do not. WithCallTimeout is for callers that
// would rather wait than continue without a decision, such as a caller that starts a job of hours. If timeout is not
// positive, WithCallTimeout returns ctx. For [Client.Usage] it replaces [DefaultUsageTimeout].
func WithCallTimeout(ctx context.Context, timeout time.Duration) context.Context {
	if timeout <= 0 {
		return ctx
	}
	s := settingsOf(ctx)
	s.timeout = timeout
	return context.WithValue(ctx, settingsContextKey{}, s)
}

// timeoutOf returns how long a call with ctx may take if ctx does not end earlier.
func (c *Client) timeoutOf(ctx context.Context) time.Duration { return c.timeoutFor(settingsOf(ctx)) }

// timeoutFor returns how long a call may take whose context has the settings s, if that context does not end earlier.
func (c *Client) timeoutFor(s settings) time.Duration { return cmp.Or(s.timeout, c.timeout) }

// hasMetadata reports whether the caller has given ctx outgoing metadata. The request id of WithRequestID does not
// count.
func hasMetadata(ctx context.Context) bool {
	md, _ := metadata.FromOutgoingContext(ctx)
	return len(md) > 0
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// sleep waits for d and returns true. If ctx ends before, it returns false at once.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
