package client_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func TestSeveralKeysPassTogetherOrNotAtAll(t *testing.T) {
	l := clienttest.New(t)
	l.Limit("key", 10)
	l.Limit("organization", 4)
	c := l.Client()
	ask := func(cost uint32) client.AllDecision {
		t.Helper()
		d, err := c.CheckAll(t.Context(), client.CheckRequest{Key: "key", Cost: &cost}, client.CheckRequest{Key: "organization", Cost: &cost})
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	if d := ask(3); !d.Allowed || !d.Decided() || d.Tightest().Remaining != 1 {
		t.Errorf("3 of 10 and 3 of 4: %+v", d)
	}
	d := ask(3)
	if d.Allowed || !d.Each[0].Allowed || d.Each[1].Allowed || d.RetryAfter != time.Minute || d.Tightest().Reason != client.RateLimited {
		t.Errorf("3 of 7 and 3 of 1: %+v", d)
	}
	if d, err := c.Check(t.Context(), client.CheckRequest{Key: "key", Cost: client.Cost(0)}); err != nil || d.Remaining != 7 {
		t.Errorf("after the denial key has %d left, want 7 (%v)", d.Remaining, err)
	}
	if d := ask(5); d.RetryAfter != 0 || !d.Tightest().Final() {
		t.Errorf("5 can never pass, and the answer is %+v", d)
	}
}

func TestTightestOfKeysThatAllow(t *testing.T) {
	second := client.Decision{Allowed: true, Limit: 1, Reset: time.Second, Exactness: client.Exact}
	hour := client.Decision{Allowed: true, Limit: 100, Reset: time.Hour, Exactness: client.Exact}
	if d := (client.AllDecision{Each: []client.Decision{second, hour, second}}).Tightest(); d.Reset != time.Hour {
		t.Errorf("a second and an hour have nothing left: %+v", d)
	}
	hour.Remaining = 5
	slotOnly := client.Grant{Granted: true, Exactness: client.Exact}
	if g := (client.AllGrant{Each: []client.Grant{slotOnly, {Granted: true, Decision: hour}}}).Tightest(); g.Decision.Remaining != 5 {
		t.Errorf("one run asked for no units, and one has 5 left: %+v", g)
	}
}

func TestReservationsAreSettled(t *testing.T) {
	l := clienttest.New(t)
	l.Limit("key", 100)
	l.Limit("organization", 1000)
	l.LimitRuns("key", 0) // its tier has no runs, and needs none
	c := l.Client()
	left := func(key string) uint32 {
		t.Helper()
		d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(0)})
		if err != nil {
			t.Fatal(err)
		}
		return d.Remaining
	}
	reserve := func() client.AllGrant {
		t.Helper()
		g, err := c.AcquireAll(t.Context(),
			client.AcquireRequest{Key: "key", RequestCost: client.Cost(60), WithoutSlot: true},
			client.AcquireRequest{Key: "organization", RequestCost: client.Cost(60), WithoutSlot: true})
		if err != nil {
			t.Fatal(err)
		}
		return g
	}
	g := reserve()
	if !g.Granted || left("key") != 40 || left("organization") != 940 {
		t.Fatalf("granted %t, %d and %d left", g.Granted, left("key"), left("organization"))
	}
	if second := reserve(); second.Granted || second.RetryAfter == 0 || left("organization") != 940 {
		t.Errorf("60 of 40: %+v", second)
	}
	if err := g.Settle(t.Context(), 25); err != nil || left("key") != 75 || left("organization") != 975 {
		t.Errorf("after a cost of 25: %v, %d and %d left", err, left("key"), left("organization"))
	}
	if err := g.Settle(t.Context(), 5); !errors.Is(err, client.ErrNotSettled) || left("key") != 75 {
		t.Errorf("settled again with another cost: %v, %d left", err, left("key"))
	}
	g = reserve()
	if err := g.Each[0].Lease.Settle(t.Context(), 90); err != nil || left("key") != 0 {
		t.Errorf("after a cost of 90: %v, %d left", err, left("key"))
	}
	if err := g.Release(t.Context()); err != nil || left("organization") != 915 {
		t.Errorf("released without a cost: %v, %d left", err, left("organization"))
	}
	if err := g.Each[0].Lease.Settle(t.Context(), 90); err != nil {
		t.Errorf("settled again: %v", err)
	}
	if err := g.Each[1].Lease.Settle(t.Context(), 5); !errors.Is(err, client.ErrNotSettled) {
		t.Errorf("settled after its release: %v", err)
	}
	if err := g.Settle(t.Context(), 5); !errors.Is(err, client.ErrNotSettled) || left("organization") != 915 {
		t.Errorf("settled after the release of one: %v, %d left", err, left("organization"))
	}
}

