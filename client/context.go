package client

import (
	"cmp"
	"context"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

// settings are what a context says about the calls that are made with it.
type settings struct {
	requestID string
	timeout   time.Duration // 0: the client's
}

type settingsContextKey struct{}

// A settingsContext takes one allocation, where context.WithValue would take two.
type settingsContext struct {
	context.Context
	settings settings
}

func (c *settingsContext) Value(key any) any {
	if key == (settingsContextKey{}) {
		return &c.settings
	}
	return c.Context.Value(key)
}

// settingsOf returns the settings of ctx, or zero settings if it has none.
func settingsOf(ctx context.Context) settings {
	if s, ok := ctx.Value(settingsContextKey{}).(*settings); ok {
		return *s
	}
	return settings{}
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
	return &settingsContext{ctx, s}
}

// RequestID returns the request id that [WithRequestID] gave ctx, or "" if it has none.
func RequestID(ctx context.Context) string { return settingsOf(ctx).requestID }

// WithCallTimeout returns a context that replaces the client's timeout ([WithTimeout]) for every call with that
// context, except [Client.Ready] and [Client.Shutdown], which have times of their own. Most calls also return when the
// context ends; [Lease.Release] and [Lease.Detach] do not. WithCallTimeout is for callers that
// would rather wait than continue without a decision, such as a caller that starts a job of hours. If timeout is not
// positive, WithCallTimeout returns ctx. For [Client.Usage] it replaces [DefaultUsageTimeout].
func WithCallTimeout(ctx context.Context, timeout time.Duration) context.Context {
	if timeout <= 0 {
		return ctx
	}
	s := settingsOf(ctx)
	s.timeout = timeout
	return &settingsContext{ctx, s}
}

// timeoutOf returns how long a call with ctx may take if ctx does not end earlier.
func (c *Client) timeoutOf(ctx context.Context) time.Duration { return c.timeoutFor(settingsOf(ctx)) }

// timeoutFor returns how long a call may take whose context has the settings s, if that context does not end earlier.
func (c *Client) timeoutFor(s settings) time.Duration { return cmp.Or(s.timeout, c.timeout) }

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

// A scopedContext has the values of a caller's context, but ends with a scope of the client instead.
// It is for work that continues in the background.
type scopedContext struct {
	context.Context // the scope, which has no values
	caller          context.Context
}

func inScope(ctx, scope context.Context) context.Context { return &scopedContext{scope, ctx} }

// Value asks the scope first, because that is how package context finds the parent of a derived context.
func (c *scopedContext) Value(key any) any {
	if value := c.Context.Value(key); value != nil {
		return value
	}
	return c.caller.Value(key)
}
