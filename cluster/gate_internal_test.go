package cluster

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

// gateLog is a Gate that notes what happens at it.
type gateLog struct {
	refuses bool
	entered []int // calls
	shared  int
	left    int
}

func (g *gateLog) Enter(calls int, _ limiter.Instant) Turn {
	g.entered = append(g.entered, calls)
	if g.refuses {
		return nil
	}
	return g
}

func (g *gateLog) IsBusy() bool       { return true }
func (g *gateLog) IsOverloaded() bool { return false }

func (g *gateLog) Share() { g.shared++ }
func (g *gateLog) Leave() { g.left++ }

// holderOf returns a node that holds the only partition and has a permit. Its clock stands still.
func holderOf(t *testing.T, tier *limiter.Tier) *Node {
	t.Helper()
	const now = limiter.Instant(1000 * time.Hour)
	n := &Node{Name: "me", Partitions: 1, Clock: func() limiter.Instant { return now }, MinMembers: 1, routes: make([]atomic.Pointer[route], 1)}
	n.rules.Store(&Rules{Tier: func(string) *limiter.Tier { return tier }})
	n.announceRoutes()
	n.pauses.ticked.Store(int64(now))
	n.routes[0].Store(&route{Holder: "me", Held: true, permitted: true})
	var err error
	if n.table, err = limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10, Shared: true}); err != nil {
		t.Fatal(err)
	}
	n.table.Permit(0, now.Add(time.Hour))
	return n
}

// Calls of other nodes have their turn as batches of gateways do. An overloaded node refuses checks, and counts none.
func TestForwardedCallsPassTheGate(t *testing.T) {
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 1000, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		calls   int
		refuses bool
		entered []int
		shared  int
		allowed int
	}{
		"few":              {calls: TurnCalls - 1, refuses: true, allowed: TurnCalls - 1},
		"one turn":         {calls: TurnCalls, entered: []int{TurnCalls}, allowed: TurnCalls},
		"several turns":    {calls: 2*TurnCalls + 1, entered: []int{2*TurnCalls + 1}, shared: 2, allowed: 2*TurnCalls + 1},
		"while overloaded": {calls: TurnCalls, refuses: true, entered: []int{TurnCalls}},
	} {
		t.Run(name, func(t *testing.T) {
			n := holderOf(t, tier)
			g := &gateLog{refuses: c.refuses}
			n.SetGate(g)
			calls := make([]*peer.Call, c.calls)
			for i := range calls {
				calls[i] = &peer.Call{Kind: peer.Check, Of: tier, Cost: 1, HasCost: true, Hops: 1, Deadline: n.Clock().Add(time.Second)}
			}
			allowed, refused := 0, 0
			(*handler)(n).Decide(t.Context(), calls, func(_ int, a peer.Answer) {
				if a.Decision.Allowed {
					allowed++
				}
				if errors.Is(a.Err, ErrOverloaded) {
					refused++
				}
			})
			if allowed != c.allowed || allowed+refused != c.calls || n.counts.refused.Load() != uint64(refused) {
				t.Errorf("%d calls are allowed, %d refused, and %d refusals counted", allowed, refused, n.counts.refused.Load())
			}
			if !slices.Equal(g.entered, c.entered) || g.shared != c.shared || g.left != count(c.allowed > 0 && c.entered != nil) {
				t.Errorf("at the gate %+v", g)
			}
			if allowed == 0 && n.table.Keys() > 0 {
				t.Error("a refused check was counted")
			}
		})
	}
}

// A node that was refused checks forwards no others for a moment: refusing them itself costs less.
func TestAnOverloadedHolderIsLeftAlone(t *testing.T) {
	var o overloaded
	now := limiter.Instant(1000)
	o.note("b", now)
	now = now.Add(refusalPause - 1)
	o.note("b", now) // of a check that was sent before
	if !o.refuses("b", now) || o.refuses("c", now) {
		t.Error("want no calls for b, and for c as ever")
	}
	if o.refuses("b", now.Add(1)) {
		t.Error("the pause is longer than it should be")
	}
}

// busyNode is another node that refuses all checks.
type busyNode struct {
	other
	asked atomic.Int64
}

func (b *busyNode) Decide(_ context.Context, calls []*peer.Call, answer func(int, peer.Answer)) {
	b.asked.Add(int64(len(calls)))
	for i := range calls {
		answer(i, peer.Answer{Err: ErrOverloaded})
	}
}