func TestKeyWithACostOfItsOwnKeepsIt(t *testing.T) {
	l := clienttest.New(t)
	c := l.Client()
	keys := []struct {
		name           string
		reserved, left uint32
	}{{"tokens", 60, 75}, {"requests", 1, 99}, {"organization", 60, 75}}
	var runs []client.AcquireRequest
	for _, key := range keys {
		l.Limit(key.name, 100)
		runs = append(runs, client.AcquireRequest{Key: key.name, RequestCost: &key.reserved})
	}
	g, err := c.AcquireAll(t.Context(), runs...)
	if err = errors.Join(err, g.Settle(t.Context(), 25)); err != nil {
		t.Fatal(err)
	}
	for _, key := range keys {
		d, err := c.Check(t.Context(), client.CheckRequest{Key: key.name, Cost: client.Cost(0)})
		if runs := l.Runs(key.name); err != nil || d.Remaining != key.left || len(runs) > 0 {
			t.Errorf("%s has %d units left, want %d; runs %v (%v)", key.name, d.Remaining, key.left, runs, err)
		}
	}
}

func TestSettleWithKeysThatOnlyHoldASlot(t *testing.T) {
	for name, test := range map[string]struct {
		first, second *uint32
		used          uint32 // by the second
	}{
		"the second": {client.Cost(2000), nil, 0},
		"the first":  {nil, client.Cost(1), 1},
		"both":       {nil, nil, 730},
	} {
		l := clienttest.New(t)
		c := l.Client()
		l.Limit("first", 5000)
		l.Limit("second", 5000)
		g, err := c.AcquireAll(t.Context(),
			client.AcquireRequest{Key: "first", RequestCost: test.first}, client.AcquireRequest{Key: "second", RequestCost: test.second})
		if err = errors.Join(err, g.Settle(t.Context(), 730)); err != nil {
			t.Fatal(err)
		}
		for key, want := range map[string]uint32{"first": 730, "second": test.used} {
			d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(0)})
			if used := d.Limit - d.Remaining; err != nil || used != want {
				t.Errorf("%s: %s has used %d, want %d (%v)", name, key, used, want, err)
			}
		}
	}
}

func TestCostThatDoesNotCountIsAnError(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		g, err := c.Start(t.Context(), client.RunRequest{Key: "k", Cost: client.Cost(5)})
		if err != nil {
			t.Fatal(err)
		}
		limiter.End(g.Lease.ID())
		if err := g.Lease.Settle(t.Context(), 2); !errors.Is(err, client.ErrNotSettled) || errors.Is(err, client.ErrUndecided) {
			t.Errorf("Settle = %v", err)
		}
		if len(limiter.Held()) != 0 || limiter.Used() != 5 {
			t.Errorf("held %v, used %d", limiter.Held(), limiter.Used())
		}
		if err := c.Shutdown(t.Context()); err != nil {
			t.Errorf("all slots are free, and Shutdown returns %v", err)
		}
	})
}

