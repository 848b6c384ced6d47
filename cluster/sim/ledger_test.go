package sim

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// ledger records which units were admitted, and which answers clients got. Decisions are checked against it.
type ledger struct {
	w       *world
	lastUID uint64
	byKey   map[key][]*entry // in the order of their times

	answered, denied, undecided int    // how many answers were yes and no, and how often a call had to wait
	settled                     int    // how many reservations got their real cost, as clients know
	inexactUntil                moment // until then units and refunds may be lost, as after a crash or in a split
}

// entry is one unit that a node admitted.
type entry struct {
	uid       uint64
	at        moment // when the node read its clock
	decided   moment // when it decided: later if it was paused between
	node      *node
	life      int  // of the node
	answered  bool // the client has the answer
	mayBeLost bool // it need not count any more

	// Only units of reservations have these.
	forced         bool   // it was counted whether it fitted or not, as the reservation cost more
	returned       bool   // a node has returned it: it need not count any more
	freedAt        moment // when the client learned that; 0: never. It must not count from then on
	mayStay        bool   // its reservation was open when all nodes ended, and a late disk may bring it back
	returnUncopied bool   // there was no copy then
}

// init prepares an empty ledger.
func (l *ledger) init(w *world) {
	l.w = w
	l.byKey = make(map[key][]*entry)
}

// recordAdmitted records that a node admitted a unit, and returns the record. read is when the node read its
// clock for that. The client does not know the answer yet.
func (l *ledger) recordAdmitted(n *node, k key, uid uint64, read moment) *entry {
	e := &entry{uid: uid, at: read, decided: l.w.now, node: n, life: n.life}
	es := l.byKey[k]
	old := 0 // that no check needs any more
	for old < len(es) && l.w.now.since(es[old].at) > 10*l.w.window {
		old++
	}
	es = es[old:]
	i := len(es)
	for i > 0 && es[i-1].at > e.at { // in the order of their times
		i--
	}
	l.byKey[k] = slices.Insert(es, i, e)
	return e
}

// recordUnits is recordAdmitted for several units. It records none unless units is positive.
func (l *ledger) recordUnits(n *node, k key, units int, read moment) (entries []*entry) {
	for range units {
		l.lastUID++
		entries = append(entries, l.recordAdmitted(n, k, l.lastUID, read))
	}
	return entries
}

// recordForced is recordUnits for units that count whether they fit or not. They come after all units
// recorded so far, even if the node read its clock earlier, as a partition's time never goes back.
func (l *ledger) recordForced(n *node, k key, units int, read moment) []*entry {
	if es := l.byKey[k]; len(es) > 0 {
		read = max(read, es[len(es)-1].at)
	}
	entries := l.recordUnits(n, k, units, read)
	for _, e := range entries {
		e.forced = true
	}
	return entries
}

// expirySlack is how late a unit or a reservation may expire before a comparison of counts fails. It
// is generous because these comparisons are about amounts. checkDenied has the tight bound on time.
const expirySlack = 250 * time.Millisecond

// bounds returns how many units of a key a node that may decide must count now, at least and at most.
// It may have dropped units beyond the limit.
func (l *ledger) bounds(k key) (least, most int) {
	now := l.w.now
	for _, e := range l.byKey[k] {
		if l.mustCount(e) && now.since(e.at) < l.w.window-time.Millisecond {
			least++
		}
		if now.since(e.decided) < l.w.window+expirySlack && !l.wasFreed(e, now) {
			most++
		}
	}
	if l.mayCountTwice(k) {
		most = math.MaxInt
	}
	return min(least, limit), most
}

// mayCountTwice reports whether the window of k still has a unit that a node of the last release may have counted
// twice after a split. Today's nodes must not.
func (l *ledger) mayCountTwice(k key) bool {
	return l.w.base != nil && slices.ContainsFunc(l.byKey[k], func(e *entry) bool {
		return e.decided < l.inexactUntil && l.w.now.since(e.decided) < l.w.window+max(expirySlack, l.w.net.maxLateExpiry())
	})
}

// checkAdmitted records that the client has the answer: its unit was admitted. It fails the run if the key
// then has more than the limit in any window, unless the ledger is inexact at the moment. Units that did not have to fit
// count only for those that were admitted later.
func (l *ledger) checkAdmitted(n *node, e *entry, k key) {
	e.answered = true
	l.answered++
	if l.w.now < l.inexactUntil {
		e.mayBeLost = true
		return
	}
	es := l.byKey[k]
	window := l.w.window - time.Millisecond // the nodes' clocks differ a little
	admitted, end := 0, len(es)             // of es[i:end], which are all in the window that begins with es[i]
	for i := len(es) - 1; i >= 0 && l.w.now.since(es[i].at) <= 2*window; i-- {
		if l.mustCount(es[i]) {
			admitted++
		}
		for ; es[end-1].at.since(es[i].at) >= window || es[end-1].forced && end-1 > i; end-- {
			if l.mustCount(es[end-1]) {
				admitted--
			}
		}
		if admitted > limit {
			l.w.fail("over-admission: %d units of key %d of partition %d within %v, limit %d%s", admitted, k.n, k.p, window, limit, l.describeMissing(n, k, es[i:]))
			return
		}
	}
}

