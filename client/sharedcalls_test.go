package client_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

var sharedMethods = []string{"CheckAll", "Acquire", "AcquireAll", "Release"}

// callEachMethod makes calls of all sharedMethods for a key, which must succeed.
func callEachMethod(ctx context.Context, t *testing.T, c *client.Client, key string) {
	t.Helper()
	if d, err := c.CheckAll(ctx, client.CheckRequest{Key: key}, client.CheckRequest{Key: "team"}); err != nil || !d.Allowed {
		t.Errorf("CheckAll: %+v, %v", d, err)
	}
	one, err := c.Acquire(ctx, client.AcquireRequest{Key: key})
	if err != nil || one.Lease == nil || one.Lease.Release(ctx) != nil {
		t.Errorf("Acquire: %+v, %v", one, err)
	}
	all, err := c.AcquireAll(ctx, client.AcquireRequest{Key: key}, client.AcquireRequest{Key: key + "'s team"})
	if err != nil || !all.Granted || all.Release(ctx) != nil {
		t.Errorf("AcquireAll: %+v, %v", all, err)
	}
}

// connected returns a client that has a connection to a limiter with plenty of units and slots.
func connected(t *testing.T, limiter *fakelimiter.Limiter, opts ...client.Option) *client.Client {
	limiter.Units, limiter.Slots = 1_000_000, 100_000
	c := newClient(t, limiter, opts...)
	pass(time.Second)
	return c
}

// wantLastCalls requires that the last call of each of sharedMethods came by a stream, or didn't.
func wantLastCalls(t *testing.T, limiter *fakelimiter.Limiter, onStream bool) {
	t.Helper()
	for _, method := range sharedMethods {
		if calls := limiter.Calls(method); len(calls) == 0 || calls[len(calls)-1].Stream != onStream {
			t.Errorf("the last call of %s should have Stream %t: %+v", method, onStream, calls)
		}
	}
}

func TestALoneCallDoesNotWait(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c, begun := connected(t, limiter), time.Now()
		callEachMethod(client.WithRequestID(t.Context(), "req-1"), t, c, "k")
		if took := time.Since(begun); took != 0 {
			t.Errorf("the calls took %v", took)
		}
		wantLastCalls(t, limiter, true)
		for _, method := range sharedMethods {
			if id := limiter.Calls(method)[0].RequestID; id != "req-1" {
				t.Errorf("%s has the request ID %q", method, id)
			}
		}
	})
}

func TestTracedCallsAreSentAlone(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		for _, method := range sharedMethods {
			limiter.Before(method, func(ctx context.Context, _ proto.Message) error {
				if got := metadata.ValueFromIncomingContext(ctx, "traceparent"); len(got) != 1 || got[0] != sampledTrace {
					t.Errorf("%s has the trace %q", method, got)
				}
				return nil
			})
		}
		callEachMethod(alone(t.Context()), t, connected(t, limiter), "k")
		wantLastCalls(t, limiter, false)
	})
}

func TestCallsShareAMessageAndKeepTheirOwnDeadlinesAndErrors(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := connected(t, limiter)
		limiter.Before("Acquire", func(ctx context.Context, req proto.Message) error {
			switch key := req.(*sluicev1.AcquireRequest).GetKey(); {
			case strings.HasPrefix(key, "slow"):
				return fakelimiter.Lose(ctx, req)
			case key == "wrong":
				return fakelimiter.Fail(codes.InvalidArgument)(ctx, req)
			}
			return nil
		})
		var all sync.WaitGroup
		start := func(key string, timeout, after time.Duration, want codes.Code) {
			all.Go(func() {
				begun := time.Now()
				_, err := c.Acquire(client.WithCallTimeout(t.Context(), timeout), client.AcquireRequest{Key: key})
				got := codes.OK
				if e, ok := errors.AsType[*client.Error](err); ok {
					got = e.GRPC
				}
				if took := time.Since(begun); got != want || took != after {
					t.Errorf("%s: %v after %v, want %v after %v", key, err, took, want, after)
				}
			})
			pass(0)
		}
		start("slow-0", time.Second, time.Second, codes.DeadlineExceeded) // the others gather behind it
		start("slow-1", 20*time.Millisecond, 20*time.Millisecond, codes.DeadlineExceeded)
		start("slow-2", 3*time.Second, 3*time.Second, codes.DeadlineExceeded)
		start("wrong", time.Second, time.Millisecond, codes.InvalidArgument)
		start("fine", time.Minute, time.Millisecond, codes.OK)
		all.Wait()
		for _, call := range limiter.Calls("Acquire")[1:5] {
			if !call.Stream || call.Sequence != 2 {
				t.Errorf("a call is not in the second message: %+v", call)
			}
		}
	})
}