// What an answer that was lost has taken is given back, for all keys.
func TestLostAnswerOfAcquireAllTakesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units = 100
		c := newClient(t, limiter)
		limiter.After("AcquireAll", fakelimiter.Lose)
		_, err := c.AcquireAll(t.Context(),
			client.AcquireRequest{Key: "a", RequestCost: client.Cost(30), WithoutSlot: true}, client.AcquireRequest{Key: "b", RequestCost: client.Cost(10)})
		if !errors.Is(err, client.ErrUndecided) || len(limiter.Held()) != 2 {
			t.Fatalf("%v, held %v", err, limiter.Held())
		}
		pass(5 * time.Second)
		if len(limiter.Held()) != 0 || limiter.Used() != 0 {
			t.Errorf("5 s later: held %v, used %d", limiter.Held(), limiter.Used())
		}
	})
}

func TestOnlyTheSearchForALostLeaseIsMarked(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units = 100
		c := newClient(t, limiter)
		limiter.After("AcquireAll", fakelimiter.Lose)
		_, _ = c.AcquireAll(t.Context(),
			client.AcquireRequest{Key: "a", RequestCost: client.Cost(30), WithoutSlot: true}, client.AcquireRequest{Key: "b"})
		pass(5 * time.Second)
		if _, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "short", TTL: time.Second}); err != nil {
			t.Fatal(err)
		}
		marked := map[string]bool{}
		for _, call := range limiter.Calls("Acquire") {
			req := call.Request.(*sluicev1.AcquireRequest)
			marked[req.GetKey()] = req.GetSeekLostLease()
			if req.GetTtlMs() != 1000 {
				t.Errorf("the TTL for %s is %d ms", req.GetKey(), req.GetTtlMs())
			}
		}
		if want := map[string]bool{"a": true, "b": true, "short": false}; !maps.Equal(marked, want) {
			t.Errorf("seek_lost_lease is %v, want %v", marked, want)
		}
	})
}

func TestSeveralKeysInAnOutage(t *testing.T) {
	for policy, passes := range map[client.Policy]bool{client.FailClosed: false, client.FailOpen: true} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			c := newClient(t, limiter, client.WithPolicy(policy))
			limiter.Before("CheckAll", fakelimiter.Fail(codes.Internal))
			limiter.Before("AcquireAll", fakelimiter.Fail(codes.Internal))
			d, err := c.CheckAll(t.Context(), client.CheckRequest{Key: "a"}, client.CheckRequest{Key: "b"})
			if d.Allowed != passes || d.Decided() || (err == nil) != passes {
				t.Errorf("%v: %+v, %v", policy, d, err)
			}
			g, err := c.AcquireAll(t.Context(), client.AcquireRequest{Key: "a"}, client.AcquireRequest{Key: "b"})
			if g.Granted != passes || g.Decided() || (err == nil) != passes || g.Settle(t.Context(), 1) != nil {
				t.Errorf("%v: %+v, %v", policy, g, err)
			}
			// A server at the wrong port rejects the call, and nothing may pass by that.
			limiter.Before("CheckAll", fakelimiter.Fail(codes.Unimplemented))
			if d, err := c.CheckAll(t.Context(), client.CheckRequest{Key: "a"}); d.Allowed || err == nil {
				t.Errorf("%v, wrong port: %+v, %v", policy, d, err)
			}
		})
	}
}