// mustCount reports whether a client got the unit, and every later holder must know of it.
func (l *ledger) mustCount(e *entry) bool {
	return e.answered && !e.mayBeLost && !e.returned && e.at >= l.inexactUntil
}

// checkDenied fails the run if node n denied some units and the key had so many left. read is when the node read its
// clock for that. A unit counts from the moment of its decision, as a node's time never goes back: another call may have
// read the clock after the pause.
func (l *ledger) checkDenied(n *node, k key, units int, read moment) {
	l.denied++
	if l.mayCountTwice(k) {
		return
	}
	late := l.w.net.maxLateExpiry()
	used := 0 // units that may still count
	for _, e := range slices.Backward(l.byKey[k]) {
		if read.since(e.decided) < l.w.window+late && !l.wasFreed(e, read) {
			used++
		}
		if used+units > limit {
			return
		}
	}
	l.w.fail("false denial by %s: key %d of partition %d has %d units in its window and asked for %d, limit %d; the node counts %d",
		n.name, k.n, k.p, used, units, limit, n.store.units(k, n.local()))
}

// wasFreed reports whether a reservation had returned a unit by the moment at, so that it must not count any more. A unit
// that is returned within the last millisecond of its window may stay until that is over. During a split,
// the other side doesn't know of the refund. billing checks that it does afterwards.
func (l *ledger) wasFreed(e *entry, at moment) bool {
	isFreed := e.freedAt > 0 && e.freedAt <= at
	return !e.mayStay && e.decided >= l.inexactUntil && isFreed && e.freedAt.since(e.at) < l.w.window-time.Millisecond
}

// allowLoss allows that the units which a node admitted within a time before now are lost. With MinMembers
// above 1 none may be, as answers wait for the copies.
func (l *ledger) allowLoss(n *node, within time.Duration) {
	if l.w.calendar.noteCrash(); l.w.minMembers > 1 {
		return
	}
	for es := range l.allEntries {
		for _, e := range es {
			if e.node == n && e.life == n.life && l.w.now.since(e.at) <= within {
				e.mayBeLost = true
			}
			if e.returnUncopied && l.w.now.since(e.freedAt) <= within {
				e.freedAt = 0
			}
		}
	}
}

// allEntries yields the units of each key, those with other kinds of windows, and the changes of the operator.
func (l *ledger) allEntries(yield func([]*entry) bool) {
	for _, es := range l.byKey {
		if !yield(es) {
			return
		}
	}
	if yield(l.w.otherEntries(-1)) {
		yield(l.w.operator.entries())
	}
}

// noteLateDisk excuses the reservations that are open while all nodes are down. When the disk comes, the
// nodes may have forgotten how those ended. A short window then keeps their units, and a calendar window doesn't.
func (l *ledger) noteLateDisk() {
	for _, es := range l.byKey {
		for _, e := range es {
			e.mayStay = e.mayStay || e.freedAt == 0
		}
	}
	for _, e := range l.w.kinds.entries(-1) {
		e.mayStay = e.mayStay || e.freedAt == 0
	}
	l.w.calendar.noteLateDisk()
}

// otherEntries returns the units of a partition that count in other windows than sliding ones. For a
// negative p it returns those of all partitions.
func (w *world) otherEntries(p int) []*entry {
	return append(w.calendar.entries(p), w.kinds.entries(p)...)
}

// noteRestart allows that the disks lack the otherEntries that a partition admitted after the moment until.
func (w *world) noteRestart(p int, until moment) {
	for _, e := range w.otherEntries(p) {
		e.mayBeLost = e.mayBeLost || max(e.at, e.decided) > until
		e.forgetRefundAfter(until)
	}
}

// forgetRefundAfter allows that the unit counts again if its reservation was still open at the given moment.
func (e *entry) forgetRefundAfter(at moment) {
	if e.freedAt > at {
		e.freedAt = 0
	}
}

// allowErrors allows for the time d from now on that units and refunds are lost.
func (l *ledger) allowErrors(d time.Duration) { l.inexactUntil = max(l.inexactUntil, l.w.now.add(d)) }

// describeMissing returns which of the units that must count a node lacks, for a failure's message; "" if
// there are none, or if the store does not know.
func (l *ledger) describeMissing(n *node, k key, es []*entry) (s string) {
	for _, e := range es {
		if n.store.isMissing(k, e.uid) && e.answered && !e.mayBeLost {
			s += fmt.Sprintf("; %s lacks unit %d, admitted by %s at %v", n.name, e.uid, e.node.name, time.Duration(e.at))
		}
	}
	return s
}
