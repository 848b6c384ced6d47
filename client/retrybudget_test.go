package client_test

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

func TestRetriesDoNotMultiplyTheLoad(t *testing.T) {
	shorttest.Skip(t)
	ways := maps.Clone(waysToCheck)
	ways["Acquire"] = wayToCheck{"Acquire", func(ctx context.Context, c *client.Client, r client.CheckRequest) {
		c.Acquire(ctx, client.AcquireRequest{Key: r.Key})
	}}
	for name, way := range ways {
		for fault, fail := range map[string]fakelimiter.Hook{"unavailable": fakelimiter.Fail(codes.Unavailable), "slow": fakelimiter.Lose} {
			t.Run(name+"/"+fault, func(t *testing.T) {
				clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
					cluster.Before(way.hook, fail)
					const calls = 120
					var all sync.WaitGroup
					for i := range calls {
						all.Go(func() { way.check(t.Context(), c, client.CheckRequest{Key: fmt.Sprint(i)}) })
					}
					all.Wait()
					retries := len(idempotencyKeys(cluster.Limiter)) + len(cluster.Calls("Acquire")) - calls
					if retries <= 100 || retries > 100+calls/2 {
						t.Errorf("%d calls had %d retries, want more than 100 and at most %d", calls, retries, 100+calls/2)
					}
					cluster.Before(way.hook, nil)
				}, client.WithTimeout(300*time.Millisecond))
			})
		}
	}
}

// Callers that send one check after another all end up waiting for the hung node.
func TestRetryBudgetCoversAHungNode(t *testing.T) {
	for name, checks := range map[string]int{"burst": 1, "loop": 4} {
		t.Run(name, func(t *testing.T) {
			clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
				cluster.Nodes[0].Hang()
				var all sync.WaitGroup
				var failed atomic.Int32
				for caller := range 900 {
					all.Go(func() {
						for i := range checks {
							if _, err := c.Check(t.Context(), client.CheckRequest{Key: fmt.Sprint(caller, i)}); err != nil {
								failed.Add(1)
							}
						}
					})
				}
				all.Wait()
				if failed.Load() > 0 {
					t.Errorf("%d checks failed", failed.Load())
				}
				if left := client.UseUpRetryBudget(c); left > 100 {
					t.Errorf("an idle client has saved %d retries", left)
				}
			})
		})
	}
}

func TestCheckWithoutRetryBudget(t *testing.T) {
	for name, test := range map[string]struct {
		event   func(*fakelimiter.Cluster, *client.Client)
		atOther int // checks that the second node gets
	}{
		"the node responds late": {func(cluster *fakelimiter.Cluster, _ *client.Client) { cluster.Nodes[0].Wake() }, 0},
		"the connection breaks":  {func(cluster *fakelimiter.Cluster, _ *client.Client) { cluster.Nodes[0].Stop() }, 1},
		"a call refills the budget": {func(cluster *fakelimiter.Cluster, c *client.Client) {
			c.Check(context.Background(), client.CheckRequest{Key: cluster.Key(1)})
		}, 2},
	} {
		for way, with := range both {
			t.Run(name+"/"+way, func(t *testing.T) {
				clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
					client.UseUpRetryBudget(c)
					cluster.Nodes[0].Hang()
					time.AfterFunc(600*time.Millisecond, func() { test.event(cluster, c) })
					d, err := c.Check(with(t.Context()), client.CheckRequest{Key: cluster.Key(0)})
					if got := cluster.Asked("Check")[1]; err != nil || !d.Allowed || got != test.atOther {
						t.Errorf("got %+v, %v; the second node got %d checks, want %d", d, err, got, test.atOther)
					}
				}, client.WithTimeout(time.Second))
			})
		}
	}
}

func TestLeasesNeedNoRetryBudget(t *testing.T) {
	clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		released := acquire(t, c, client.AcquireRequest{Key: cluster.Key(0)})
		renewed := acquire(t, c, client.AcquireRequest{Key: cluster.Key(0)})
		client.UseUpRetryBudget(c)
		cluster.Nodes[0].Hang()
		if err := released.Release(t.Context()); err != nil {
			t.Error(err)
		}
		if pass(time.Minute); isLost(renewed) {
			t.Error(renewed.Err())
		}
	})
}
