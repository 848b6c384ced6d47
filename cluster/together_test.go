package cluster

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

// together asks a node for the keys of several partitions, and returns whether all allowed it. lost says that this is not known.
func (l *linked) together(n *Node, partitions ...int) (allowed, lost bool) {
	var calls []*peer.Call
	for _, p := range partitions {
		calls = append(calls, &peer.Call{
			Kind: peer.Check, Key: limiter.Key{Partition: limiter.PartitionID(p)}, Tier: "t", Of: l.tier, Cost: 1, Deadline: n.Clock().Add(300 * time.Millisecond),
		})
	}
	allowed = true
	for _, a := range n.AskAll(l.t.Context(), calls) {
		lost = lost || a.Unknown || a.Undecided || a.Err != nil
		allowed = allowed && a.Decision.Allowed
	}
	return allowed && !lost, lost
}

// While a link is cut, a node may not learn what another has decided. No key ever gets more than its limit, and keys whose
// nodes were within reach have all units again that calls without an answer took.
func TestCallsOverSeveralKeysWhileALinkIsCut(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		var of [3]int // a partition of each node
		for p := range l.nodes[0].Partitions {
			for i, n := range l.nodes {
				if n.route(limiter.PartitionID(p)).Held {
					of[i] = p
				}
			}
		}
		allowed, lost := 0, 0
		ask := func(times int) {
			for i := range times {
				ok, unknown := l.together(l.nodes[i%2], of[0], of[1], of[2])
				if ok {
					allowed++
				}
				if unknown {
					lost++
				}
			}
		}
		ask(3)
		if allowed != 3 {
			t.Errorf("%d of 3 calls were allowed", allowed)
		}
		l.net.sever("alpha", "bravo")
		ask(4)
		if lost == 0 {
			t.Error("no call was lost while the link was cut")
		}
		l.net.heal()
		l.settle()
		left := func(i int) int {
			a, _ := l.decided(l.nodes[2], of[i], peer.Call{Kind: peer.Check})
			return int(a.Decision.Remaining)
		}
		testwait.Until(t, "the third node's key has what was not used", func() bool { return left(2) == 10-allowed })
		for i := range l.nodes {
			if left := left(i); left > 10-allowed {
				t.Errorf("node %d: %d of 10 units are left after %d were used", i, left, allowed)
			}
		}
		ask(12)
		if allowed > 10 {
			t.Errorf("%d calls were allowed, the limit is 10", allowed)
		}
	})
}

// A check of several keys is asked for again if the connection to a node breaks before its answer, and counts once.
func TestACheckOfSeveralKeysOutlivesAConnection(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		calls := make([]*peer.Call, 2)
		for i := range calls {
			calls[i] = &peer.Call{
				Kind: peer.Check, Key: limiter.Key{Partition: l.heldBy(l.nodes[i+1])[0]}, Tier: "t", Of: l.tier, Cost: 1, Deadline: l.nodes[0].Clock().Add(20 * time.Second),
			}
		}
		left := func(i int) uint32 {
			return l.nodes[i+1].table.Check(calls[i].Key, l.tier, 0, l.nodes[i+1].Clock()).Remaining
		}
		l.net.sever("alpha", "bravo")
		answered := make(chan []peer.Answer, 1)
		go func() { answered <- l.nodes[0].AskAll(t.Context(), calls) }()
		testwait.Until(t, "the node within reach has counted", func() bool { return left(1) == 9 })
		l.net.heal()
		for i, a := range <-answered {
			if !a.Decision.Allowed {
				t.Errorf("answer %d is %+v", i, a)
			}
		}
		for i := range calls {
			testwait.Until(t, "each key has counted once", func() bool { return left(i) == 9 })
		}
	})
}

// A node that decides nothing says so at once, and does not ask again and again until the deadline.
func TestRefusedCallsOverSeveralKeysAreNotTriedAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		n := l.nodes[0]
		var calls []*peer.Call
		for p := range n.Partitions {
			if !n.route(limiter.PartitionID(p)).Held && len(calls) < 2 {
				calls = append(calls, &peer.Call{
					Kind: peer.Check, Key: limiter.Key{Partition: limiter.PartitionID(p)}, Tier: "t", Of: l.tier, Cost: 1, Deadline: n.Clock().Add(time.Hour),
				})
			}
		}
		n.refusing.Store(true)
		defer n.refusing.Store(false)
		began := time.Now()
		for _, a := range n.AskAll(t.Context(), calls) {
			if !a.Undecided {
				t.Errorf("got %+v", a)
			}
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("it took %v", took)
		}
	})
}

