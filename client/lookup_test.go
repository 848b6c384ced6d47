package client_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// lookUpKeys makes the fake deny all keys but "cached" with LookupPending, until a unary Check has
// passed the hook wait.
func lookUpKeys(limiter *fakelimiter.Limiter, wait fakelimiter.Hook) {
	var known sync.Map
	known.Store("cached", true)
	limiter.Before("Check", func(ctx context.Context, req proto.Message) error {
		if method, _ := grpc.Method(ctx); method != sluicev1.RateLimiterService_Check_FullMethodName {
			return nil
		}
		err := wait(ctx, req)
		if err == nil {
			known.Store(req.(*sluicev1.CheckRequest).GetKey(), true)
		}
		return err
	})
	limiter.Decide = func(req *sluicev1.CheckRequest) *sluicev1.Decision {
		if _, ok := known.Load(req.GetKey()); ok {
			return &sluicev1.Decision{Allowed: true, Limit: 10, Remaining: 9, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
		}
		return &sluicev1.Decision{
			Reason: sluicev1.Reason_REASON_LOOKUP_PENDING, RetryAfterMs: proto.Uint32(1000), Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
		}
	}
}

func TestPendingLookupIsAwaitedAtOneNode(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		lookUpKeys(cluster.Limiter, during(func() { time.Sleep(900 * time.Millisecond) }))
		mustCheck(t, c, cluster.Key(1))
		if got := cluster.Asked("Check"); !slices.Equal(got, []int{0, 2, 0}) {
			t.Errorf("the nodes got %v checks, want two at the key's holder", got)
		}
	}, client.WithTimeout(time.Second))
}

func TestPendingLookupNeverFailsOpen(t *testing.T) {
	for name, second := range map[string]fakelimiter.Hook{
		"no answer":   fakelimiter.Lose,
		"unavailable": fakelimiter.Fail(codes.Unavailable),
		"internal":    fakelimiter.Fail(codes.Internal),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				lookUpKeys(limiter, second)
				c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
				d, err := c.Check(t.Context(), client.CheckRequest{Key: "new"})
				if err != nil || d.Allowed || d.Reason != client.LookupPending || d.RetryAfter != time.Second {
					t.Errorf("got %+v, %v; want the denial of the first call", d, err)
				}
				lookUpKeys(limiter, during(func() {}))
				mustCheck(t, c, "new") // the denial was not cached
			})
		})
	}
}

func TestUnaryCheckIsNotRepeatedForALookup(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Deny = sluicev1.Reason_REASON_LOOKUP_PENDING
		d, err := newClient(t, limiter).Check(alone(t.Context()), client.CheckRequest{Key: "new"})
		if calls := len(limiter.Calls("Check")); err != nil || d.Reason != client.LookupPending || calls != 1 {
			t.Errorf("got %+v, %v after %d calls; want LookupPending after one", d, err, calls)
		}
	})
}

func TestFloodOfNewKeys(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		lookUpKeys(limiter, fakelimiter.Lose)
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		var flood sync.WaitGroup
		for i := range 2 * client.MaxLookupCalls {
			flood.Go(func() { // half of it has one key, and fills that key's queue
				d, err := c.Check(t.Context(), client.CheckRequest{Key: fmt.Sprint("new-", i%2*i)})
				if err != nil || d.Reason != client.LookupPending {
					t.Errorf("got %+v, %v; want LookupPending", d, err)
				}
			})
		}
		pass(10 * time.Millisecond)
		begun := time.Now()
		mustCheck(t, c, "cached")
		if waited := time.Since(begun); waited != 0 {
			t.Errorf("a cached key waited for %v", waited)
		}
		flood.Wait()
		unary := slices.DeleteFunc(limiter.Calls("Check"), func(call fakelimiter.Call) bool { return call.Stream })
		if len(unary) != client.MaxLookupCalls {
			t.Errorf("%d unary calls, want %d", len(unary), client.MaxLookupCalls)
		}
	})
}

// All nodes hold a call during a lookup. That must not make the client avoid any of them.
func TestSlowRequestsAreNoMisses(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.Before("CheckAll", func(ctx context.Context, _ proto.Message) error {
			select {
			case <-time.After(900 * time.Millisecond):
			case <-ctx.Done():
			}
			return ctx.Err()
		})
		var calls sync.WaitGroup
		for range 5 {
			calls.Go(func() {
				if _, err := c.CheckAll(t.Context(), client.CheckRequest{Key: cluster.Key(0)}); err != nil {
					t.Error(err)
				}
			})
		}
		pass(800 * time.Millisecond)
		during := client.AvoidedNodes(c)
		calls.Wait()
		if after := client.AvoidedNodes(c); during != 0 || after != 0 {
			t.Errorf("%d nodes are avoided during the calls, and %d afterwards", during, after)
		}
	}, client.WithTimeout(time.Second))
}