// On a detour the node that has refused is left alone, and not the holder, which may not even be known.
func TestTheNodeThatRefusesCountsAsOverloaded(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		for _, holder := range []string{"holder", ""} {
			n, via := holderOf(t, nil), new(busyNode)
			n.transport, _ = transportOf(t, nw, "me", &other{}, n.Clock)
			_, at := transportOf(t, nw, "via", via, n.Clock)
			n.transport.SetPeers([]peer.Address{at})
			testwait.Until(t, "they are connected", func() bool { return n.transport.UnreachableFor("via") == 0 })
			answers := make(chan peer.Answer, TurnCalls)
			r := &request{node: n, ctx: t.Context(), respond: func(_ int, a peer.Answer) { answers <- a }}
			var all []int
			for i := range TurnCalls {
				all, r.calls = append(all, i), append(r.calls, &peer.Call{Kind: peer.Check, Deadline: n.Clock().Add(time.Minute)})
			}
			for range 2 {
				r.forward("via", holder, all)
				for range TurnCalls {
					if a := <-answers; !errors.Is(a.Err, ErrOverloaded) {
						t.Fatalf("got %+v", a)
					}
				}
			}
			if asked, blamed := via.asked.Load(), n.busy.refuses(holder, n.Clock()); asked != TurnCalls || blamed {
				t.Errorf("holder %q: the other node was asked %d times, want %d; the holder counts as overloaded: %v", holder, asked, TurnCalls, blamed)
			}
		}
	})
}

// Leases are renewed and released however much there is to do: their slots would be taken for longer.
func TestAnOverloadedNodeRefusesNoLeases(t *testing.T) {
	n := holderOf(t, nil)
	n.SetGate(&gateLog{refuses: true})
	calls := make([]*peer.Call, TurnCalls)
	for i := range calls {
		calls[i] = &peer.Call{Kind: peer.Release, Hops: 1, Deadline: n.Clock().Add(-1)}
	}
	(*handler)(n).Decide(t.Context(), calls, func(i int, a peer.Answer) {
		if a.Err != nil {
			t.Errorf("call %d: %v", i, a.Err)
		}
	})
}

func TestAHolderRejectsCallsWhoseAnswersWouldBeLate(t *testing.T) {
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	const left = 20 * time.Millisecond
	for _, kind := range []peer.Kind{peer.Check, peer.Acquire, peer.Renew, peer.Release} {
		for _, returnTime := range []time.Duration{left / 2, left/2 + 1, left, left + 1} {
			n, rejected := holderOf(t, tier), false
			call := &peer.Call{Kind: kind, Of: tier, Cost: 1, Hops: 1, Deadline: n.Clock().Add(left), ReturnTime: returnTime}
			(*handler)(n).Decide(t.Context(), []*peer.Call{call}, func(_ int, a peer.Answer) { rejected = errors.Is(a.Err, ErrOverloaded) })
			want := kind == peer.Check && returnTime > left || kind == peer.Acquire && returnTime > left/2
			if rejected != want || int(n.Refused()) != count(want) || rejected && n.table.Keys() > 0 {
				t.Errorf("kind %d, %v for the way back: rejected is %v, %d keys", kind, returnTime, rejected, n.table.Keys())
			}
		}
	}
}

// Gateways don't retry a rejection for overload, so a node that was only paused must not send one.
func TestAPauseIsNotTakenForOverload(t *testing.T) {
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	for since, wantRejected := range map[time.Duration]bool{refuseAfter: false, refuseAfter + settleAfter - 1: false, refuseAfter + settleAfter: true} {
		n := holderOf(t, tier)
		n.pauses.refuse(n.Clock().Add(-since))
		call := &peer.Call{Kind: peer.Check, Of: tier, Cost: 1, HasCost: true, Hops: 1, Deadline: n.Clock().Add(20 * time.Millisecond), ReturnTime: time.Second}
		var got peer.Answer
		(*handler)(n).Decide(t.Context(), []*peer.Call{call}, func(_ int, a peer.Answer) { got = a })
		if errors.Is(got.Err, ErrOverloaded) != wantRejected || got.Decision.Allowed == wantRejected {
			t.Errorf("%v after a pause: got %+v, want rejected to be %v", since, got, wantRejected)
		}
	}
}

type loadedGate struct {
	Gate
	busy bool
}

func (g loadedGate) IsBusy() bool { return g.busy }

func TestOnlyABusyHolderTakesDelaysForOverload(t *testing.T) {
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, busy := range []bool{false, true} {
		n := holderOf(t, tier)
		n.SetGate(loadedGate{busy: busy})
		call := &peer.Call{Kind: peer.Check, Of: tier, Cost: 1, Hops: 1, Deadline: n.Clock().Add(20 * time.Millisecond), ReturnTime: time.Second}
		var got peer.Answer
		(*handler)(n).Decide(t.Context(), []*peer.Call{call}, func(_ int, a peer.Answer) { got = a })
		if errors.Is(got.Err, ErrOverloaded) != busy || got.Decision.Allowed == busy {
			t.Errorf("busy is %t: got %+v", busy, got)
		}
	}
}

func count(is bool) int {
	if is {
		return 1
	}
	return 0
}
