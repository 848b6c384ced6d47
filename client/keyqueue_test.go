package client_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// oneAtATime makes the limiter serve calls in the order of their arrival, each in d.
func oneAtATime(d time.Duration) fakelimiter.Hook {
	busy := make(chan struct{}, 1)
	return func(ctx context.Context, _ proto.Message) error {
		select {
		case busy <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		time.Sleep(d)
		<-busy
		return nil
	}
}

// The node needs 100 ms for the busy key's calls, twice the timeout.
func TestBusyKeyDelaysNoOtherKey(t *testing.T) {
	forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
		limiter.Units = 1_000_000
		limiter.Turns = make(chan struct{}, 1) // or small messages would starve a large one, which is answered as a whole
		limiter.Before(call.method, oneAtATime(200*time.Microsecond))
		c := newClient(t, limiter, failOpen)
		var flooding sync.WaitGroup
		flooding.Go(func() {
			if got := call.flood(t, c, "busy", 500); got != (tally{allowed: 500}) {
				t.Errorf("the busy key, which is within its limit: %+v", got)
			}
		})
		for range 5 {
			pass(time.Millisecond)
			if got := call.flood(t, c, "quiet", 1); got != (tally{allowed: 1}) {
				t.Errorf("the quiet key: %+v", got)
			}
		}
		flooding.Wait()
		if n := client.QueuedKeys(c); n != 0 {
			t.Errorf("%d queues are left", n)
		}
	})
}

func TestQueueNeverFailsOpenWhileNodesAnswer(t *testing.T) {
	forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
		limiter.Units = 1_000_000
		c := slowClient(t, limiter, 300*time.Millisecond, failOpen, client.WithTimeout(400*time.Millisecond))
		begun := time.Now()
		got := call.flood(t, c, "busy", 600)
		if got.allowed <= 2*client.CallsInFlightPerKey || got.rejected == 0 || got.failedOpen > 0 || time.Since(begun) != time.Second {
			t.Errorf("%+v after %v, want three rounds of decisions, and the rest rejected after 1s", got, time.Since(begun))
		}
		pass(5 * time.Second)
	})
}

func TestFloodOfInvalidRequestsDoesNotFailOpen(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Before("Check", fakelimiter.Fail(codes.InvalidArgument))
		c := slowClient(t, limiter, 20*time.Millisecond, failOpen)
		var all sync.WaitGroup
		var passed atomic.Int32
		for range 600 {
			all.Go(func() {
				if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Tier: "unknown"}); err == nil {
					passed.Add(1)
				}
			})
		}
		if all.Wait(); passed.Load() > 0 {
			t.Errorf("%d of 600 invalid requests passed", passed.Load())
		}
	})
}

func TestQueuedCallsFailOpenInAnOutage(t *testing.T) {
	forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
		limiter.Before(call.method, fakelimiter.Lose)
		c := newClient(t, limiter, failOpen)
		begun := time.Now()
		if got := call.flood(t, c, "busy", 400); got != (tally{failedOpen: 400}) || time.Since(begun) != client.DefaultTimeout {
			t.Errorf("%+v after %v, want all to pass after the timeout", got, time.Since(begun))
		}
		limiter.Before(call.method, nil)
		pass(5 * time.Second)
	})
}

func TestQueuedCallsShareADenial(t *testing.T) {
	forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
		c := slowClient(t, limiter, time.Millisecond, failOpen)
		if got := call.flood(t, c, "busy", 600); got != (tally{allowed: 10, denied: 590}) {
			t.Errorf("%+v", got)
		}
		// An allowed call that is handled late outdates the denial, which may cost another round.
		if n := len(limiter.Calls(call.method)); n > 3*client.CallsInFlightPerKey {
			t.Errorf("600 requests cost %d calls", n)
		}
	})
}

// The connection takes no further message, so thousands of keys fill its queue.
func TestFullStreamFailsOpenOnlyInAnOutage(t *testing.T) {
	for _, nodeAnswers := range []bool{true, false} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			c := newClient(t, limiter, failOpen)
			client.StallStreams(c)
			var mu sync.Mutex
			var all sync.WaitGroup
			var got tally
			for i := range client.StreamQueues + 100 {
				all.Go(func() {
					d, err := c.Check(t.Context(), client.CheckRequest{Key: fmt.Sprint(i)})
					mu.Lock()
					defer mu.Unlock()
					got.add(t, d, err)
				})
			}
			want := tally{failedOpen: client.StreamQueues + 100}
			if pass(time.Millisecond); nodeAnswers {
				callKinds["unary Check"].flood(t, c, "other", 1)
				want = tally{failedOpen: client.StreamQueues, rejected: 100}
			}
			if all.Wait(); got != want {
				t.Errorf("the node answers: %v; %+v, want %+v", nodeAnswers, got, want)
			}
		})
	}
}
