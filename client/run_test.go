package client_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/limiter/contract"
)

func TestTheRunOfARequestThatTookTheLastUnitStarts(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units = 1
		c := newClient(t, limiter)
		mustCheck(t, c, "k")
		if g, err := c.Start(t.Context(), client.RunRequest{Key: "k", AlreadyCounted: true}); err != nil || !g.Granted || limiter.Used() != 1 {
			t.Errorf("%+v, %v, and %d units are counted", g, err, limiter.Used())
		}
	})
}

// A run also counts as a request: it takes a slot and a unit.
func TestStartWithNothingButAKey(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		for run := range 2 {
			if g, err := c.Start(t.Context(), client.RunRequest{Key: "k"}); err != nil || !g.Granted || g.Lease.RunID() == "" {
				t.Fatalf("run %d: %+v, %v", run, g, err)
			}
		}
		if limiter.Used() != 2 || len(limiter.Held()) != 2 {
			t.Errorf("%d units and %d slots are taken, want 2 and 2", limiter.Used(), len(limiter.Held()))
		}
		limiter.Units = 2
		if g, err := c.Start(t.Context(), client.RunRequest{Key: "another"}); err != nil || g.Granted || g.Reason != client.RateLimited {
			t.Errorf("without units left: %+v, %v", g, err)
		}
		g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "another"})
		if err != nil || !g.Granted || g.Lease.RunID() == "" {
			t.Errorf("Acquire without a run id: %+v, %v", g, err)
		}
	})
}

// Of simultaneous requests with the same Idempotency-Key one is served, also if they come to several processes.
func TestARepeatedRunIsNotStartedTwice(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		for _, policy := range []client.Policy{client.FailClosed, client.FailOpen} {
			gateways := []*client.Client{newClient(t, limiter, client.WithPolicy(policy)), newClient(t, limiter, client.WithPolicy(policy))}
			id := "idempotency-key-" + policy.String()
			var served atomic.Int32
			var all sync.WaitGroup
			for i := range 30 {
				all.Go(func() {
					g, err := gateways[i%2].Start(t.Context(), client.RunRequest{Key: policy.String(), ID: id})
					switch {
					case g.Granted:
						served.Add(1)
					case !errors.Is(err, client.ErrRunning) || errors.Is(err, client.ErrUndecided):
						t.Errorf("a repeated request: %+v, %v", g, err)
					}
				})
			}
			all.Wait()
			pass(time.Minute)
			if held := limiter.Held(); served.Load() != 1 || !slices.Contains(held, id) {
				t.Errorf("%d were served, held %v", served.Load(), held)
			}
		}
	})
}

// Simultaneous calls for one run wait for each other. One that waits too long does not pass by the fail policy.
func TestFailOpenStartsNoRunTwice(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		limiter.Before("Acquire", during(func() { time.Sleep(40 * time.Millisecond) }))
		var served atomic.Int32
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				if g, _ := c.Start(t.Context(), client.RunRequest{Key: "k", ID: "r"}); g.Granted {
					served.Add(1)
				}
			})
		}
		all.Wait()
		if served.Load() != 1 {
			t.Errorf("%d of 20 requests were served, want 1", served.Load())
		}
	})
}

func TestGrantTellsWhoJoined(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c, other := newClient(t, limiter), newClient(t, limiter)
		req := client.AcquireRequest{Key: "k", RunID: "r"}
		for i, gateway := range []*client.Client{c, c, other} {
			g, err := gateway.Acquire(t.Context(), req)
			if joined := i > 0; err != nil || !g.Granted || g.Joined != joined {
				t.Errorf("request %d: %+v, %v; want joined %v", i, g, err, joined)
			}
		}
	})
}

// A call that is repeated after a lost answer has not joined a run.
func TestRetryHasNotJoined(t *testing.T) {
	for _, after := range []time.Duration{0, 90 * time.Millisecond, 110 * time.Millisecond, 2 * time.Second} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			c := newClient(t, limiter)
			limiter.After("Acquire", fakelimiter.Lose)
			for range 2 {
				if _, err := c.Start(t.Context(), client.RunRequest{Key: "k", ID: "r"}); !errors.Is(err, client.ErrUndecided) {
					t.Fatal(err)
				}
			}
			limiter.After("Acquire", nil)
			limiter.Before("Acquire", during(func() { time.Sleep(15 * time.Millisecond) })) // to meet the settling call in every order
			time.Sleep(after)
			g, err := c.Start(t.Context(), client.RunRequest{Key: "k", ID: "r"})
			if err != nil || !g.Granted || g.Joined {
				t.Fatalf("tried again after %v: %+v, %v", after, g, err)
			}
			pass(time.Minute)
			if isLost(g.Lease) || !slices.Equal(limiter.Held(), []string{"r"}) {
				t.Errorf("tried again after %v: lost %v, held %v", after, isLost(g.Lease), limiter.Held())
			}
		})
	}
}

// A lost answer about a run that another process holds does not end that run.
func TestLostAnswerLeavesTheRunsOfOthers(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c, other := newClient(t, limiter), newClient(t, limiter)
		l := acquire(t, other, client.AcquireRequest{Key: "k", RunID: "r"})
		limiter.After("Acquire", fakelimiter.Lose)
		if _, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: "r"}); !errors.Is(err, client.ErrUndecided) {
			t.Fatal(err)
		}
		limiter.After("Acquire", nil)
		pass(time.Minute)
		if isLost(l) || !slices.Equal(limiter.Held(), []string{"r"}) {
			t.Errorf("lost %v, held %v", isLost(l), limiter.Held())
		}
	})
}

