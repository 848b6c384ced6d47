package cluster

import (
	"bytes"
	"context"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A stoppedHolder is one of two settled nodes in a bubble. Their clock stands still, and a test can
// advance it without firing any timer.
type stoppedHolder struct {
	*Node
	tier    *limiter.Tier
	held    []limiter.PartitionID // two partitions, which have copies
	stopped atomic.Int64          // the clock's instant; 0 while it runs
	jumpTo  atomic.Int64          // unless 0, the clock jumps to it as soon as catchUp has got the node's lock
}

func startStoppedHolder(t *testing.T, nw gossip.Network) *stoppedHolder {
	t.Helper()
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Concurrent: 100, Windows: []limiter.Window{{Limit: 100, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	h, l, running := &stoppedHolder{tier: tier}, &linked{t: t}, newClock()
	clock := func() limiter.Instant {
		if at := h.jumpTo.Load(); at != 0 && isCatchingUp() {
			h.stopped.Store(at)
		}
		if at := h.stopped.Load(); at != 0 {
			return limiter.Instant(at)
		}
		return running()
	}
	var join []string
	for _, name := range []string{"copy", "holder"} {
		c := configOf(nw, name, join...)
		c.Clock, c.Rules.Tier = clock, func(string) *limiter.Tier { return tier }
		n := startNode(t, c)
		h.Node, join, l.nodes = n, []string{n.GossipAddr()}, append(l.nodes, n)
	}
	l.settle()
	synctest.Wait()
	h.held = l.heldBy(h.Node)
	h.stopped.Store(int64(clock()))
	return h
}

// If the goroutine that sends changes is late, as on a busy processor, no call waits for it or goes another way.
func TestAHolderDecidesWhenItsChangesAreLate(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		h := startStoppedHolder(t, nw)
		run := uint64(0)
		calls := func(kind peer.Kind, keys int) (all []*peer.Call) {
			run++
			for _, p := range h.held[:keys] {
				all = append(all, &peer.Call{
					Kind: kind, Key: limiter.Key{Partition: p}, Tier: "t", Of: h.tier, Cost: 1, HasCost: true, Deadline: h.Clock().Add(time.Minute),
					Run: limiter.RunHashOf(run, 1), RunID: "run", Nonce: run, TTL: time.Minute,
				})
			}
			return all
		}
		for what, isDecided := range map[string]func() bool{
			"a check": func() bool { return h.Ask(t.Context(), calls(peer.Check, 1))[0].Decision.Allowed },
			"a run":   func() bool { return h.Ask(t.Context(), calls(peer.Acquire, 1))[0].Grant.Granted },
			"several keys": func() bool {
				return h.decideAllHere(t.Context(), calls(peer.Check, 2)) != nil
			},
			"a group that peeks": func() bool {
				group := calls(peer.Acquire, 2)
				for _, c := range group {
					c.Group, c.Peek = 1, true
				}
				g := h.Ask(t.Context(), group)[0].Grant
				return g.Granted && g.Nonce == 0
			},
		} {
			for range 2 {
				h.table.Check(limiter.Key{Partition: h.held[0]}, h.tier, 1, h.Clock())
				h.stopped.Add(int64(maxBehind + 1))
				if decided, waited := isDecided(), h.Reporter().Counts().Waited; !decided || waited > 0 {
					t.Fatalf("%s: decided in one step: %v; %d calls have waited", what, decided, waited)
				}
			}
		}
	})
}

// A call that waits for the node's lock to send late changes must not be decided by the clock from before. It would be counted
// after the permit's end, and its caller told that the outcome is unknown.
func TestACallIsNotCountedIfThePermitEndsWhileChangesAreSent(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		h := startStoppedHolder(t, nw)
		key := limiter.Key{Partition: h.held[0]}
		h.table.Check(key, h.tier, 1, h.Clock())
		h.stopped.Add(int64(maxBehind + 1))
		until := h.Clock().Add(time.Millisecond) // too soon for the node to notice a pause
		call := &peer.Call{Kind: peer.Check, Key: key, Tier: "t", Of: h.tier, Cost: 1, HasCost: true, Deadline: until}
		h.table.Permit(key.Partition, until)
		h.jumpTo.Store(int64(until))
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond) // the stopped clock ends no call
		defer cancel()
		a := h.Ask(ctx, []*peer.Call{call})[0]
		if h.Clock() != until {
			t.Fatal("the call has not sent the late changes")
		}
		if !a.Undecided {
			t.Errorf("the answer is %+v, want it undecided", a)
		}
	})
}

// isCatchingUp reports whether its caller runs in Node.do, on behalf of Node.catchUp.
func isCatchingUp() bool {
	stack := debug.Stack()
	return bytes.Contains(stack, []byte(").do(")) && bytes.Contains(stack, []byte(").catchUp("))
}
