package client_test

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// A counter counts events by name, as Prometheus would.
type counter struct {
	mu     sync.Mutex
	counts map[string]int
}

func (c *counter) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts == nil {
		c.counts = map[string]int{}
	}
	c.counts[name]++
}

// take returns the counts since the last take.
func (c *counter) take() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.counts
	c.counts = nil
	return counts
}

func TestObserver(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		var seen counter
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen), client.WithObserver(client.Observer{}),
			client.WithObserver(client.Observer{
				Decided: func(_ context.Context, o client.Observation) {
					name := o.Tier + " " + o.Outcome()
					if o.Run {
						name += " run"
					}
					seen.add(name)
				},
				Outage:    func(why error) { seen.add(map[bool]string{true: "outage", false: "end of outage"}[why != nil]) },
				LeaseLost: func(runID string, why error) { seen.add("lost " + runID) },
			}))
		wants := func(when string, want map[string]int) {
			t.Helper()
			if got := seen.take(); !maps.Equal(got, want) {
				t.Errorf("%s: %v, want %v", when, got, want)
			}
		}
		pro := client.CheckRequest{Key: "k", Tier: "pro"}
		c.Check(t.Context(), pro)
		c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: client.Cost(11)})
		c.Check(t.Context(), client.CheckRequest{Key: string(make([]byte, 300))})
		c.Check(canceled(t), pro)
		wants("Check", map[string]int{"pro allowed": 1, " cost_exceeds_limit": 1, " validation_error": 1, "pro canceled": 1})

		c.CheckAll(t.Context(), pro, client.CheckRequest{Key: "other", Tier: "pro"})
		c.Check(t.Context(), client.CheckRequest{})
		wants("CheckAll, and no key", map[string]int{"pro allowed": 2, " invalid_request": 1})

		c.Run(t.Context(), client.RunRequest{Key: "k", Tier: "pro", ID: "r"}, func(context.Context) error {
			c.Start(t.Context(), client.RunRequest{Key: "k", ID: "r"})
			return nil
		})
		acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"})
		wants("runs", map[string]int{"pro allowed run": 1, " conflict run": 1, " allowed run": 1})

		limiter.Before("Renew", fakelimiter.Fail(codes.Unavailable))
		pass(time.Minute)
		limiter.Before("Check", fakelimiter.Fail(codes.Unavailable))
		c.Check(t.Context(), pro)
		limiter.Before("Check", nil)
		pass(time.Second)
		c.Check(t.Context(), pro)
		wants("an outage", map[string]int{"lost r": 1, "outage": 1, "end of outage": 1, "pro undecided": 1, "pro allowed": 1})
	})
}

func TestObserverOfRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := fakelimiter.StartClusterInMemory(t, 2)
		failed := make(chan string, 100)
		c := clusterClient(t, cluster.Target(), client.WithDialOptions(cluster.DialOption()), client.WithTimeout(5*time.Second), client.WithObserver(client.Observer{
			Retried: func(_ context.Context, node string, why error) {
				if !errors.Is(why, client.ErrUndecided) {
					t.Errorf("retried because of %v", why)
				}
				failed <- node
			},
		}))
		cluster.Nodes[0].Hang()
		testwait.Until(t, "a call is sent again", func() bool {
			mustCheck(t, c, cluster.Key(0))
			return len(failed) > 0
		})
		if node := <-failed; node != cluster.Nodes[0].Address {
			t.Errorf("retried because of %s, want %s", node, cluster.Nodes[0].Address)
		}
	})
}
