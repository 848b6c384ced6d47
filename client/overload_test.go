package client_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func reject(context.Context, proto.Message) error { return rpcerror.Overloaded() }

// setOverload sets hook for the methods that a node may reject.
func setOverload(limiter *fakelimiter.Limiter, hook fakelimiter.Hook) {
	setOutage(limiter, hook)
	limiter.Before("Release", nil)
}

func wantOverloaded(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, client.ErrOverloaded) || !errors.Is(err, client.ErrUndecided) {
		t.Fatalf("error %v, want ErrOverloaded and ErrUndecided", err)
	}
}

// Each call reaches the holder once, and nothing follows it: no retry and no clean-up.
func TestRejectionCostsOneCall(t *testing.T) {
	for name, call := range callKinds {
		t.Run(name, func(t *testing.T) {
			clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
				setOverload(cluster.Limiter, reject)
				for range 10 {
					_, err := call.do(t.Context(), c, cluster.Key(1))
					wantOverloaded(t, err)
				}
				pass(time.Minute)
				for _, method := range []string{"Check", "CheckAll", "Acquire", "AcquireAll", "Release"} {
					want := []int{0, 0, 0}
					if method == call.method {
						want[1] = 10
					}
					if got := cluster.Asked(method); !slices.Equal(got, want) {
						t.Errorf("calls of %s by node: %v, want %v", method, got, want)
					}
				}
			})
		})
	}
}

func TestRejectionOfASecondTryWaitsForTheFirst(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		var tries atomic.Int32
		cluster.Before("Check", func(context.Context, proto.Message) error {
			if tries.Add(1) > 1 {
				return rpcerror.Overloaded()
			}
			time.Sleep(900 * time.Millisecond)
			return nil
		})
		mustCheck(t, c, "k")
		if tries.Load() != 2 {
			t.Errorf("%d tries, want 2", tries.Load())
		}
	}, client.WithTimeout(time.Second))
}

func TestRejectionAfterALostResponseStillFreesTheSlot(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		limiter.After("Acquire", func(ctx context.Context, req proto.Message) error {
			limiter.Before("Acquire", reject)
			limiter.After("Acquire", nil)
			return unavailable(ctx, req)
		})
		for range 2 { // a retry by the client, and one by its caller
			_, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: "run"})
			wantOverloaded(t, err)
		}
		limiter.Before("Acquire", nil)
		pass(time.Second)
		if held := limiter.Held(); len(held) != 0 {
			t.Errorf("still held: %v", held)
		}
	})
}

func TestRejectionIsNoOutage(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		var log bytes.Buffer
		c := newClient(t, limiter, client.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		lease := acquire(t, c, client.AcquireRequest{Key: "k", TTL: time.Second})
		setOverload(limiter, reject)
		for range 5 {
			callKinds["Check"].flood(t, c, "k", 200)
			pass(time.Second)
		}
		if err := errors.Join(lease.Err(), lease.Release(t.Context()), c.Ready(t.Context())); err != nil {
			t.Error(err)
		}
		if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "the limiter is overloaded") {
			t.Errorf("log: %s", got)
		}
		setOverload(limiter, unavailable)
		if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); err == nil || errors.Is(err, client.ErrOverloaded) {
			t.Errorf("in an outage: %v", err)
		}
	})
}

func TestRejectionsDoNotFreeADeniedKey(t *testing.T) {
	for _, wait := range []time.Duration{100 * time.Millisecond, 15 * time.Second} {
		forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
			limiter.Wait = wait
			c := newClient(t, limiter, failOpen, client.WithAllowance(client.Allowance{PerKey: 1}))
			call.flood(t, c, "k", 11)
			setOverload(limiter, reject)
			for range 40 {
				pass(500 * time.Millisecond)
				if got := call.flood(t, c, "k", 3); got.denied+got.rejected != 3 {
					t.Fatalf("%+v", got)
				}
			}
			if got := call.flood(t, c, "other", 5); got != (tally{failedOpen: 2, rejected: 3}) {
				t.Errorf("a key that was not denied: %+v, want its allowance", got)
			}
			setOverload(limiter, fakelimiter.Lose)
			if got := call.flood(t, c, "k", 1); got.rejected != 1 {
				t.Errorf("a timeout between rejections: %+v", got)
			}
			setOverload(limiter, reject)
			pass(10 * time.Second)
			if got := call.flood(t, c, "k", 1); got.failedOpen != 1 {
				t.Errorf("after the flood: %+v", got)
			}
			setOverload(limiter, nil)
		})
	}
}