// Units that a reservation did not need are free at once, also at a node that was just told that the key has none.
func TestSettledUnitsEndDenials(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		n := l.nodes[0]
		away := 0
		for n.route(limiter.PartitionID(away)).Held {
			away++
		}
		got, _ := l.decided(n, away, peer.Call{Kind: peer.Acquire, RunID: "r", Nonce: 7, TTL: time.Minute, HasCost: true, Cost: 10, NoSlot: true})
		if a, _ := l.decided(n, away, peer.Call{Kind: peer.Check, Cost: 1}); !got.Grant.Granted || a.Decision.Allowed {
			t.Fatalf("reserved %+v, and then %+v", got.Grant, a.Decision)
		}
		ref := limiter.LeaseRef{Tier: 1, Nonce: got.Grant.Nonce, NoSlot: true}
		if a, _ := l.decided(n, away, peer.Call{Kind: peer.Release, Ref: ref, HasCost: true, Cost: 4}); !a.Settled {
			t.Fatalf("not settled: %+v", a)
		}
		if a, _ := l.decided(n, away, peer.Call{Kind: peer.Check, Cost: 1}); !a.Decision.Allowed || a.Decision.Remaining != 5 {
			t.Errorf("after 6 of 10 units were returned: %+v", a.Decision)
		}
	})
}

// A lease of one key is not pending, whichever node is asked for it: who is denied because of it learns the true wait.
func TestALeaseOfOneKeyIsNeverPending(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		n := l.nodes[0]
		away := 0
		for n.route(limiter.PartitionID(away)).Held {
			away++
		}
		reservation := &peer.Call{
			Kind: peer.Acquire, Key: limiter.Key{Partition: limiter.PartitionID(away)}, Tier: "t", Of: l.tier, RunID: "r", Nonce: 7, TTL: time.Minute,
			HasCost: true, Cost: 8, NoSlot: true, Deadline: n.Clock().Add(5 * time.Second),
		}
		if a := n.AskAll(t.Context(), []*peer.Call{reservation})[0]; !a.Grant.Granted {
			t.Fatalf("the reservation: %+v", a)
		}
		if a, _ := l.decided(n, away, peer.Call{Kind: peer.Check, Cost: 3}); a.Decision.Allowed || a.Decision.RetryAfter <= time.Minute {
			t.Errorf("3 units more than 8 of 10: %+v", a.Decision)
		}
	})
}

// heldBy returns two partitions that a node holds.
func (l *linked) heldBy(n *Node) (held []limiter.PartitionID) {
	for p := range limiter.PartitionID(n.Partitions) {
		if n.route(p).Held && len(held) < 2 {
			held = append(held, p)
		}
	}
	if len(held) < 2 {
		l.t.Fatalf("%s holds %d partitions", n.Name, len(held))
	}
	return held
}

// If a key denies a call, the other keys of its node have all their units and slots at once, and those of other nodes within moments.
func TestADenialLeavesOtherKeysAsTheyWere(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		run := uint64(0)
		for _, holders := range [][]int{{1}, {0, 1}, {0, 1, 2}} {
			for _, denies := range holders {
				for _, kind := range []peer.Kind{peer.Check, peer.Acquire} {
					run++
					callFor := func(p limiter.PartitionID, cost uint32) *peer.Call {
						return &peer.Call{
							Kind: kind, Key: limiter.Key{Partition: p, ID: limiter.IdentityOf(run, run)}, Tier: "t", Of: l.tier, Cost: cost, HasCost: true,
							Run: limiter.RunHashOf(run, 1), RunID: "run", Nonce: run, TTL: time.Minute, Deadline: l.nodes[0].Clock().Add(5 * time.Second),
						}
					}
					untouched := func(i int, p limiter.PartitionID) bool {
						n, c := l.nodes[i], callFor(p, 1)
						a := acquisitionOf(c, l.tier)
						a.Peek, a.Run = true, limiter.RunHashOf(run, 2)
						g, _ := n.table.AcquireAll([]limiter.Acquisition{a}, n.Clock())
						return g[0].InUse == 0 && g[0].Decision.Remaining == 10
					}
					var calls []*peer.Call
					for _, i := range holders {
						for _, p := range l.heldBy(l.nodes[i]) {
							calls = append(calls, callFor(p, 1))
						}
					}
					full := l.heldBy(l.nodes[denies])
					for _, c := range calls {
						if c.Key.Partition == full[1] {
							c.Cost = 11
						}
					}
					answers := l.nodes[0].AskAll(t.Context(), calls)
					if !untouched(denies, full[0]) {
						t.Errorf("keys on nodes %v, %d denies: another key of that node is not as it was", holders, denies)
					}
					for i, a := range answers {
						if d := max(a.Decision.Remaining, a.Grant.Decision.Remaining); a.Err != nil || d != 10 || (a.Decision.Allowed || a.Grant.Granted) == (calls[i].Cost > 1) {
							t.Errorf("keys on nodes %v, %d denies: answer %d is %+v", holders, denies, i, a)
						}
					}
					for _, i := range holders {
						for _, p := range l.heldBy(l.nodes[i]) {
							testwait.Until(t, "a key has all that was given back", func() bool { return untouched(i, p) })
						}
					}
				}
			}
		}
	})
}