// A wrong request is refused at once, also if no node answers and the client fails open.
func TestWrongRequestsForSeveralKeys(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		limiter.Before("CheckAll", fakelimiter.Fail(codes.Internal))
		limiter.Before("AcquireAll", fakelimiter.Fail(codes.Internal))
		for want, keys := range map[string][]string{
			"/LIST: has 0 items, must have 1 to 8": nil,
			"/LIST: has 9 items, must have 1 to 8": strings.Split("abcdefghi", ""),
			"/LIST/2/key: is also that of LIST[0]": {"a", "b", "a"},
			"/LIST/1/key: has 257 bytes":           {"a", strings.Repeat("k", 257)},
		} {
			var checks []client.CheckRequest
			var runs []client.AcquireRequest
			for _, key := range keys {
				checks, runs = append(checks, client.CheckRequest{Key: key}), append(runs, client.AcquireRequest{Key: key, RunID: "r"})
			}
			began := time.Now()
			if d, err := c.CheckAll(t.Context(), checks...); d.Allowed || err == nil || !strings.Contains(err.Error(), strings.ReplaceAll(want, "LIST", "checks")) {
				t.Errorf("CheckAll = %+v, %v, want %q", d, err, want)
			}
			if g, err := c.AcquireAll(t.Context(), runs...); g.Granted || err == nil || !strings.Contains(err.Error(), strings.ReplaceAll(want, "LIST", "runs")) {
				t.Errorf("AcquireAll = %+v, %v, want %q", g, err, want)
			}
			if took := time.Since(began); took > 0 {
				t.Errorf("%q took %v", want, took)
			}
		}
		if _, err := c.AcquireAll(t.Context(), client.AcquireRequest{Key: "a"}, client.AcquireRequest{Key: "b", TTL: 30}); err == nil || !strings.Contains(err.Error(), "/runs/1/ttl_ms") {
			t.Errorf("a time to live of 30 ns: %v", err)
		}
	})
}

func TestKeyAndOrganizationOfOneNameAreTwoKeys(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		if d, err := c.CheckAll(t.Context(), client.CheckRequest{Key: "a"}, client.CheckRequest{Key: "a", Tier: "@organization"}); !d.Allowed || err != nil {
			t.Errorf("CheckAll = %+v, %v", d, err)
		}
		g, err := c.AcquireAll(t.Context(), client.AcquireRequest{Key: "a", RunID: "r"}, client.AcquireRequest{Key: "a", Tier: "@organization", RunID: "r"})
		if !g.Granted || err != nil || g.Each[0].Lease.ID() == g.Each[1].Lease.ID() {
			t.Errorf("AcquireAll = %+v, %v", g, err)
		}
	})
}

// Other calls for the runs are under way, and end one after the other. AcquireAll waits for all of them together.
func TestAcquireAllWaitsOnceForOtherCalls(t *testing.T) {
	for _, noJoin := range []bool{false, true} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			const timeout = 100 * time.Millisecond
			c := newClient(t, limiter, client.WithTimeout(timeout), client.WithPolicy(client.FailOpen))
			limiter.Before("Acquire", func(_ context.Context, req proto.Message) error {
				pass(time.Duration(len(req.(*sluicev1.AcquireRequest).GetKey())) * 90 * time.Millisecond)
				return nil
			})
			var runs []client.AcquireRequest
			var others sync.WaitGroup
			defer others.Wait()
			for _, key := range []string{"a", "aa", "aaa"} {
				run := client.AcquireRequest{Key: key, RunID: "r", NoJoin: noJoin}
				runs = append(runs, run)
				others.Go(func() { c.Acquire(client.WithCallTimeout(t.Context(), time.Minute), run) })
			}
			synctest.Wait()
			began := time.Now()
			g, err := c.AcquireAll(t.Context(), runs...)
			if took := time.Since(began); took != timeout || g.Decided() || g.Granted == noJoin || errors.Is(err, client.ErrRunning) != noJoin {
				t.Errorf("NoJoin %t: %+v, %v after %v", noJoin, g, err, took)
			}
		})
	}
}

func TestARunThatGoesOnIsNotJoinedByAcquireAll(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		first := acquire(t, c, client.AcquireRequest{Key: "a", RunID: "r"})
		_, err := newClient(t, limiter).AcquireAll(t.Context(), client.AcquireRequest{Key: "a", RunID: "r", NoJoin: true}, client.AcquireRequest{Key: "b", RunID: "r", RequestCost: client.Cost(3)})
		if !errors.Is(err, client.ErrRunning) {
			t.Errorf("AcquireAll = %v", err)
		}
		pass(time.Second)
		if held := limiter.Held(); !slices.Equal(held, []string{"r"}) || isLost(first) || limiter.Used() != 0 {
			t.Errorf("held %v, used %d", held, limiter.Used())
		}
	})
}
