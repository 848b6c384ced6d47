package sim

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// kill ends the process. The machine goes on, so others that reach it are refused and know that the process
// has ended.
func (n *node) kill() {
	n.w.logf("%s is killed", n.name)
	n.stop()
	n.w.net.reportEnd(n)
}

// vanish ends the whole machine. Others only notice silence, and what it sent last does not arrive.
func (n *node) vanish() {
	n.w.logf("%s vanishes", n.name)
	n.vanishedLife = n.life
	n.stop()
}

// stop ends the present life of the node. It allows the loss of what was not replicated, and of much more if
// the node had the only copy of a partition.
func (n *node) stop() {
	covered := n.w.allCopied()
	n.stopCovered()
	if !covered {
		n.w.allowLoss()
	}
}

// stopCovered is stop for a node whose state survives elsewhere.
func (n *node) stopCovered() {
	w := n.w
	w.disturb(0)
	w.ledger.allowLoss(n, w.unreplicatedFor(n))
	w.leases.allowLoss(w.unreplicatedFor(n))
	w.coverage.note(crashedAside, n.isAside())
	n.up = false
	n.life++
	n.inbox = nil
}

// pause stops the process for the time d. The machine goes on, and what arrives waits. It does nothing unless
// the process runs.
func (n *node) pause(d time.Duration) {
	w := n.w
	if !n.up || n.paused {
		return
	}
	w.logf("%s is paused for %v", n.name, d)
	w.disturb(d)
	if !w.allCopied() {
		w.ledger.allowErrors(d + 3*time.Second) // the only copy may be paused
	}
	w.ledger.allowLoss(n, w.unreplicatedFor(n))
	w.leases.allowLoss(w.unreplicatedFor(n))
	n.paused = true
	n.pauses++
	life, pause := n.life, n.pauses
	w.schedule(w.now.add(d), func() {
		if n.life == life && n.paused && n.pauses == pause {
			n.resume()
		}
	})
}

// resume continues a paused process, which then handles what arrived meanwhile.
func (n *node) resume() {
	w := n.w
	w.logf("%s wakes", n.name)
	w.disturb(0)
	n.paused, n.wokeAt = false, w.now
	if w.chance(0.5) {
		n.machine.Tick(n.local())
	}
	inbox := n.inbox
	n.inbox = nil
	for i := range inbox {
		n.deliver(&inbox[i])
	}
	n.flush()
}

// drain has the node hand over all partitions and leave. It does nothing if the node is down or drains
// already.
func (n *node) drain() {
	if !n.up || n.draining {
		return
	}
	n.w.logf("%s drains", n.name)
	n.w.disturb(0)
	n.draining = true
	n.scheduleLeave(n.life, n.w.now)
}

// scheduleLeave ends the node's process once it has handed everything over, once only draining nodes are
// left, or after 30 s of draining. If it still has something then, counts may be lost.
func (n *node) scheduleLeave(life int, began moment) {
	w := n.w
	w.schedule(w.now.add(50*time.Millisecond), func() {
		if n.life != life {
			return
		}
		held, copies := n.machine.CountPartitions()
		done := held == 0 && copies == 0 && !n.machine.HasUnmergedWrites()
		if n.paused || !done && w.now.since(began) <= 30*time.Second && !w.allDraining() {
			n.scheduleLeave(life, began)
			return
		}
		w.logf("%s leaves, holding %d", n.name, held)
		if w.onEvent != nil {
			w.onEvent(n.name + " leaves")
		}
		if !done {
			w.allowLoss()
		}
		w.disturb(0)
		n.up = false
		n.life++
		n.inbox = nil
		w.net.reportEnd(n)
		if w.upCount() < w.minMembers {
			n.restart(time.Second)
		}
	})
}

// allDraining reports whether no node is up that does not drain.
func (w *world) allDraining() bool {
	for _, n := range w.nodes {
		if n.up && !n.draining {
			return false
		}
	}
	return true
}

