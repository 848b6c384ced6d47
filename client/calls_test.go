package client_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// A callKind is one way to ask for one unit of a key. It returns the decision that an API's client would see.
type callKind struct {
	method string // of the limiter
	do     func(ctx context.Context, c *client.Client, key string) (client.Decision, error)
}

// tokensOfCalls differs for each request, as with a model.
var tokensOfCalls atomic.Uint32

func someTokens() client.Meters { return tokens(2 + tokensOfCalls.Add(1)%7) }

var callKinds = map[string]callKind{
	"Check": {"Check", func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		return c.Check(ctx, client.CheckRequest{Key: key})
	}},
	"unary Check": {"Check", func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		return c.Check(alone(ctx), client.CheckRequest{Key: key})
	}},
	"CheckAll": {"CheckAll", func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		org := client.CheckRequest{Key: "org", Cost: client.Cost(0), Meters: someTokens()} // all keys share the fake's units
		all, err := c.CheckAll(ctx, client.CheckRequest{Key: key}, org)
		d := all.Tightest()
		if d.Allowed != all.Allowed || d.Decided() != all.Decided() || d.RetryAfter != all.RetryAfter {
			return d, errors.New("the tightest decision contradicts the whole")
		}
		return d, err
	}},
	"Start": {"Acquire", func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		g, err := c.Start(ctx, client.RunRequest{Key: key})
		g.Decision.Allowed = g.Granted
		return g.Decision, err
	}},
	"reservation of tokens": {"Acquire", func(ctx context.Context, c *client.Client, key string) (client.Decision, error) {
		g, err := c.Acquire(ctx, client.AcquireRequest{Key: key, RequestCost: client.Cost(1), Meters: someTokens(), WithoutSlot: true})
		g.Decision.Allowed = g.Granted
		return g.Decision, err
	}},
}

// forEachCall runs f in a bubble for each kind of call. The limiter has 10 units, and plenty of slots and tokens.
func forEachCall(t *testing.T, f func(t *testing.T, limiter *fakelimiter.Limiter, call callKind)) {
	t.Helper()
	for name, call := range callKinds {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				limiter.Slots, limiter.Meters = 1_000_000, map[string]uint32{"tokens": 1_000_000}
				f(t, limiter, call)
			})
		})
	}
}

// A tally counts how calls have ended.
type tally struct{ allowed, denied, failedOpen, rejected int }

func (n *tally) add(t *testing.T, d client.Decision, err error) {
	t.Helper()
	switch {
	case errors.Is(err, client.ErrUndecided):
		n.rejected++
	case err != nil:
		t.Error(err)
	case !d.Decided():
		n.failedOpen++
	case d.Allowed:
		n.allowed++
	default:
		n.denied++
	}
}

// flood makes n calls for key at the same time, and waits for all of them.
func (call callKind) flood(t *testing.T, c *client.Client, key string, n int) (got tally) {
	t.Helper()
	var mu sync.Mutex
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			d, err := call.do(t.Context(), c, key)
			mu.Lock()
			defer mu.Unlock()
			got.add(t, d, err)
		})
	}
	all.Wait()
	return got
}

var failOpen = client.WithPolicy(client.FailOpen)
