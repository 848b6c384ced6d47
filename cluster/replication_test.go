package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A stoppedHolder is one of two nodes whose clock stands still. It has permits that last for 200 ms or more.
type stoppedHolder struct {
	*Node
	tier    *limiter.Tier
	held    []limiter.PartitionID // two partitions, which have copies
	stopped atomic.Int64          // the clock's instant; 0 while it runs
}

func startStoppedHolder(t *testing.T) *stoppedHolder {
	t.Helper()
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Concurrent: 100, Windows: []limiter.Window{{Limit: 100, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	h, l, origin := &stoppedHolder{tier: tier}, &linked{t: t}, time.Now()
	clock := func() limiter.Instant {
		if at := h.stopped.Load(); at != 0 {
			return limiter.Instant(at)
		}
		return limiter.Instant(1000 * time.Hour).Add(time.Since(origin))
	}
	var join []string
	for _, name := range []string{"copy", "holder"} {
		n, err := Start(Config{
			Name: name, Partitions: 31, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Join: join, Secrets: 1, MaxKeys: 1000, Clock: clock,
			Rules: Rules{Policy: "p", Tier: func(string) *limiter.Tier { return tier }, Horizon: time.Minute, LargestLimit: 100},
			Log:   slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Close(context.Background()) })
		h.Node, join, l.nodes = n, []string{n.GossipAddr()}, append(l.nodes, n)
	}
	l.eventually("the clock stops at a good moment", func() bool {
		h.stopped.Store(0)
		l.settle()
		now := clock()
		h.stopped.Store(int64(now))
		h.held = l.heldBy(h.Node)
		good := !h.pauses.refusing(now) && now.Sub(limiter.Instant(h.pauses.ticked.Load())) <= 2*ownership.TickInterval
		h.do(func(m *ownership.Machine, _ limiter.Instant) {
			for _, p := range h.held {
				good = good && m.Route(p).Until.Sub(now) > 200*time.Millisecond
			}
		})
		if !good {
			h.stopped.Store(0)
		}
		return good
	})
	return h
}

// If the goroutine that sends changes is late, as on a busy processor, no call waits for it or goes another way.
func TestAHolderDecidesWhenItsChangesAreLate(t *testing.T) {
	h := startStoppedHolder(t)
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
			if decided, waited := isDecided(), h.Counts().Waited; !decided || waited > 0 {
				t.Fatalf("%s: decided in one step: %v; %d calls have waited", what, decided, waited)
			}
		}
	}
}

// A call that waits for the node's lock to send late changes must not be decided by the clock from before. It would be counted
// after the permit's end, and its caller told that the outcome is unknown.
func TestACallIsNotCountedIfThePermitEndsWhileChangesAreSent(t *testing.T) {
	h := startStoppedHolder(t)
	key := limiter.Key{Partition: h.held[0]}
	h.table.Check(key, h.tier, 1, h.Clock())
	h.stopped.Add(int64(maxBehind + 1))
	until := h.Clock().Add(time.Millisecond) // too soon for the node to notice a pause
	call := &peer.Call{Kind: peer.Check, Key: key, Tier: "t", Of: h.tier, Cost: 1, HasCost: true, Deadline: until}
	answers := make(chan peer.Answer)
	h.mu.Lock()
	h.table.Permit(key.Partition, until)
	go func() { answers <- h.Ask(t.Context(), []*peer.Call{call})[0] }()
	(&linked{t: t}).eventually("the call waits for the lock", func() bool {
		stacks := make([]byte, 1<<20)
		return bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte(").do(")) && bytes.Contains(stacks, []byte(").catchUp("))
	})
	h.stopped.Store(int64(until))
	h.mu.Unlock()
	if a := <-answers; !a.Undecided && a.Decision.Permit <= until { // a tick may come first, and renew the permit
		t.Errorf("the answer is %+v, want it undecided, or decided under a later permit", a)
	}
}