// The error has the code of a conflict, whether the limiter or the client finds that the run is going on.
func TestErrRunningIsAConflict(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"})
		_, err := c.Start(t.Context(), client.RunRequest{Key: "k", ID: "r"})
		var e *client.Error
		if !errors.As(err, &e) || e.Code != contract.Conflict {
			t.Errorf("%v, want a conflict", err)
		}
	})
}

// A call whose answer was lost is settled although a later call for the same run is refused.
func TestLostRunIsFreedThoughALaterCallIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		limiter.After("Acquire", fakelimiter.Lose)
		c.Start(t.Context(), client.RunRequest{Key: "k", ID: "r"})
		limiter.After("Acquire", nil)
		limiter.Before("Acquire", func(context.Context, proto.Message) error {
			time.Sleep(40 * time.Millisecond) // the client would settle the first call now
			limiter.Before("Acquire", nil)
			return status.Error(codes.InvalidArgument, "refused")
		})
		time.Sleep(80 * time.Millisecond)
		if _, err := c.Start(t.Context(), client.RunRequest{Key: "k", ID: "r"}); err == nil {
			t.Fatal("the call was not refused")
		}
		pass(3 * time.Second)
		if held := limiter.Held(); len(held) != 0 {
			t.Errorf("held %v", held)
		}
	})
}

// The first node takes the slot, and does not answer. The next one refuses the client, as its token has expired.
func TestLostRunIsFreedThoughAnotherNodeRefuses(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.After("Acquire", func(ctx context.Context, req proto.Message) error {
			cluster.Before("Acquire", fakelimiter.Fail(codes.PermissionDenied))
			return fakelimiter.Lose(ctx, req)
		})
		if _, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k"}); err == nil || errors.Is(err, client.ErrUndecided) {
			t.Errorf("%v, want the refusal", err)
		}
		if len(cluster.Held()) != 1 {
			t.Fatal("no slot was taken")
		}
		cluster.After("Acquire", nil)
		cluster.Before("Acquire", nil)
		pass(5 * time.Second)
		if held := cluster.Held(); len(held) != 0 {
			t.Errorf("held %v", held)
		}
	})
}

// If only one node was asked and refuses, no slot can be taken, and there is nothing to free.
func TestRefusedRunIsNotAskedForAgain(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.Before("Acquire", fakelimiter.Fail(codes.PermissionDenied))
		c.Acquire(t.Context(), client.AcquireRequest{Key: "k"})
		pass(5 * time.Second)
		if n := len(cluster.Calls("Acquire")); n != 1 {
			t.Errorf("%d calls, want 1", n)
		}
	})
}

// Without a function to call Run takes no slot.
func TestRunOfNothingTakesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		g, err := newClient(t, limiter).Run(t.Context(), client.RunRequest{Key: "k"}, nil)
		if err == nil || g.Granted || limiter.Used() != 0 || len(limiter.Held()) != 0 {
			t.Errorf("%+v, %v; %d units and %d slots are taken", g, err, limiter.Used(), len(limiter.Held()))
		}
	})
}

func TestRun(t *testing.T) {
	failed := errors.New("the work failed")
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Slots = 1
		c := newClient(t, limiter)
		one := client.RunRequest{Key: "k"}
		g, err := c.Run(t.Context(), one, func(context.Context) error {
			pass(10 * time.Minute) // is renewed meanwhile
			if denied, err := c.Run(t.Context(), one, func(context.Context) error { panic("it is denied") }); denied.Granted || err != nil || denied.Reason != client.ConcurrencyLimited {
				t.Errorf("a second run: %+v, %v", denied, err)
			}
			return failed
		})
		if !g.Granted || !errors.Is(err, failed) || len(limiter.Held()) != 0 {
			t.Errorf("%+v, %v, held %v", g, err, limiter.Held())
		}
		func() {
			defer func() {
				if recover() == nil || len(limiter.Held()) != 0 {
					t.Errorf("after a panic: held %v", limiter.Held())
				}
			}()
			c.Run(t.Context(), one, func(context.Context) error { panic("at work") })
		}()
	})
}

func TestRunIsToldOfItsLostLease(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		start := time.Now()
		_, err := c.Run(t.Context(), client.RunRequest{Key: "k", TTL: time.Minute}, func(ctx context.Context) error {
			limiter.Before("Renew", fakelimiter.Fail(codes.Unavailable))
			<-ctx.Done()
			return context.Cause(ctx)
		})
		if took := time.Since(start); !errors.Is(err, client.ErrUndecided) || took < 59*time.Second || took > time.Minute {
			t.Errorf("%v after %v, want why the lease was not renewed for a minute", err, took)
		}
	})
}

// Under FailOpen a run goes on without a slot.
func TestRunWithoutALimiter(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		limiter.Before("Acquire", fakelimiter.Fail(codes.Unavailable))
		ran := false
		g, err := c.Run(t.Context(), client.RunRequest{Key: "k"}, func(ctx context.Context) error { ran = true; return ctx.Err() })
		if !ran || g.Decided() || err != nil {
			t.Errorf("ran %v: %+v, %v", ran, g, err)
		}
	})
}
