package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A waitingRig is a cluster whose nodes say yes to pings, a client, and one kind of call.
type waitingRig struct {
	*fakelimiter.Cluster
	client *client.Client
	kind   callKind
}

func withWaitingRig(t *testing.T, nodes int, kind callKind, f func(*testing.T, waitingRig), opts ...client.Option) {
	t.Helper()
	clusterBubble(t, nodes, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.WorthWaiting.Store(true)
		f(t, waitingRig{cluster, c, kind})
		if n := client.TakenWaitingPlaces(c); n != 0 {
			t.Errorf("%d places are still taken", n)
		}
	}, opts...)
}

// forEachWaitingRig runs f for each kind of call, with one node and with three.
func forEachWaitingRig(t *testing.T, f func(*testing.T, waitingRig), opts ...client.Option) {
	t.Helper()
	for name, kind := range callKinds {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprint(name, "/", nodes), func(t *testing.T) { withWaitingRig(t, nodes, kind, f, opts...) })
		}
	}
}

// call makes one call, and asserts how much virtual time it takes.
func (r waitingRig) call(ctx context.Context, t *testing.T, want time.Duration) (client.Decision, error) {
	t.Helper()
	start := time.Now()
	d, err := r.kind.do(ctx, r.client, r.Key(0))
	if took := time.Since(start); took != want {
		t.Errorf("took %v, want %v; got %+v, %v", took, want, d, err)
	}
	return d, err
}

func (r waitingRig) wantAllowedAfter(t *testing.T, want time.Duration) {
	t.Helper()
	if d, err := r.call(t.Context(), t, want); err != nil || !d.Allowed {
		t.Errorf("got %+v, %v", d, err)
	}
}

func (r waitingRig) wantUndecidedAfter(ctx context.Context, t *testing.T, want time.Duration) {
	t.Helper()
	if d, _ := r.call(ctx, t, want); d.Decided() {
		t.Errorf("got %+v", d)
	}
}

// burst makes concurrent calls for so many keys, and returns how many are allowed.
func (r waitingRig) burst(t *testing.T, calls, keys int) int {
	var allowed atomic.Int32
	var callers sync.WaitGroup
	for i := range calls {
		callers.Go(func() {
			if d, _ := r.kind.do(t.Context(), r.client, fmt.Sprint("key-", i%keys)); d.Allowed {
				allowed.Add(1)
			}
		})
	}
	callers.Wait()
	return int(allowed.Load())
}

// stallFor returns a hook that holds calls until d from now, as nodes do during a failover.
func stallFor(d time.Duration) fakelimiter.Hook {
	end := time.Now().Add(d)
	return func(ctx context.Context, _ proto.Message) error {
		select {
		case <-time.After(time.Until(end)):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

const stall = 300 * time.Millisecond

func TestLoneCallWaitsWithOneMoreTry(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		client.UseUpRetryBudget(r.client)
		setOverload(r.Limiter, stallFor(stall))
		r.wantAllowedAfter(t, stall)
		if calls := r.Calls(r.kind.method); len(calls) != 2 || !proto.Equal(calls[0].Request, calls[1].Request) {
			t.Errorf("the tries are %v, want two equal ones", calls)
		}
	})
}

func TestFastCallsSendNoPing(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		setOverload(r.Limiter, stallFor(19*time.Millisecond))
		r.wantAllowedAfter(t, 19*time.Millisecond)
		if pass(time.Second); r.Pings.Load() != 0 {
			t.Errorf("%d pings", r.Pings.Load())
		}
	})
}

func TestWaitingEndsAfterASecondOrAtTheCallersDeadline(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		setOverload(r.Limiter, fakelimiter.Lose)
		r.wantUndecidedAfter(t.Context(), t, time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), stall)
		defer cancel()
		r.wantUndecidedAfter(ctx, t, stall)
		r.wantUndecidedAfter(client.WithCallTimeout(t.Context(), client.DefaultTimeout), t, client.DefaultTimeout)
	})
}

