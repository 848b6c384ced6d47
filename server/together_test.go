package server_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// Many callers ask any of three nodes for several keys, which lie on different nodes. A key counts what was allowed, and never
// more than its limit: what a call took before another key denied it is free again.
func TestCheckAllOverSeveralNodes(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		c, seeds := newNodes(t), testrand.New(t)
		for _, name := range []string{"a", "b", "c"} {
			c.launch(name)
		}
		c.settle()
		const keys = 12
		var allowed [keys]atomic.Uint32
		var denied atomic.Uint32
		var callers sync.WaitGroup
		for i := range 16 {
			m, random := c.any(i), testrand.Split(seeds)
			callers.Go(func() {
				for range 25 {
					order := random.Perm(keys)[:3]
					req := new(sluicev1.CheckAllRequest)
					for _, k := range order {
						req.Checks = append(req.Checks, &sluicev1.CheckRequest{Key: key(k), Tier: "ten", Explain: k == 0})
					}
					a, err := m.rpc.CheckAll(t.Context(), req)
					if err != nil {
						t.Error(err)
						return
					}
					if !a.GetAllowed() {
						denied.Add(1)
						continue
					}
					for j, k := range order {
						allowed[k].Add(1)
						if d := a.GetDecisions()[j]; !d.GetAllowed() || len(d.GetWindows()) != map[bool]int{true: 1}[k == 0] {
							t.Errorf("a decision of an allowed call: %v", d)
						}
					}
				}
			})
		}
		callers.Wait()
		if denied.Load() == 0 {
			t.Error("no call was denied")
		}
		for k := range keys {
			left := uint32(0)
			testwait.Until(t, fmt.Sprintf("key %d has %d of 10 units left", k, 10-int(allowed[k].Load())), func() bool {
				a, err := c.any(k).rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: key(k), Tier: "ten", Cost: proto.Uint32(0)})
				left = a.GetDecision().GetRemaining()
				return err == nil && left+allowed[k].Load() == 10
			})
		}
	})
}

// Runs of several keys on different nodes all get a slot, or none takes one.
func TestAcquireAllOverSeveralNodes(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		c, seeds := newNodes(t), testrand.New(t)
		for _, name := range []string{"a", "b", "c"} {
			c.launch(name)
		}
		c.settle()
		const keys = 6
		var running [keys]atomic.Int32
		var granted, denied atomic.Uint32
		var callers sync.WaitGroup
		for i := range 12 {
			m, random := c.any(i), testrand.Split(seeds)
			callers.Go(func() {
				for n := range 15 {
					order := random.Perm(keys)[:3]
					req := new(sluicev1.AcquireAllRequest)
					for _, k := range order {
						req.Runs = append(req.Runs, &sluicev1.AcquireRequest{Key: key(k), Tier: "ten", RunId: fmt.Sprint(i, n), TtlMs: 60_000})
					}
					a, err := m.rpc.AcquireAll(t.Context(), req)
					if err != nil {
						t.Error(err)
						return
					}
					if !a.GetGranted() {
						denied.Add(1)
						continue
					}
					granted.Add(1)
					for _, k := range order {
						if n := running[k].Add(1); n > 3 {
							t.Errorf("key %d has %d runs of 3", k, n)
						}
					}
					time.Sleep(time.Millisecond) // the runs of other callers overlap with this one
					for j, k := range order {
						running[k].Add(-1)
						if a, err := m.rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: a.GetResults()[j].GetLeaseId()}); err != nil || !a.GetReleased() {
							t.Errorf("release: %v, %v", a, err)
						}
					}
				}
			})
		}
		callers.Wait()
		if granted.Load() == 0 || denied.Load() == 0 {
			t.Errorf("%d calls were granted, %d denied", granted.Load(), denied.Load())
		}
		for k := range keys {
			testwait.Until(t, fmt.Sprintf("all slots of key %d are free", k), func() bool {
				held, err := c.any(k).rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key(k), Tier: "ten", RunId: "last", TtlMs: 1000})
				return err == nil && held.GetGranted() && held.GetInUse() == 1
			})
		}
	})
}

// No call over several keys fails as nodes join and stop, and none gets a key beyond its limit.
// It uses real sockets and the real clock: in a bubble no call would be in flight during a handoff.
func TestCheckAllAsNodesComeAndGo(t *testing.T) {
	c, seeds := newNodes(t), testrand.New(t)
	for _, name := range []string{"a", "b", "c"} {
		c.launch(name)
	}
	c.settle()
	const keys = 60
	var allowed [keys]atomic.Uint32
	var calls atomic.Uint32
	ended := make(chan struct{})
	var callers sync.WaitGroup
	end := sync.OnceFunc(func() {
		close(ended)
		callers.Wait()
	})
	defer end() // also if the cluster does not settle, which would fail the test
	for _, name := range []string{"a", "c"} {
		m, random := c.by[name], testrand.Split(seeds)
		callers.Go(func() {
			for {
				select {
				case <-ended:
					return
				default:
				}
				order := random.Perm(keys)[:3]
				req := new(sluicev1.CheckAllRequest)
				for _, k := range order {
					req.Checks = append(req.Checks, &sluicev1.CheckRequest{Key: key(k), Tier: "ten"})
				}
				a, err := m.rpc.CheckAll(t.Context(), req)
				if err != nil {
					t.Error(err)
					return
				}
				calls.Add(1)
				for _, k := range order {
					if a.GetAllowed() {
						allowed[k].Add(1)
					}
				}
			}
		})
	}
	c.start("d")
	c.stop("b")
	end()
	t.Logf("%d calls", calls.Load())
	for k := range keys {
		if n := allowed[k].Load(); n > 10 {
			t.Errorf("key %d: %d calls were allowed, the limit is 10", k, n)
		}
	}
}
