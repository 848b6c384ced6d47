package cluster

import (
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A decision whose permit has expired is still returned, unless another node may have taken over.
func TestADecisionAfterItsPermit(t *testing.T) {
	for name, replaced := range map[string]bool{"the holder stays": false, "the holder is replaced": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw gossip.Network) {
				l := startLinked(t, nw, 1)
				n, key := l.nodes[1], limiter.Key{}
				for !n.route(key.Partition).Held {
					key.Partition++
				}
				decided, route := n.Clock(), n.route(key.Partition)
				d := n.Check(key, l.tier, 1, decided)
				if !d.Allowed {
					t.Fatalf("the holder decides %+v", d)
				}
				if replaced {
					l.net.shutPort(n.Name)
					l.eventually("another node takes over", func() bool {
						return l.nodes[0].route(key.Partition).Held || l.nodes[2].route(key.Partition).Held
					})
				}
				time.Sleep(d.Permit.Sub(n.Clock()))

				deadline := n.Clock().Add(time.Second)
				if got := n.Confirm(t.Context(), []limiter.PartitionID{key.Partition}, decided, deadline); got == replaced {
					t.Errorf("Confirm returns %t", got)
				}
				answers := make(chan peer.Answer, 1)
				r := &request{
					node: n, ctx: t.Context(), calls: []*peer.Call{{Kind: peer.Check, Key: key, Cost: 1, Deadline: deadline}},
					respond: func(_ int, a peer.Answer) { answers <- a },
				}
				r.answerDecided(0, &peer.Answer{Decision: d}, route, decided)
				if a := <-answers; a.Unknown != replaced || a.Decision.Allowed == replaced {
					t.Errorf("the answer is %+v", a)
				}
			})
		})
	}
}

// Only a holder without a copy responds to an acquisition at once.
func TestAnAcquisitionWaitsForItsCopy(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		n := l.nodes[0]
		p := l.heldBy(n)[0]
		withCopy := n.route(p)
		if n.stillHoldsWithoutCopy(p, withCopy) {
			t.Error("the partition seems to have no copy")
		}
		l.net.shutPort(n.Name)
		if a := l.ask(n, int(p), peer.Call{Kind: peer.Acquire, RunID: "run", TTL: time.Minute}); !a.Unknown {
			t.Errorf("without an acknowledgement: %+v", a)
		}

		alone := startNode(t, configOf(nw, "alone"))
		l.eventually("a single node has a permit", func() bool { return alone.route(p).permitted })
		if !alone.stillHoldsWithoutCopy(p, alone.route(p)) || alone.stillHoldsWithoutCopy(p, new(*alone.route(p))) {
			t.Error("a single node must respond at once, but only if the route is still that of the decision")
		}
	})
}

// Time stands still in a bubble while anything can run, so a call that takes time has waited for a timer.
func TestAcquisitionsWaitForNoTimer(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		began := time.Now()
		var all sync.WaitGroup
		for p := range l.nodes[0].Partitions {
			all.Go(func() { l.run(p) })
		}
		if all.Wait(); time.Since(began) > 0 {
			t.Errorf("they took %v", time.Since(began))
		}
	})
}
