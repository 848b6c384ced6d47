package sim

import (
	"slices"
	"time"
)

// lateMergeTime is how long after its start a late node's stored counts must have been merged.
const lateMergeTime = 4 * time.Second

// scheduleLateCheck makes sure that the counts on the disk of n, which starts after the delay, are not lost and don't count
// twice. It must be called when all nodes are down, after r.had was set for n.
func (r *restarts) scheduleLateCheck(n *node, delay time.Duration) {
	w, ends, stopped := r.w, r.ends, r.w.now
	// Such counts are dropped by a node without a disk that begins by itself.
	if n.disk.isBackup || slices.ContainsFunc(w.nodes, func(o *node) bool { return o.disk == nil }) {
		return
	}
	onDisk, refunded := make(map[*entry]bool), make(map[*entry]bool)
	for k, es := range w.ledger.byKey {
		for _, e := range es {
			onDisk[e] = !e.mayBeLost && e.at <= r.had[n][k.p]
			// A node that began from the same disk as n may keep a reservation.
			refunded[e] = e.at > r.began && w.ledger.wasFreed(e, r.had[n][k.p])
		}
	}
	w.schedule(w.now.add(delay+lateMergeTime), func() {
		if r.ends != ends || w.now < w.ledger.inexactUntil {
			return
		}
		for _, holder := range w.nodes {
			for k := range w.ledger.byKey {
				if holder.mayDecide(int(k.p)) {
					r.checkMerged(holder, k, func(e *entry) bool { return onDisk[e] || e.at > stopped && !e.mayBeLost }, refunded)
				}
			}
		}
	})
}

// checkMerged fails the run if the holder lacks a unit of k that is required, or has more units than were admitted
// and not refunded.
func (r *restarts) checkMerged(holder *node, k key, required func(*entry) bool, refunded map[*entry]bool) {
	w, least, most := r.w, 0, 0
	for _, e := range w.ledger.byKey[k] {
		if required(e) && e.answered && !e.returned && e.at >= w.ledger.inexactUntil && w.now.since(e.at) < w.window-10*time.Millisecond {
			least++
		}
		if w.now.since(e.decided) < w.window+w.net.maxLateExpiry() && !refunded[e] {
			most++
		}
	}
	if got := holder.store.units(k, holder.local()); got < min(least, limit) || got > most && !w.ledger.mayCountTwice(k) {
		w.fail("after a late node came, %s counts %d units of key %d of partition %d, want %d to %d", holder.name, got, k.n, k.p, least, most)
	}
}
