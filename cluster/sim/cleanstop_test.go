package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// TestCleanStops stops the nodes of a cluster one after the other, and starts them together. Nothing
// fails, so every count must be exact, and no node may report a loss.
func TestCleanStops(t *testing.T) {
	runSeeds(t, max(1, *seeds/10), runCleanStops)
}

func runCleanStops(seed uint64, lines int) Result {
	var t *trace
	if lines > 0 {
		t = &trace{maxLines: lines}
	}
	w := newWorld(seed, 2+int(seed%5), 4, t)
	w.engine, w.window = true, 24*time.Hour
	w.useDisks().keepsFormerStates = true
	if w.chance(0.3) {
		w.useZones()
	}
	w.startTogether()
	w.run(w.now.add(2 * bootstrapAfter))
	w.forDeciders(func(p partitionID, n *node) {
		n.store.(todayEngine).Accept(p, n.local()) // the counts of a first start are degraded
	})
	admitted := make([]int, w.partitions)
	for i := 0; i < 3 && w.failed == nil; i++ {
		w.stopInTurn(admitted)
		w.startTogether()
		w.run(w.now.add(w.between(4*time.Second, 12*time.Second)))
		w.checkNoLoss(admitted)
	}
	res := Result{Seed: seed, Err: w.failed, Kind: "stopping", Nodes: len(w.nodes), Engine: true}
	if t != nil {
		res.Trace = t.String()
	}
	return res
}

func (w *world) startTogether() {
	spread := w.between(0, time.Second)
	for _, n := range w.nodes {
		w.schedule(w.now.add(w.between(0, spread)), func() { n.start(false) })
	}
}

// stopInTurn stops all nodes in a random order, with the same gap between any two. The partitions
// admit some units meanwhile, which it adds to admitted.
func (w *world) stopInTurn(admitted []int) {
	gap := w.between(0, w.between(0, 2*time.Second))
	for _, i := range w.rand.Perm(len(w.nodes)) {
		for p := range admitted {
			if n := w.decider(p); n != nil && w.chance(0.5) && n.store.check(key{p: partitionID(p)}, 0, n.local()).ok {
				admitted[p]++
			}
		}
		n := w.nodes[i]
		w.logf("%s drains", n.name)
		n.draining = true
		n.updateView()
		n.stopWhenDrained(w.now)
		w.run(w.now.add(gap))
	}
	for w.failed == nil && slices.ContainsFunc(w.nodes, func(n *node) bool { return n.up }) {
		w.run(w.now.add(100 * time.Millisecond))
	}
}

// stopWhenDrained stops the node when it has handed everything over, or when no node has stayed for
// 2 s, as a real node does. anyStayed is when one last did.
func (n *node) stopWhenDrained(anyStayed moment) {
	n.handleAfter(10*time.Millisecond, func() {
		if slices.ContainsFunc(n.w.views[n.view].Members(), func(m ring.Member) bool { return !m.Draining }) {
			anyStayed = n.w.now
		}
		held, copies := n.machine.CountPartitions()
		isDrained := held+copies == 0 && !n.machine.HasUnmergedWrites()
		if isDrained || n.machine.(*todayMachine).Alone() || n.w.now.since(anyStayed) > 2*time.Second {
			n.stopCleanly()
		} else {
			n.stopWhenDrained(anyStayed)
		}
	})
}

// decider returns the node that may decide for a partition, or nil.
func (w *world) decider(p int) *node {
	for _, n := range w.nodes {
		if n.mayDecide(p) {
			return n
		}
	}
	return nil
}

// forDeciders calls do for each partition, with the node that decides for it. It waits for handoffs.
func (w *world) forDeciders(do func(p partitionID, n *node)) {
	for p := range w.partitions {
		for end := w.now.add(time.Second); w.decider(p) == nil && w.now < end; {
			w.run(w.now.add(10 * time.Millisecond))
		}
		if n := w.decider(p); n != nil {
			do(partitionID(p), n)
		} else {
			w.fail("no node decides for partition %d", p)
		}
	}
}

func (w *world) checkNoLoss(admitted []int) {
	w.forDeciders(func(p partitionID, n *node) {
		e, want := n.store.(todayEngine), limit-admitted[p]
		d := e.Check(todayKey(key{p: p}), e.tier, 0, n.local())
		if int(d.Remaining) != want || d.Exactness != limiter.Exact {
			w.fail("partition %d has %d units left with exactness %d, want exactly %d", p, d.Remaining, d.Exactness, want)
		}
	})
	for _, n := range w.nodes {
		late := n.machine.(*todayMachine).LateCounts()
		if late != (ownership.LateCounts{Merged: late.Merged}) {
			w.fail("%s reports %+v", n.name, late)
		}
	}
}