func TestNoWaitingWithATimeoutOrFailOpen(t *testing.T) {
	for _, option := range []client.Option{client.WithTimeout(client.DefaultTimeout), client.WithPolicy(client.FailOpen)} {
		forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
			setOverload(r.Limiter, stallFor(stall))
			r.wantUndecidedAfter(t.Context(), t, client.DefaultTimeout)
		}, option)
	}
}

// An earlier call's ping is no evidence, and the nodes count nothing when they continue.
func TestNoWaitingForAFrozenCluster(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		setOverload(r.Limiter, stallFor(stall))
		r.wantAllowedAfter(t, stall)
		for _, n := range r.Nodes {
			n.Hang()
		}
		r.wantUndecidedAfter(t.Context(), t, client.DefaultTimeout)
		pass(time.Millisecond)
		for _, n := range r.Nodes {
			n.Wake()
		}
		if pass(time.Millisecond); len(r.Calls(r.kind.method)) != 2 {
			t.Errorf("the nodes served %v, want only the first call's tries", r.Calls(r.kind.method))
		}
	})
}

func TestNodesThatSayNoGetNoFurtherTriesAndFewPings(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		r.WorthWaiting.Store(false)
		setOverload(r.Limiter, stallFor(stall))
		for range 2 {
			r.wantUndecidedAfter(t.Context(), t, client.DefaultTimeout)
		}
		if tries, pings := len(r.Calls(r.kind.method)), int(r.Pings.Load()); tries != 2*min(len(r.Nodes), 2) || pings != len(r.Nodes) {
			t.Errorf("%d tries and %d pings", tries, pings)
		}
	})
}

func TestNoWaitingAfterARejection(t *testing.T) {
	const afterThePing = 30 * time.Millisecond
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		setOverload(r.Limiter, func(ctx context.Context, req proto.Message) error {
			time.Sleep(afterThePing)
			return reject(ctx, req)
		})
		_, err := r.call(t.Context(), t, afterThePing)
		wantOverloaded(t, err)
	})
}

func TestCallsWaitWhileNodesCannotDecide(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		method := r.kind.method
		r.Before(method, unavailable)
		time.AfterFunc(stall, func() { r.Before(method, nil) })
		if r.burst(t, 1, 1) != 1 {
			t.Error("the call failed")
		}
	})
}

func TestTheLongTryGoesToANodeThatIsAlive(t *testing.T) {
	withWaitingRig(t, 3, callKinds["Check"], func(t *testing.T, r waitingRig) {
		r.Nodes[0].Hang()
		r.Nodes[1].Hang()
		for range 3 {
			r.wantAllowedAfter(t, 40*time.Millisecond)
		}
		if n := client.AvoidedNodes(r.client); n != 1 {
			t.Errorf("%d nodes are avoided, want the key's leader", n)
		}
	})
}

func TestWaitingCallsAreLimited(t *testing.T) {
	withWaitingRig(t, 3, callKinds["unary Check"], func(t *testing.T, r waitingRig) {
		setOverload(r.Limiter, stallFor(stall))
		if allowed, pings := r.burst(t, 450, 450), r.Pings.Load(); allowed != 400 || pings != 3 {
			t.Errorf("%d calls were allowed after %d pings, want 400 and 3", allowed, pings)
		}
	})
}

func TestCallsWaitInTheirKeysQueue(t *testing.T) {
	const calls = client.CallsInFlightPerKey + 20
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		setOverload(r.Limiter, stallFor(stall))
		if allowed := r.burst(t, calls, 1); allowed != calls {
			t.Errorf("%d of %d calls were allowed", allowed, calls)
		}
	})
}

