package sim

import (
	"slices"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// restarts ends all nodes at once and starts them again with their disks, and checks what they then have counted. All
// methods may be called on nil, which is the case in runs without disks.
type restarts struct {
	w          *world
	writeEvery time.Duration // the longest time between two writes of a partition's state
	// keepsFormerStates leaves a state on the disk after its node has given it up, as real files do for a while.
	keepsFormerStates bool

	ends  int    // how often all nodes have ended
	ended moment // when they did last
	began moment // when they were started last
	forks forks

	// Since the last time:
	awaited  []bool              // by partition: no node has decided for it
	idleFrom []moment            // the same: when all nodes had ended that could
	returned map[*node]bool      // nodes that start soon, with a disk, and have not crashed since
	had      map[*node][]moment  // by partition: until when what the disk of a node had then is complete
	wrote    []moment            // the same: when the process ended whose state it begins with
	doubted  []limiter.Exactness // the same: what a node has said of it
	absent   bool                // a node with a disk was down when the others stopped: its state is older
	want     []limiter.Exactness // the same: what it must say at least
	exact    bool                // they must not say more
}

const (
	diskWindow = 15 * time.Second // of the limit in runs with disks: longer than all nodes are down
	diskKeys   = 20               // of each partition
)

// RunRestarts simulates a cluster whose nodes have disks. All of them end at the same time, once or several times, and
// start again: some without their disk, with an old one, or late. Sometimes a single one starts again while it reaches no
// other. The same seed always gives the same result.
func RunRestarts(seed uint64, o Options) Result {
	var t *trace
	if o.Lines > 0 {
		t = &trace{maxLines: o.Lines}
	}
	w := newWorld(seed, 0, 0, t)
	nodes := 1 + w.rand.IntN(5)
	if o.Slow {
		nodes = max(nodes, 3)
	}
	w = newWorld(seed, nodes, 1+w.rand.IntN(2), t)
	w.engine, w.window, w.retryWithin = true, diskWindow, 200*time.Millisecond
	r := w.useDisks()
	least := 1 // of the times that all nodes end
	if o.TwoVersions {
		w.useTwoVersions(o.Slow)
		least = 2
	}
	if o.Zones {
		w.useZones()
	}
	const skew = 5 * 24 * 60 * wallMinute
	for _, n := range w.nodes {
		n.wallSkew = w.between(0, skew)
	}
	if w.chance(0.1) {
		w.anyNode().disk = nil
	}
	for i, n := range w.nodes {
		w.schedule(moment(w.between(0, 500*time.Millisecond)), func() { n.start(i == 0) })
	}
	// Calls take most of the time of a run. These are enough to fill the windows of most keys.
	w.scheduleChecks(w.between(12*time.Millisecond, 48*time.Millisecond), diskKeys, 1<<60)
	w.scheduleReservations(w.between(20*time.Millisecond, 200*time.Millisecond), diskKeys, 1<<60)
	w.scheduleRuns(w.between(80*time.Millisecond, 400*time.Millisecond), diskKeys/4, 1<<60)
	w.hangingClients, w.repeatedRuns = w.chance(0.5), w.chance(0.5)
	if o.Calendar {
		w.scheduleCalendar(1<<60, 1<<60)
	}
	if o.Kinds {
		w.scheduleKinds(1 << 60)
	}
	if o.SetUsage {
		w.scheduleOperator(seed%largeImportEvery == 0)
	}
	w.scheduleCalmCheck()
	w.run(moment(5 * time.Second))
	for range max(least, 1+w.rand.IntN(3)) {
		end := w.now.add(w.between(3*time.Second, 9*time.Second))
		if o.Slow {
			w.scheduleSlowNodes(w.now, end, w.chance(0.5))
		}
		w.run(end)
		if w.chance(0.3) {
			w.restartApart(w.anyNode())
		}
		w.operator.outdateADisk()
		clean := w.chance(0.5)
		if clean {
			r.stopAll()
		} else {
			r.killAll()
		}
		w.run(w.now.add(w.between(10*time.Millisecond, 2*time.Second)))
		r.startAll(clean)
		for w.chance(0.2) { // and again, perhaps before they have begun with all partitions
			w.run(w.now.add(w.between(10*time.Millisecond, 2*time.Second)))
			r.killAll()
			w.run(w.now.add(w.between(10*time.Millisecond, 2*time.Second)))
			r.startAll(false)
		}
		w.run(w.now.add(w.between(2*time.Second, 6*time.Second)))
	}
	w.run(w.now.add(calmTime))
	if w.failed == nil {
		w.checkSettled()
	}
	res := Result{
		Seed: seed, Err: w.failed, Kind: "restarting", Nodes: len(w.nodes), Engine: true, BothWays: w.upgrades > 0 && w.waysBack > 0,
		Answered: w.ledger.answered, Denied: w.ledger.denied, Undecided: w.ledger.undecided, Leases: w.leases.granted, Settled: w.ledger.settled,
		Periods: w.calendar.periodCount(), SetCounts: w.operator.checkedCounts(), Coverage: w.coverage,
	}
	if t != nil {
		res.Trace = t.String()
	}
	return res
}

// useDisks gives each node an empty disk. No node may have started.
func (w *world) useDisks() *restarts {
	r := &restarts{w: w, writeEvery: w.between(20*time.Millisecond, 500*time.Millisecond)}
	r.awaited, r.idleFrom, r.want = make([]bool, w.partitions), make([]moment, w.partitions), make([]limiter.Exactness, w.partitions)
	r.wrote = make([]moment, w.partitions)
	r.forks = forks{make(map[fork]moment), make(map[limiter.PartitionID]bool)}
	for _, n := range w.nodes {
		n.disk = newDisk()
	}
	w.restarts = r
	return r
}

// restartApart kills node n, and starts it again while it reaches no other. So it begins with what its disk has, while the
// others live on. Then they meet, and have some seconds to agree.
func (w *world) restartApart(n *node) {
	if !n.up || w.upCount() < 2 {
		return
	}
	apart := w.between(bootstrapAfter, 2*bootstrapAfter)
	w.disturb(apart)
	w.ledger.allowErrors(apart + 4*time.Second)
	n.kill()
	for p := 0; n.disk != nil && p < w.partitions; p++ {
		if s, ok := n.disk.states[limiter.PartitionID(p)]; ok {
			for _, e := range w.otherEntries(p) {
				e.forgetRefundAfter(s.complete)
			}
		}
	}
	w.logf("%s starts apart from all others", n.name)
	w.net.split(func(o *node) bool { return o == n })
	n.start(false)
	w.run(w.now.add(apart))
	w.logf("the network heals")
	w.net.heal()
	w.run(w.now.add(w.between(time.Second, settleTime)))
}

// newDisk returns an empty disk.
func newDisk() *disk {
	return &disk{states: make(map[limiter.PartitionID]storedState), lastWrite: make(map[int]moment)}
}

// end ends the process of a node at this moment. Nothing is allowed to be lost.
func (n *node) end() {
	n.w.coverage.note(crashedAside, n.isAside())
	n.w.disturb(0)
	n.up = false
	n.life++
	n.inbox = nil
}

// killAll ends all processes at once.
func (r *restarts) killAll() {
	r.ends++
	r.noteMet()
	r.w.logf("all nodes are killed")
	for _, n := range r.w.nodes {
		if n.up {
			n.end()
		}
	}
	r.ended = r.w.now
}

// stopAll has all nodes stop cleanly, each within some seconds, and returns when all have.
func (r *restarts) stopAll() {
	w := r.w
	r.ends++
	r.noteMet()
	w.logf("all nodes stop")
	w.disturb(5 * time.Second)
	r.doubted, r.absent = make([]limiter.Exactness, w.partitions), false
	for _, n := range w.nodes {
		r.absent = r.absent || !n.up && n.disk != nil
		if n.up {
			w.schedule(w.now.add(w.between(0, 100*time.Millisecond)), func() { n.draining = true })
			w.schedule(w.now.add(w.between(600*time.Millisecond, 3*time.Second)), n.stopCleanly)
		}
	}
	for w.failed == nil && slices.ContainsFunc(w.nodes, func(n *node) bool { return n.up }) {
		w.run(w.now.add(10 * time.Millisecond))
	}
	r.ended = w.now
}

// stopCleanly has a node stop deciding, gives the copies 200 ms to get the last changes, writes the disk, and ends the
// process.
func (n *node) stopCleanly() {
	n.w.logf("%s stops", n.name)
	n.stopping = true
	clean := n.machine.Stop(n.local())
	n.flush()
	began, life := n.w.now, n.life
	var finish func()
	finish = func() {
		if !n.machine.CopiesAreComplete() && n.w.now.since(began) < 200*time.Millisecond {
			n.handleAfter(time.Millisecond, finish)
			return
		}
		if n.life == life && n.disk != nil {
			for p := range n.w.partitions {
				n.write(limiter.PartitionID(p), true)
			}
			n.disk.clean = clean
		}
		n.w.logf("%s ends", n.name)
		n.end()
		n.w.net.reportEnd(n)
	}
	finish()
}

// What may happen to a disk while all nodes are down.
const (
	diskIsLost = iota
	diskIsOld
	diskIsLate
)

// startAll starts all nodes again. clean says that they stopped cleanly. Some may have lost their disk, have an old one,
// or be late.
func (r *restarts) startAll(clean bool) {
	w := r.w
	if !clean {
		r.doubted = make([]limiter.Exactness, w.partitions)
	}
	r.returned, r.had = make(map[*node]bool), make(map[*node][]moment)
	r.exact = clean && !r.absent && !slices.Contains(r.awaited, true)
	for p := range r.want {
		switch {
		case r.awaited[p]: // its state is that of before
		case clean:
			r.want[p] = limiter.Exact
		default:
			r.want[p] = limiter.Recovering
		}
	}
	trouble := w.chance(0.6)
	var without []*node // without the files of their last life
	for i, n := range w.nodes {
		delay := w.between(0, 1200*time.Millisecond)
		if n.disk == nil {
			without = append(without, n)
			w.operator.noteLoss()
		} else {
			r.returned[n] = true
		}
		if trouble && n.disk != nil {
			fault := w.rand.IntN(8)
			if w.operator != nil && w.chance(0.5) {
				fault = diskIsLate
			}
			switch fault {
			case diskIsLost:
				w.operator.noteLoss()
				w.logf("%s has lost its disk", n.name)
				n.disk = newDisk()
				without = append(without, n)
			case diskIsOld:
				if n.backup != nil {
					w.operator.noteLoss()
					w.logf("%s has an old disk", n.name)
					n.disk = n.backup.clone()
					n.disk.isBackup = true
					r.exact = false
					if n.disk.clean { // a partition may begin with it as exactly as then
						clear(r.want)
					}
				}
			case diskIsLate:
				w.logf("%s is late", n.name)
				delay = w.between(4*time.Second, 8*time.Second)
				delete(r.returned, n)
				w.ledger.noteLateDisk()
				r.exact = false
			}
		}
		if n.disk != nil {
			n.backup = n.disk.clone() // for a later start
			for p := range w.partitions {
				complete := never
				if s, ok := n.disk.states[limiter.PartitionID(p)]; ok {
					complete = s.complete
				}
				r.had[n] = append(r.had[n], complete)
			}
			if !r.returned[n] {
				r.scheduleLateCheck(n, delay)
			}
		}
		ends := r.ends
		w.schedule(w.now.add(delay), func() {
			if r.ends == ends {
				n.start(len(w.nodes) == 1 && i == 0)
			}
		})
	}
	w.operator.noteRestart(r.had)
	for _, n := range without {
		r.exact = false
		for p := range r.want {
			if w.disksName(n) {
				r.want[p] = limiter.Degraded
			}
		}
	}
	for p := range r.awaited {
		if !r.awaited[p] {
			r.awaited[p], r.idleFrom[p] = true, r.ended
		}
	}
	w.leases.lastLoss, r.began = w.now, w.now
}

// disksName reports whether all other disks that name members name n. They do not if n had joined just before all nodes
// ended: then it had nothing yet that is missed.
func (w *world) disksName(n *node) bool {
	return !slices.ContainsFunc(w.nodes, func(o *node) bool {
		return o != n && o.disk != nil && o.disk.members != nil && !slices.Contains(o.disk.members, n.name)
	})
}

// mustHave returns until when all that was admitted for a partition must count after the nodes have started.
func (r *restarts) mustHave(p int) moment {
	m := never
	for n, had := range r.had {
		if r.returned[n] {
			m = max(m, had[p])
		}
	}
	return m
}

// checkRestored fails the run if a node restores a partition from its disk while another one has it.
func (r *restarts) checkRestored(n *node, p limiter.PartitionID) {
	for _, o := range r.w.nodes {
		if o == n || !o.up || o.paused || !r.w.net.reaches(n, o) || r.w.now.since(r.w.net.cutChanged[n.index][o.index]) < ownership.FailoverTimeout {
			continue // a round may have begun before a cut was repaired
		}
		if _, ok := o.positionOf(p); ok {
			r.w.fail("%s restores partition %d from its disk, and %s has it", n.name, p, o.name)
		}
	}
}

// positionOf returns how far the node's living state of a partition has come. ok is false if it has none.
func (n *node) positionOf(p limiter.PartitionID) (at position, ok bool) {
	if n.files == nil {
		return at, n.machine.Route(p).Held
	}
	at, ok = n.files.positions[p]
	return at, ok
}

// recordDoubt records how exact a node calls a partition.
func (r *restarts) recordDoubt(p limiter.PartitionID, e limiter.Exactness) {
	if r != nil && r.doubted != nil {
		r.doubted[p] = max(r.doubted[p], e)
	}
}

// checkBegun compares what node n has counted with what it must have, for each partition for which it is the first to
// decide since all nodes ended.
func (r *restarts) checkBegun(n *node) {
	if r == nil {
		return
	}
	for p := range r.awaited {
		if !r.awaited[p] || !n.mayDecide(p) {
			continue
		}
		r.awaited[p] = false
		until, id := r.mustHave(p), limiter.PartitionID(p)
		if knows, ok := r.forks.restored[id]; ok {
			until = never
			if knows {
				r.want[p] = limiter.Degraded
			}
			delete(r.forks.restored, id)
		}
		r.noteBypassed(id, n.machine.Route(id).Gen)
		r.w.logf("partition %d begins again at %s, must have all until %v", p, n.name, time.Duration(until))
		for k, es := range r.w.ledger.byKey {
			if int(k.p) == p {
				r.checkCounted(n, k, es, until)
			}
		}
		r.w.noteRestart(p, until)
		for k, es := range r.w.leases.byKey {
			if int(k.p) == p {
				r.checkLeases(n, k, es, until)
			}
		}
		for _, e := range r.w.leases.byNonce { // also of leases that would have ended: an old disk may have them
			// A lease that expired after that process had ended, while others went on, lives longer by the time since: its late
			// release has changed nothing.
			expired := e.liveUntil <= e.releasedAt && e.releasedAt > r.wrote[p]
			// One that was released on one side of a split, and renewed on the other, may have been live when all nodes ended.
			split := e.releasedAt < r.w.ledger.inexactUntil
			if int(e.key.p) == p && (e.releasedAt > until || expired || split) {
				e.releasedAt = 0
			}
		}
		if max(r.doubted[p], limiter.Exact) < r.want[p] || r.exact && r.doubted[p] > limiter.Exact {
			r.w.fail("%s begins partition %d with exactness %d, want %d, exactly: %v", n.name, p, r.doubted[p], r.want[p], r.exact)
		}
		r.doubted[p] = 0 // all nodes may be about to stop already: then only what is said from now on concerns the next beginning
	}
}

// checkCounted fails the run if node n lacks units of a key that were admitted until a moment. Later ones may be lost.
func (r *restarts) checkCounted(n *node, k key, es []*entry, until moment) {
	w, want := r.w, 0
	for _, e := range es {
		e.forgetRefundAfter(until)
		switch {
		case e.mayBeLost || !e.answered || e.returned || e.at < w.ledger.inexactUntil:
		case e.at > until:
			e.mayBeLost = true
		case w.now.since(e.at) < w.window-10*time.Millisecond:
			want++
		}
	}
	want = min(want, limit) // reservations may have cost more, and no window needs that
	if got := n.store.units(k, n.local()); got < want {
		w.fail("%s begins with %d units of key %d of partition %d, and the disks had %d", n.name, got, k.n, k.p, want)
	}
}

// checkLeases fails the run if node n lacks a lease of a key that was live when no node could renew it any more. What was
// granted or renewed after the moment until may be lost.
func (r *restarts) checkLeases(n *node, k key, es []*lease, until moment) {
	live := n.store.liveLeases(k, n.local())
	for _, e := range es {
		switch {
		case !e.known || e.releasing || e.liveUntil <= r.idleFrom[k.p]:
		case e.extendedAt > until || e.extendedAt < r.w.ledger.inexactUntil:
			e.liveUntil = never
		case !slices.Contains(live, e.nonce):
			r.w.fail("%s begins without lease %x of key %v, which would have lived for %v when all nodes ended", n.name, e.nonce, k, e.liveUntil.since(r.idleFrom[k.p]))
		}
	}
}
