// Package counted keeps a run from counting a request again that the middleware has counted.
//
// The middleware's count pays for one run, so a request that starts three runs counts three times in
// all. A WebSocket, or a goroutine that outlives its request, therefore can't start any number of
// runs for free.
package counted

import (
	"context"
	"slices"
	"sync/atomic"
)

// A Key is a key with the text of its tier.
type Key struct{ Name, Tier string }

// A Count says for which keys a middleware has counted a request. It is that request's context, so
// that both take one allocation.
type Count struct {
	context.Context
	limiter any
	own     Key
	also    []Key
	claimed atomic.Bool
}

type contextKey struct{}

// With returns a context that says that limiter has counted its request for these keys.
func With(ctx context.Context, limiter any, own Key, also []Key) context.Context {
	return &Count{Context: ctx, limiter: limiter, own: own, also: also}
}

// Value implements context.Context.
func (c *Count) Value(key any) any {
	if key == (contextKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// Claim returns a count of limiter in ctx for which applies returns true, and that no other run has
// claimed. It returns nil if there is none.
func Claim(ctx context.Context, limiter any, applies func(*Count) bool) *Count {
	for {
		c, ok := ctx.Value(contextKey{}).(*Count)
		if !ok {
			return nil
		}
		if c.limiter == limiter && applies(c) && c.claimed.CompareAndSwap(false, true) {
			return c
		}
		ctx = c.Context // that of an outer middleware
	}
}

// Includes reports whether the request was counted for key.
func (c *Count) Includes(key Key) bool { return key == c.own || slices.Contains(c.also, key) }

// GiveBack undoes Claim, for a run that didn't start.
func (c *Count) GiveBack() { c.claimed.Store(false) }
