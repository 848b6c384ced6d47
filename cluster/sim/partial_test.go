package sim

import (
	"slices"
	"time"
)

// A partialFailure is a fault that concerns one direction, one port or one link of the network, and leaves
// the rest.
type partialFailure struct {
	name string
	cut  func(w *world, n, other *node) // brings it about, for a node and perhaps a second one
	// maxGap is how long a partition may then have no node that decides for it: what docs/cluster.md
	// promises.
	maxGap      time.Duration
	gossipWorks bool // gossip never notices it
	exact       bool // no unit may be lost or count twice
}

var partialFailures = []partialFailure{
	{name: "a node does not hear another", maxGap: 600 * time.Millisecond, cut: func(w *world, n, other *node) {
		w.net.setCut(other, n, true)
	}},
	{name: "the link between two nodes is cut", maxGap: 600 * time.Millisecond, cut: func(w *world, n, other *node) {
		w.net.setCut(n, other, true)
		w.net.setCut(other, n, true)
	}},
	{name: "no other hears a node", maxGap: 600 * time.Millisecond, cut: func(w *world, n, _ *node) {
		w.net.isolate(n, true, false)
	}},
	{name: "a node hears no other", maxGap: 1200 * time.Millisecond, cut: func(w *world, n, _ *node) {
		w.net.isolate(n, false, true)
	}},
	{name: "the peer port of a node is cut", maxGap: 600 * time.Millisecond, gossipWorks: true, cut: func(w *world, n, _ *node) {
		w.net.isolate(n, true, true)
	}},
	{name: "gossip with a node is cut", maxGap: time.Second, exact: true, cut: func(w *world, n, _ *node) {
		w.net.cutGossip(func(o *node) bool { return o == n })
	}},
	// If one of the two notices it first, it may hand over to the other, which stops at once, and hands over after 0.5 s too.
	{name: "gossip with two nodes is cut", maxGap: 1200 * time.Millisecond, exact: true, cut: func(w *world, n, other *node) {
		more := len(w.nodes)-2 >= w.minMembers // otherwise no side would see enough members
		w.net.cutGossip(func(o *node) bool { return o == n || more && o == other })
	}},
}

// maxGapAfterCrash is how long a partition may have no node that decides for it, if nodes also crash and
// restart during a partial failure. If no other node has the partition, these begin it anew, and ask each
// other in vain first: gossip takes up to 0.5 s to find them, they count as heard for 0.5 s more, and are
// asked for another 5 s. If two of them do not hear each other, they compete for the vote of a third, in
// rounds of up to 0.65 s.
const maxGapAfterCrash = 8 * time.Second

// schedulePartialFailure starts all nodes, and has a part of the network fail once they have settled. It
// returns when that ends. Sometimes nodes also crash meanwhile, and restart.
func (w *world) schedulePartialFailure() (end moment) {
	for i, n := range w.nodes {
		w.schedule(moment(w.between(0, 500*time.Millisecond)), func() { n.start(i == 0) })
	}
	w.net.indirectGossip = true
	f := &partialFailures[w.rand.IntN(len(partialFailures))]
	i := w.rand.IntN(len(w.nodes))
	n, other := w.nodes[i], w.nodes[(i+1+w.rand.IntN(len(w.nodes)-1))%len(w.nodes)]
	began := moment(w.between(6*time.Second, 7*time.Second))
	lasts := w.between(5*time.Second, 15*time.Second)
	within := f.maxGap
	if w.minMembers > 1 { // no node decides without a copy, and one node gets all snapshots in two batches, each delayed twice
		within += 4 * w.net.snapshotDelay
	}
	d := &decisionGaps{failure: f, maxGap: within, lastDecided: slices.Repeat([]moment{began}, w.partitions), end: began.add(lasts)}
	if w.chance(0.5) {
		d.end = began.add(2 * lasts)
		w.schedule(began.add(w.between(0, lasts)), func() { w.crashDuring(d) })
	}
	w.schedule(began, func() {
		w.logf("%s: %s, %s", f.name, n.name, other.name)
		w.disturb(d.end.since(began))
		if !f.exact {
			w.ledger.allowErrors(d.end.since(began) + 4*time.Second)
		}
		w.net.gossipWorks = f.gossipWorks || w.chance(0.3)
		f.cut(w, n, other)
		w.checkDecided(d)
	})
	return d.end
}

// crashDuring kills one or two nodes during a partial failure and restarts them, and allows longer gaps from
// then on.
func (w *world) crashDuring(d *decisionGaps) {
	back := w.between(10*time.Millisecond, 3*time.Second)
	for range 1 + w.rand.IntN(2) {
		if n := w.anyNode(); n.up {
			n.kill()
			n.restart(back)
		}
	}
	d.maxGap += maxGapAfterCrash + back - d.failure.maxGap
	if w.lostClosed {
		d.maxGap += w.window // a partition that begins anew is closed for so long
	}
}

// decisionGaps checks how long partitions have no node that decides for them during a partial failure.
type decisionGaps struct {
	failure     *partialFailure
	maxGap      time.Duration // what is allowed: failure.maxGap, or more
	lastDecided []moment      // by partition: when some node last had a permit
	end         moment
}

// checkDecided fails the run if a partition has had no node with a permit for longer than is allowed. It
// repeats that every 10 ms until the partial failure ends.
func (w *world) checkDecided(d *decisionGaps) {
	if w.now >= d.end {
		return
	}
	for p := range d.lastDecided {
		if slices.ContainsFunc(w.nodes, func(n *node) bool { return n.mayDecide(p) }) {
			d.lastDecided[p] = w.now
		}
		if gap := w.now.since(d.lastDecided[p]); gap > d.maxGap {
			w.fail("no node has decided for partition %d for %v, while %s", p, gap, d.failure.name)
		}
	}
	w.schedule(w.now.add(10*time.Millisecond), func() { w.checkDecided(d) })
}