// Each probe takes the only unit, so that the node denies nothing after the first call.
func TestRejectionsDoNotFreeAKeyThatOnlyTheCacheDenies(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		calls := 0
		limiter.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision {
			d := &sluicev1.Decision{Allowed: true, Limit: 1, ResetAfterMs: 500, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
			if calls++; calls == 1 {
				d.Allowed, d.Reason, d.RetryAfterMs = false, sluicev1.Reason_REASON_RATE_LIMITED, new(uint32(500))
			}
			return d
		}
		c := newClient(t, limiter, failOpen)
		for range 60 {
			callKinds["Check"].flood(t, c, "k", 1)
			pass(250 * time.Millisecond)
		}
		setOverload(limiter, reject)
		_, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
		wantOverloaded(t, err)
	})
}

func TestRejectionsDoNotLiftAConcurrencyLimit(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Slots = 1
		c := newClient(t, limiter, failOpen)
		member, org := client.AcquireRequest{Key: "member"}, client.AcquireRequest{Key: "org"}
		lease := acquire(t, c, org)
		if g, err := c.AcquireAll(t.Context(), member, org); err != nil || g.Granted {
			t.Fatalf("%+v, %v", g, err)
		}
		if err := lease.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		acquire(t, c, org) // a grant doesn't clear the key
		setOverload(limiter, reject)
		_, err := c.AcquireAll(t.Context(), client.AcquireRequest{Key: "colleague"}, org)
		wantOverloaded(t, err)
		if g, err := c.Acquire(t.Context(), member); err != nil || !g.Granted {
			t.Errorf("the key that had room: %+v, %v", g, err)
		}
	})
}

func TestRejectionWithoutDetailsInAStream(t *testing.T) {
	clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		var bare atomic.Int32
		cluster.Before("Check", func(_ context.Context, req proto.Message) error {
			calls := cluster.Calls("Check")
			own := slices.IndexFunc(calls, func(call fakelimiter.Call) bool { return call.Request == req })
			if slices.ContainsFunc(calls[:own], func(call fakelimiter.Call) bool { return call.Sequence == calls[own].Sequence }) {
				bare.Add(1)
				return status.Error(status.Code(rpcerror.Overloaded()), "")
			}
			time.Sleep(time.Millisecond) // the other checks gather in one message meanwhile
			return rpcerror.Overloaded()
		})
		got := callKinds["Check"].flood(t, c, cluster.Key(0), 30)
		if calls := len(cluster.Calls("Check")); got.rejected != 30 || calls != 30 || bare.Load() == 0 {
			t.Errorf("%+v after %d calls, of which %d got no details", got, calls, bare.Load())
		}
	})
}

func TestAnOverloadedNodeGetsFewerMessages(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units = 1000
		c := newClient(t, limiter, client.WithTimeout(time.Second))
		// messages returns how many carry 100 checks, which are 2 ms apart, to a slow node.
		messages := func() int {
			limiter.Before("Check", func(context.Context, proto.Message) error {
				time.Sleep(10 * time.Millisecond)
				return nil
			})
			var callers sync.WaitGroup
			for i := range 100 {
				callers.Go(func() { mustCheck(t, c, strconv.Itoa(i)) })
				time.Sleep(2 * time.Millisecond)
			}
			callers.Wait()
			calls, arrivals := limiter.Calls("Check"), map[time.Time]bool{}
			for _, call := range calls[len(calls)-100:] {
				arrivals[call.Time] = true
			}
			return len(arrivals)
		}
		mustCheck(t, c, "k")
		before := messages()
		limiter.Before("Check", reject)
		for range 10 { // on each of the client's streams
			_, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
			wantOverloaded(t, err)
		}
		during := messages() // about one in 20 ms on each of two streams
		pass(11 * time.Second)
		if after := messages(); before != 100 || during > before/4 || after != 100 {
			t.Errorf("%d messages before the rejection, %d right after it, and %d later", before, during, after)
		}
	})
}