// allowLoss allows that everything which was counted is lost, as when holder and copy of a partition fail
// together.
func (w *world) allowLoss() {
	w.ledger.allowErrors(5 * time.Second)
	w.leases.lastLoss = w.now
	w.calendar.noteCrash()
	w.operator.noteLoss()
}

// unreplicatedFor returns how old a change of node n may be that its copies lack.
func (w *world) unreplicatedFor(n *node) time.Duration {
	if w.net.isPoor() || w.net.hasCutLink(n) {
		return 300 * time.Millisecond
	}
	return 8 * time.Millisecond
}

// allCopied reports whether each partition has a holder with a permit, and a registered copy at a node that
// runs and will keep it.
func (w *world) allCopied() bool {
	for p := range w.partitions {
		if !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.hasCopied(p) }) {
			return false
		}
	}
	return true
}

// hasCopied reports whether the node may decide for partition p, and has a registered copy of it at a node that runs
// and will keep it.
func (n *node) hasCopied(p int) bool { return n.hasCopiedTo(p, func(*node) bool { return true }) }

// hasCopiedTo is hasCopied for the nodes that fit.
func (n *node) hasCopiedTo(p int, fits func(*node) bool) bool {
	if !n.mayDecide(p) {
		return false
	}
	id := limiter.PartitionID(p)
	return slices.ContainsFunc(n.machine.RegisteredCopies(id), func(name string) bool {
		c := n.w.byName[name]
		return fits(c) && c.up && !c.paused && !c.restartedEmpty() && !n.machine.CopyIsLeaving(id, name)
	})
}

// restartedEmpty reports whether the node has restarted and has no state yet. A holder that hasn't
// heard the new process still lists the copy of the old one.
func (n *node) restartedEmpty() bool {
	held, copies := n.machine.CountPartitions()
	return n.boot > 1 && held+copies == 0
}

// cutsOffOnlyState reports whether a split leaves the latest holder of a partition on a side that must not decide,
// before it has copied its state, as after a crash of its copy. The other side then continues from an older state.
func (w *world) cutsOffOnlyState(side []bool) bool {
	for p := range w.partitions {
		var holder *node
		var latest generation
		for _, n := range w.nodes {
			if !n.up {
				continue
			}
			if r := n.machine.Route(limiter.PartitionID(p)); r.Held && r.Gen.After(latest) {
				holder, latest = n, r.Gen
			}
		}
		if holder == nil || holder.hasCopied(p) {
			continue
		}
		members := 0
		for _, n := range w.nodes {
			if n.up && side[n.index] == side[holder.index] {
				members++
			}
		}
		if members < w.minMembers {
			return true
		}
	}
	return false
}

// faultInjector strikes nodes at critical moments: when a partition's route changes, as in a round or
// handoff, and when a client gets a lease.
type faultInjector struct {
	left  int  // how many faults are to come
	kills bool // some of them end the process or the machine
}

// fault is what happens to a node while it sends the messages of an event.
type fault uint8

const (
	noFault fault = iota
	pauseBeforeSending
	pauseAfterSending
	killBeforeSending
	killAfterSending
)

// next returns the next fault, at random: mostly noFault, and always if none is left.
func (a *faultInjector) next(w *world) fault {
	if a.left == 0 || !w.chance(0.3) {
		return noFault
	}
	a.left--
	if a.kills && w.chance(0.5) {
		return killBeforeSending + fault(w.rand.IntN(2))
	}
	return pauseBeforeSending + fault(w.rand.IntN(2))
}

// suffer pauses or ends the node, as a fault says. A node that ends starts again some time later.
func (n *node) suffer(f fault) {
	w := n.w
	switch f {
	case pauseBeforeSending, pauseAfterSending:
		n.pause(w.between(10*time.Millisecond, 2*time.Second))
	case killBeforeSending, killAfterSending:
		if w.chance(0.5) {
			n.kill()
		} else {
			n.vanish()
		}
		n.restart(w.between(50*time.Millisecond, 3*time.Second))
	}
}

// restart starts the node after the time d, unless it is up then.
func (n *node) restart(d time.Duration) {
	n.w.schedule(n.w.now.add(d), func() {
		if !n.up {
			n.start(false)
		}
	})
}
