package client_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

func TestShutdownFreesWhatIsHeld(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Slots = 10
		c := newClient(t, limiter)
		forgotten := acquire(t, c, client.AcquireRequest{Key: "k"})
		shared := acquire(t, c, client.AcquireRequest{Key: "k"}).Share()
		handedOn := acquire(t, c, client.AcquireRequest{Key: "k", RunID: "handed on"})
		worker := handedOn.Share()
		handedOn.Detach(t.Context())
		_ = worker // is as good as another process that attached it
		var cause error
		running := make(chan error)
		go func() {
			_, err := c.Run(context.Background(), client.RunRequest{Key: "k"}, func(ctx context.Context) error {
				<-ctx.Done()
				cause = context.Cause(ctx)
				return ctx.Err()
			})
			running <- err
		}()
		synctest.Wait()
		if err := c.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if err := <-running; !errors.Is(err, context.Canceled) || !errors.Is(cause, client.ErrClosed) {
			t.Errorf("a run under way ended with %v because of %v", err, cause)
		}
		if !isLost(forgotten) || !errors.Is(forgotten.Err(), client.ErrClosed) || !isLost(shared) {
			t.Errorf("lost %v because of %v; lost %v", isLost(forgotten), forgotten.Err(), isLost(shared))
		}
		if held := limiter.Held(); !slices.Equal(held, []string{"handed on"}) {
			t.Errorf("held %v, want what a worker was given", held)
		}
		if err := c.Shutdown(t.Context()); err != nil {
			t.Errorf("again: %v", err)
		}
	})
}

func TestShutdownKeepsToItsContext(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		acquire(t, c, client.AcquireRequest{Key: "k"})
		acquire(t, c, client.AcquireRequest{Key: "k"}).Release(t.Context())
		limiter.Before("Release", fakelimiter.Lose)
		limiter.Before("Acquire", fakelimiter.Lose)
		c.Acquire(t.Context(), client.AcquireRequest{Key: "k"}) // and its settling
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		start := time.Now()
		err := c.Shutdown(ctx)
		if took := time.Since(start); took != 10*time.Millisecond {
			t.Errorf("it took %v, want 10ms", took)
		}
		if err == nil || !strings.Contains(err.Error(), "2 leases not released") {
			t.Errorf("%v, want the lease that is held and the one whose answer was lost", err)
		}
	})
}

// Shutdown returns nil only if no slot stays taken, whatever was under way when it was called.
func TestShutdownLeavesNoSlotUnmentioned(t *testing.T) {
	slow := during(func() { time.Sleep(20 * time.Millisecond) })
	for name, tt := range map[string]struct {
		begin func(*testing.T, *fakelimiter.Limiter, *client.Client)
		frees bool
	}{
		"a run is being acquired": {func(t *testing.T, limiter *fakelimiter.Limiter, c *client.Client) {
			limiter.After("Acquire", slow)
			go c.Acquire(t.Context(), client.AcquireRequest{Key: "k"})
			pass(10 * time.Millisecond)
		}, true},
		"the answer to Acquire was lost": {func(t *testing.T, limiter *fakelimiter.Limiter, c *client.Client) {
			limiter.After("Acquire", fakelimiter.Lose)
			c.Acquire(t.Context(), client.AcquireRequest{Key: "k"})
			limiter.After("Acquire", nil)
		}, true},
		"another goroutine shuts down": {func(t *testing.T, limiter *fakelimiter.Limiter, c *client.Client) {
			acquire(t, c, client.AcquireRequest{Key: "k"})
			limiter.Before("Release", slow)
			go c.Shutdown(t.Context())
			pass(10 * time.Millisecond)
		}, true},
		"a release fails": {func(t *testing.T, limiter *fakelimiter.Limiter, c *client.Client) {
			limiter.Before("Release", fakelimiter.Fail(codes.Unavailable))
			acquire(t, c, client.AcquireRequest{Key: "k"}).Release(t.Context())
		}, false},
		"a release has failed": {func(t *testing.T, limiter *fakelimiter.Limiter, c *client.Client) {
			limiter.Before("Release", fakelimiter.Fail(codes.Unavailable))
			acquire(t, c, client.AcquireRequest{Key: "k"}).Release(t.Context())
			pass(10 * time.Second)
		}, false},
		"the client was closed": {func(t *testing.T, _ *fakelimiter.Limiter, c *client.Client) {
			acquire(t, c, client.AcquireRequest{Key: "k"})
			c.Close()
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c := newClient(t, limiter)
				tt.begin(t, limiter, c)
				err := c.Shutdown(t.Context())
				if held := limiter.Held(); (err == nil) != tt.frees || (len(held) == 0) != tt.frees {
					t.Errorf("%v, held %v; want that all is freed: %v", err, held, tt.frees)
				}
				pass(client.DefaultTTL)
				if err := c.Shutdown(t.Context()); err != nil {
					t.Errorf("when all leases have expired: %v", err)
				}
			})
		})
	}
}

// A refusal, as of a token that has expired, does not prove that a slot is free whose Acquire got no answer. The client
// goes on trying, and Shutdown reports the slot.
func TestLostSlotIsNotFreeBecauseTheClientIsRefused(t *testing.T) {
	for _, method := range []string{"Acquire", "Release"} {
		for _, code := range []codes.Code{codes.Unauthenticated, codes.PermissionDenied, codes.InvalidArgument, codes.ResourceExhausted} {
			for _, recovers := range []bool{false, true} {
				bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
					c := newClient(t, limiter)
					limiter.After("Acquire", fakelimiter.Lose)
					c.Acquire(t.Context(), client.AcquireRequest{Key: "k"})
					limiter.After("Acquire", nil)
					limiter.Before(method, fakelimiter.Fail(code))
					pass(5 * time.Second)
					if recovers {
						limiter.Before(method, nil)
						pass(5 * time.Second)
					}
					held := len(limiter.Held())
					if err := c.Shutdown(t.Context()); (err == nil) != recovers || (held == 0) != recovers {
						t.Errorf("%s fails with %v, for a while only: %v; %d slots are taken, and Shutdown returns %v", method, code, recovers, held, err)
					}
				})
			}
		}
	}
}

// If the answer to Release is lost too, the next Acquire learns that the lease has ended.
func TestLostSlotIsFreeWhenItsLeaseHasEnded(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		limiter.After("Acquire", fakelimiter.Lose)
		c.Acquire(t.Context(), client.AcquireRequest{Key: "k"})
		limiter.After("Acquire", nil)
		limiter.After("Release", func(context.Context, proto.Message) error {
			limiter.Before("Acquire", fakelimiter.Fail(codes.FailedPrecondition))
			return status.Error(codes.Internal, "the answer is lost")
		})
		pass(5 * time.Second)
		if err := c.Shutdown(t.Context()); err != nil || len(limiter.Held()) != 0 {
			t.Errorf("%v, held %v", err, limiter.Held())
		}
	})
}