// delayLookups makes all keys pending for the time of stall. A check on a stream is denied at once. Any other
// call that has less time is denied after 30 ms. One that has enough waits, and then gets the error
// failure unless that is nil.
func (r waitingRig) delayLookups(failure error) {
	known := time.Now().Add(stall)
	setOverload(r.Limiter, func(ctx context.Context, req proto.Message) error {
		_, isCheck := req.(*sluicev1.CheckRequest)
		if method, _ := grpc.Method(ctx); isCheck && method == sluicev1.RateLimiterService_CheckStream_FullMethodName {
			return nil
		}
		if deadline, _ := ctx.Deadline(); deadline.Before(known) {
			time.Sleep(30 * time.Millisecond)
			return nil
		}
		time.Sleep(time.Until(known))
		return failure
	})
	r.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision {
		if time.Now().Before(known) {
			return &sluicev1.Decision{Reason: sluicev1.Reason_REASON_LOOKUP_PENDING, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
		}
		return &sluicev1.Decision{Allowed: true, Limit: 10, Remaining: 9, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
	}
}

func TestCallsWaitForAKeyLookup(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		r.delayLookups(nil)
		r.wantAllowedAfter(t, stall)
		if asked := r.Asked(r.kind.method); asked[0] != 2 || slices.Max(append(asked[1:], 0)) != 0 {
			t.Errorf("the nodes got %v tries, want two at the key's leader", asked)
		}
	})
}

func TestAFailedWaitForALookupKeepsTheDenial(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		r.delayLookups(errors.New("broken"))
		if d, err := r.call(t.Context(), t, stall); err != nil || d.Reason != client.LookupPending {
			t.Errorf("got %+v, %v", d, err)
		}
	})
}

// The first try leaves leases behind, and a later one is denied.
func TestADeniedAcquireAllFreesTheLeasesOfAnEarlierTry(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.WorthWaiting.Store(true)
		limiter.Units = 100
		c := newClient(t, limiter)
		limiter.After("AcquireAll", func(ctx context.Context, m proto.Message) error {
			limiter.After("AcquireAll", nil)
			limiter.Before("AcquireAll", func(_ context.Context, retry proto.Message) error {
				run := retry.(*sluicev1.AcquireAllRequest).GetRuns()[1]
				run.RunId, run.RequestCost = "too expensive", client.Cost(101)
				return nil
			})
			return fakelimiter.Lose(ctx, m)
		})
		g, err := c.AcquireAll(t.Context(),
			client.AcquireRequest{Key: "a", RequestCost: client.Cost(1)}, client.AcquireRequest{Key: "b"})
		if err != nil || g.Granted || len(limiter.Held()) == 0 {
			t.Fatalf("got %+v, %v, held %v", g, err, limiter.Held())
		}
		pass(time.Second)
		if len(limiter.Held()) != 0 || limiter.Used() != 0 {
			t.Errorf("held %v, used %d", limiter.Held(), limiter.Used())
		}
	})
}

// During a failover two tries of one call wait at the holder. One is denied, and the other finds room that has just come free.
func TestADeniedRunFreesTheLeaseOfItsOtherTry(t *testing.T) {
	for method, withoutSlot := range map[string]bool{"Acquire": false, "AcquireAll": true} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			limiter.WorthWaiting.Store(true)
			limiter.Units = 100
			c := newClient(t, limiter)
			limiter.After(method, func(ctx context.Context, m proto.Message) error {
				limiter.After(method, nil)
				limiter.Before(method, func(_ context.Context, retry proto.Message) error {
					limiter.Before(method, nil)
					run, ok := retry.(*sluicev1.AcquireRequest)
					if !ok {
						run = retry.(*sluicev1.AcquireAllRequest).GetRuns()[0]
					}
					run.RunId, run.RequestCost = "too expensive", client.Cost(101)
					return nil
				})
				return fakelimiter.Lose(ctx, m)
			})
			acquire := c.Acquire
			if method == "AcquireAll" {
				acquire = func(ctx context.Context, req client.AcquireRequest) (client.Grant, error) {
					all, err := c.AcquireAll(ctx, req)
					return all.Tightest(), err
				}
			}
			g, err := acquire(t.Context(), client.AcquireRequest{Key: "a", RequestCost: client.Cost(58), WithoutSlot: withoutSlot})
			if err != nil || g.Granted || limiter.Used() != 58 {
				t.Fatalf("%s: got %+v, %v, used %d", method, g, err, limiter.Used())
			}
			pass(time.Second)
			if len(limiter.Held()) != 0 || limiter.Used() != 0 {
				t.Errorf("%s: held %v, used %d", method, limiter.Held(), limiter.Used())
			}
		})
	}
}
