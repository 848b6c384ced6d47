package sim

import (
	"slices"
	"testing"
	"time"
)

// TestZones runs the trouble of TestSeeds with zones, and for some seeds that of TestRestarts.
func TestZones(t *testing.T) {
	runSeeds(t, *seeds, func(seed uint64, lines int) Result {
		o := Options{Zones: true, Lines: lines, Slow: hasSlowNodes(seed), TwoVersions: newBaseVersion != nil}
		if seed%17 == 0 {
			return RunRestarts(seed, o)
		}
		bySeed := optionsOf(seed)
		o.Sleepers, o.Repeats, o.Partial, o.Engine = bySeed.Sleepers, bySeed.Repeats, bySeed.Partial, *force
		return Run(seed, o)
	})
}

// placement says where a node is, and what its process knows of that.
type placement struct {
	home     string // the zone of its machine; "" in runs without zones
	zone     string // of its present or last process; "" if that has none
	fromBoot uint64 // the first process that has a zone
}

// useZones spreads the nodes over zones. No node may have started.
func (w *world) useZones() {
	zones, even, rollsOut := 2+w.rand.IntN(3), w.chance(0.6), w.chance(0.2)
	for i, n := range w.nodes {
		zone := i % zones
		if !even {
			zone = w.rand.IntN(zones)
		}
		n.home = string(rune('a' + zone))
		if rollsOut && w.chance(0.5) {
			n.fromBoot = 2
		}
	}
}

// chooseZone gives a process that starts its zone.
func (n *node) chooseZone() {
	if n.zone = n.home; n.boot < n.fromBoot {
		n.zone = ""
	}
}

// servingZones returns in how many zones nodes run and don't drain, apart from one node, which may be
// nil. It returns 0 if a node that runs has no zone.
func (w *world) servingZones(without *node) int {
	var zones []string
	for _, n := range w.nodes {
		if n.up && n.zone == "" {
			return 0
		}
		if n.up && !n.draining && n != without && !slices.Contains(zones, n.zone) {
			zones = append(zones, n.zone)
		}
	}
	return len(zones)
}

// loseZone ends all nodes of a zone at once, and returns them. It excuses only the loss of their last moments.
func (w *world) loseZone(zone string) (lost []*node) {
	vanishes := w.chance(0.7)
	w.logf("zone %s is lost, with its machines: %v", zone, vanishes)
	for _, n := range w.nodes {
		if !n.up || n.home != zone {
			continue
		}
		if lost = append(lost, n); vanishes {
			n.vanishedLife = n.life
		}
		if n.stopCovered(); !vanishes {
			w.net.reportEnd(n)
		}
	}
	return lost
}

// crashZone loses a zone in the middle of other trouble, which may have left counts only there. Its
// nodes start again soon, later, or only when the trouble is over.
func (w *world) crashZone(zone string) {
	covered := w.survives(zone)
	lost := w.loseZone(zone)
	w.coverage.note(lostZoneInTrouble, covered && len(lost) > 1)
	if !covered {
		w.allowLoss()
	}
	for _, n := range lost {
		if w.chance(0.8) {
			n.restart(w.between(10*time.Millisecond, 6*time.Second))
		}
	}
}

// survives reports whether each partition has a holder with a permit, and a state outside a zone.
func (w *world) survives(zone string) bool {
	for p := range w.partitions {
		safe := func(n *node) bool {
			return n.hasCopiedTo(p, func(c *node) bool { return n.home != zone || c.home != zone })
		}
		if !slices.ContainsFunc(w.nodes, safe) {
			return false
		}
	}
	return true
}

// checkZoneLoss loses a zone of a settled cluster under load, often while a node joins or leaves. Unlike
// crashZone it doesn't ask where the counts are: they must be safe.
func (w *world) checkZoneLoss() {
	w.run(max(w.now, w.ledger.inexactUntil).add(w.window))
	if w.failed != nil || w.servingZones(nil) < 2 {
		return
	}
	loss := w.now.add(w.window + w.between(0, 800*time.Millisecond))
	end := loss.add(settleTime)
	w.scheduleChecks(w.between(3*time.Millisecond, 12*time.Millisecond), checkedKeys, end)
	w.scheduleRuns(w.between(30*time.Millisecond, 150*time.Millisecond), 2, loss)
	w.run(w.now.add(w.window))
	moves := w.joinOrLeave(w.anyNode())
	w.run(loss)
	zone := w.anyNode().home
	lost := w.loseZone(zone)
	w.coverage.note(lostZoneAtRest, len(lost) > 1 && !moves)
	w.coverage.note(lostZoneInMove, len(lost) > 1 && moves)
	for _, n := range lost {
		if w.upCount() < w.minMembers {
			n.start(false)
		}
	}
	w.run(end)
	w.await("after the loss of zone "+zone, w.settledError)
}

// joinOrLeave starts or drains a node, unless that would turn the zones off.
func (w *world) joinOrLeave(n *node) bool {
	switch {
	case !n.up && n.boot+1 >= n.fromBoot:
		n.start(false)
	case n.up && w.servingZones(n) > 1 && w.upCount() > w.minMembers && w.chance(0.7):
		n.drain()
	default:
		return false
	}
	return true
}
