package cluster

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// groupTest is a node that holds all keys, of which each has 10 units.
type groupTest struct {
	t    *testing.T
	node *Node
	tier *limiter.Tier
}

func newGroupTest(t *testing.T) *groupTest {
	t.Helper()
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	n := holderOf(t, tier)
	return &groupTest{t, n, tier}
}

func groupKey(id uint64) limiter.Key { return limiter.Key{ID: limiter.IdentityOf(id, id<<32)} }

// call returns what another node sends for a check of cost units.
func (g *groupTest) call(group, id uint64, cost uint32) *peer.Call {
	c := peer.PendingCall(&peer.Call{Kind: peer.Check, Key: groupKey(id), Tier: "t", Cost: cost})
	c.Group, c.Hops, c.Deadline = group, 1, g.node.Clock().Add(time.Second)
	return c
}

// decide returns the node's answers to calls that come in one message.
func (g *groupTest) decide(calls ...*peer.Call) []peer.Answer {
	answers := make([]peer.Answer, len(calls))
	(*handler)(g.node).Decide(g.t.Context(), calls, func(i int, a peer.Answer) { answers[i] = a })
	return answers
}

// expectLeft fails the test if a key does not have so many units left.
func (g *groupTest) expectLeft(id uint64, want uint32) {
	g.t.Helper()
	if d := g.node.table.Check(groupKey(id), g.tier, 0, g.node.Clock()); d.Remaining != want {
		g.t.Errorf("key %d has %d units left, want %d", id, d.Remaining, want)
	}
}

// A key that denies its call denies it to its whole group, and to no other. Calls of cost 0 take nothing and can deny too.
func TestAGroupTakesAllOrNothing(t *testing.T) {
	g := newGroupTest(t)
	a := g.decide(g.call(1, 1, 4), g.call(1, 2, 10), g.call(1, 3, 0), g.call(2, 4, 3), g.call(2, 5, 11), g.call(3, 6, 2), g.call(0, 7, 1), g.call(0, 8, 11),
		g.call(4, 9, 1), g.call(4, 2, 0))
	for i, want := range []struct{ granted, takes bool }{
		{true, true}, {true, true}, {true, false}, {true, false}, {false, false}, {true, true}, {true, true}, {false, false}, {true, false}, {false, false},
	} {
		if got := a[i].Grant; got.Granted != want.granted || got.Nonce != 0 != want.takes {
			t.Errorf("call %d: %+v, want %+v", i, got, want)
		}
	}
	for id, left := range []uint32{10, 6, 0, 10, 10, 10, 8, 9, 10, 10} {
		g.expectLeft(uint64(id), left)
	}
}

// If the policy refuses a key, the node that asks wants to know what the others say, and they take nothing.
func TestAGroupThatPeeks(t *testing.T) {
	g := newGroupTest(t)
	one, two := g.call(1, 1, 4), g.call(1, 2, 11)
	one.Peek, two.Peek = true, true
	if a := g.decide(one, two); !a[0].Grant.Granted || a[0].Grant.Nonce != 0 || a[0].Grant.Decision.Remaining != 10 || a[1].Grant.Granted {
		t.Errorf("got %+v", a)
	}
	g.expectLeft(1, 10)
}

// A node decides those calls of a group together whose keys it holds. The others go their own way.
func TestAGroupOfSeveralHolders(t *testing.T) {
	g := newGroupTest(t)
	away := g.call(1, 3, 1)
	g.node.Partitions, away.Key.Partition = 2, 1
	g.node.routes = append(g.node.routes, atomic.Pointer[route]{})
	g.node.routes[1].Store(&route{})
	if a := g.decide(g.call(1, 1, 1), away, g.call(1, 2, 11)); !a[0].Grant.Granted || a[0].Grant.Nonce != 0 || !a[1].Undecided || a[2].Grant.Granted {
		t.Errorf("got %+v", a)
	}
	g.expectLeft(1, 10)
}

// When calls take turns, all of a group have the same one.
func TestAGroupHasOneTurn(t *testing.T) {
	g := newGroupTest(t)
	log := new(gateLog)
	g.node.SetGate(log)
	var calls []*peer.Call
	for range TurnCalls - 1 {
		calls = append(calls, g.call(0, 1, 0))
	}
	a := g.decide(append(calls, g.call(1, 2, 1), g.call(1, 3, 1), g.call(1, 4, 11), g.call(0, 5, 1))...)
	if g.expectLeft(2, 10); log.shared != 1 || !a[len(a)-1].Grant.Granted {
		t.Errorf("at the gate %+v, the last answer is %+v", log, a[len(a)-1])
	}
}

// A key without room denies its whole group.
func TestAGroupInAFullTable(t *testing.T) {
	g := newGroupTest(t)
	for id := range uint64(10) {
		g.decide(g.call(0, id, 1))
	}
	a := g.decide(g.call(1, 1, 1), g.call(1, 11, 1))
	if !a[0].Grant.Granted || a[0].Grant.Nonce != 0 || a[1].Grant.Granted || a[1].Grant.Decision.Reason != limiter.ReasonTableFull {
		t.Errorf("got %+v", a)
	}
	g.expectLeft(1, 9)
}