// The node would grant the lease long after the client has looked for it.
func TestACallerThatGivesUpCancelsItsCall(t *testing.T) {
	for name, replaced := range map[string]bool{"on the present stream": false, "on a stream that was replaced": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c := connected(t, limiter, client.WithTimeout(time.Minute))
				limiter.Before("Acquire", func(ctx context.Context, req proto.Message) error {
					if req.(*sluicev1.AcquireRequest).GetSeekLostLease() {
						return nil
					}
					select {
					case <-ctx.Done():
					case <-time.After(5 * time.Second):
					}
					return ctx.Err()
				})
				if replaced {
					time.AfterFunc(time.Millisecond, func() { client.RetireStreams(c) })
				}
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(12*time.Millisecond, cancel)
				begun := time.Now()
				_, err := c.Acquire(ctx, client.AcquireRequest{Key: "k", RequestCost: client.Cost(5)})
				if !errors.Is(err, context.Canceled) || time.Since(begun) != 12*time.Millisecond {
					t.Errorf("got %v after %v", err, time.Since(begun))
				}
				pass(6 * time.Second)
				if held := limiter.Held(); len(held) > 0 || limiter.Used() > 0 {
					t.Errorf("the runs %q and %d units are left", held, limiter.Used())
				}
			})
		})
	}
}

// Nothing was counted, so the client has no lease to look for, even after a denial.
func TestACallThatAStreamDoesNotTakeIsSentAlone(t *testing.T) {
	for name, prepare := range map[string]func(*fakelimiter.Limiter){
		"no streams":     func(f *fakelimiter.Limiter) { f.Before("CheckStream", fakelimiter.Fail(codes.Unimplemented)) },
		"stream refused": func(f *fakelimiter.Limiter) { f.Before("CheckStream", fakelimiter.Fail(codes.PermissionDenied)) },
		"too many calls": func(f *fakelimiter.Limiter) {
			f.Before("Acquire", func(ctx context.Context, req proto.Message) error {
				f.Before("Acquire", nil)
				return fakelimiter.Fail(codes.ResourceExhausted)(ctx, req)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c := connected(t, limiter)
				limiter.Slots = 0
				prepare(limiter)
				if g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k"}); err != nil || g.Granted || !g.Decided() {
					t.Errorf("got %+v, %v, want a denial", g, err)
				}
				pass(time.Minute)
				calls := limiter.Calls("Acquire")
				if last := calls[len(calls)-1]; last.Stream || last.Request.(*sluicev1.AcquireRequest).GetSeekLostLease() {
					t.Errorf("the node got %+v", calls)
				}
			})
		})
	}
}

func TestCallsBeyondAStreamsQueueAreSentAlone(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := connected(t, limiter, client.WithTimeout(time.Second))
		client.StallStreams(c)
		var all sync.WaitGroup
		for i := range client.CallQueue + 10 {
			all.Go(func() { _, _ = c.CheckAll(t.Context(), client.CheckRequest{Key: fmt.Sprint(i)}) })
		}
		all.Wait()
		if got := len(limiter.Calls("CheckAll")); got != 10 {
			t.Errorf("%d calls were sent alone, want the 10 for which the stream had no room", got)
		}
	})
}

// A proxy has sent the stream to a node that hangs, and would send a new one to another node.
func TestAStuckStreamIsReplaced(t *testing.T) {
	for _, method := range []string{"Check", "Acquire"} {
		t.Run(method, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c := connected(t, limiter, client.WithTimeout(100*time.Millisecond))
				limiter.Before("CheckStream", fakelimiter.Lose)
				for range 2 {
					if _, err := calls[method](t.Context(), c); !errors.Is(err, client.ErrUndecided) {
						t.Fatalf("got %v from a stuck stream", err)
					}
				}
				limiter.Before("CheckStream", nil)
				for begun := time.Now(); time.Since(begun) < 2*time.Second; pass(10 * time.Millisecond) {
					if _, err := calls[method](t.Context(), c); err != nil && time.Since(begun) > 1500*time.Millisecond {
						t.Fatalf("after %v: %v", time.Since(begun), err)
					}
				}
			})
		})
	}
}
