package sim

import (
	"fmt"
	"time"
)

// Options say how a seed is run.
type Options struct {
	Incident    string // if set, the name of the only incident that RunIncidents picks
	Lines       int    // how many lines of the trace to return at least, if there are as many; 0: no trace
	Engine      bool   // keep state in limiter.Tables, as some seeds do anyway
	Sleepers    bool   // some clients stop for longer than their leases live, and renew them then
	Repeats     bool   // each run begins once again after its release, under the same id
	Partial     bool   // one part of the network fails for long, instead of the usual trouble
	Meters      bool   // if state is kept in limiter.Tables, clients also settle meters, the policy changes, and tables may be full
	Calendar    bool   // clients also use calendar windows, and wall clocks disagree; it needs Engine
	Kinds       bool   // clients also use token buckets and fixed windows; it needs Engine
	SetUsage    bool   // an operator sets counts, and more disks are late or outdated; only for RunRestarts
	Slow        bool   // nodes become slow, are set aside, and return
	Zones       bool   // nodes have zones, or get them when they restart, and whole zones fail
	TwoVersions bool   // nodes of the release before run beside today's, and change their version when they start again
}

// Result says what happened in a run.
type Result struct {
	Seed      uint64
	Err       error  // the first failure; nil if there was none
	Trace     string // what happened last, if Options asked for it
	Kind      string // of trouble
	Nodes     int
	Engine    bool // state was kept in limiter.Tables
	Answered  int  // units that clients got
	Denied    int  // units that were denied
	Undecided int  // how often a call had to wait
	Leases    int  // that clients got
	Settled   int  // how many reservations got their real cost, as clients know
	Metered   int  // how many settlements of meters counted, as clients know
	Full      int  // how many calls were denied because a table was full
	Periods   int  // how many days or months had units
	SetCounts int  // how often a count that was set before a restart was checked
	Bills     int  // how many were compared with their customer's usage
	BothWays  bool // a node was upgraded, and one went back
	Coverage  coverage
}

// The kinds of trouble. Each but the last also has what the ones before it have.
const (
	moving    = iota // nodes start and drain, also all at once, and are wrongly taken for dead
	pausing          // nodes are paused
	losing           // the network is slow and loses messages
	dying            // processes and machines end, and start again
	splitting        // the network is cut
	kinds
	partial = kinds // one part of the network fails for long: see Options.Partial
)

var kindNames = [...]string{"moving", "pausing", "losing", "dying", "splitting", "partial"}

// How long the parts of a run take.
const (
	troubleTime = 12 * time.Second // the main piece of trouble
	burstTime   = 4 * time.Second  // each of two shorter ones, which some runs have before it
	calmTime    = 11 * time.Second // from the last trouble to the end
	idleTime    = 7 * time.Second  // from the end of all client runs to the end
)

// Most runs have one or two partitions, so that much happens to each. Some have many, with slow snapshots:
// more than a holder may send to one node at a time.
const (
	manyPartitionsEvery = 97 // seeds
	manyPartitions      = 40
	slowSnapshotsEvery  = 7 // seeds
	slowSnapshotDelay   = 500 * time.Millisecond
)

// checkedKeys is how many keys of each partition clients check and reserve units of.
const checkedKeys = 3

// Run simulates a cluster for about half a minute of its time. The same seed and options always give the same
// result.
func Run(seed uint64, o Options) Result {
	var t *trace
	if o.Lines > 0 {
		t = &trace{maxLines: o.Lines}
	}
	kind := int(seed % kinds)
	w := newWorld(seed, 0, 0, t)
	nodes := 2 + w.rand.IntN(4)
	if w.chance(0.1) {
		nodes = 2 + w.rand.IntN(11)
	}
	if o.Slow {
		nodes = max(nodes, 3)
	}
	if o.Partial {
		kind, nodes = partial, 3+w.rand.IntN(3)
	}
	if o.Zones && !o.Partial {
		nodes++
	}
	partitions := 1 + w.rand.IntN(2)
	if seed%manyPartitionsEvery == 0 {
		partitions = manyPartitions
	}
	w = newWorld(seed, nodes, partitions, t)
	if partitions == manyPartitions || seed%slowSnapshotsEvery == 2 {
		w.net.snapshotDelay = slowSnapshotDelay
	}
	w.engine = o.Engine || seed/kinds%4 == 3
	w.mergesSlowly = w.engine && seed/kinds/4%2 == 1
	w.hangingClients, w.repeatedRuns = o.Sleepers, o.Repeats
	w.lostClosed = seed%8 == 3
	if o.Meters && w.engine {
		w.meters.enable(seed)
	}
	if o.TwoVersions {
		w.useTwoVersions(o.Slow)
	}
	if o.Zones {
		w.useZones()
	}
	if nodes > 2 && (w.chance(0.15) || kind == partial && w.chance(0.4)) {
		w.minMembers = 2
		if w.chance(0.5) {
			w.minMembers = nodes/2 + 1
		}
	}
	var end moment
	if kind == partial {
		end = w.schedulePartialFailure()
	} else {
		w.startNodes(kind, o.Slow)
		end = w.scheduleTrouble(kind)
	}
	if o.Slow { // the limits for a partial failure assume that no node is paused
		w.scheduleSlowNodes(max(0, end.add(-troubleTime)), end, kind != partial && w.chance(0.7))
	}
	switch {
	case o.TwoVersions && kind == partial: // afterwards, as its bounds are for nodes that stay
		w.schedule(end, w.repair)
		w.scheduleUpgrades(end, end.add(burstTime))
		end = end.add(burstTime)
	case o.TwoVersions:
		w.scheduleUpgrades(end.add(-w.between(troubleTime/2, troubleTime)), end)
	}
	w.scheduleChecks(w.between(3*time.Millisecond, 12*time.Millisecond), checkedKeys, end.add(calmTime))
	w.scheduleRuns(w.between(30*time.Millisecond, 150*time.Millisecond), 2, end.add(calmTime-idleTime))
	w.scheduleReservations(w.between(10*time.Millisecond, 100*time.Millisecond), checkedKeys, end.add(calmTime))
	w.meters.schedule(end.add(calmTime - idleTime))
	if o.Calendar {
		w.scheduleCalendar(end, end.add(calmTime))
	}
	if o.Kinds {
		w.scheduleKinds(end.add(calmTime - idleTime))
	}
	w.scheduleCalmCheck()
	w.run(end)
	w.endTrouble()
	if w.meters.enabled {
		// A slow merge takes a round trip for each batch, and each change of a lease may be a batch.
		// With meters, a long partial failure can leave more of these than fit into calmTime.
		w.schedule(end.add(calmTime/2), func() { w.mergesSlowly = false })
	}
	w.run(end.add(calmTime))
	if w.failed == nil {
		w.checkSettled()
		w.checkNoLeases()
		w.meters.checkNothingReserved()
	}
	if o.Slow {
		w.checkReturn()
	}
	if o.Zones {
		w.checkZoneLoss()
	}
	if o.Slow {
		w.checkRelief()
	}
	r := Result{
		Seed: seed, Err: w.failed, Kind: kindNames[kind], Nodes: nodes, Engine: w.engine, BothWays: w.upgrades > 0 && w.waysBack > 0,
		Answered: w.ledger.answered, Denied: w.ledger.denied, Undecided: w.ledger.undecided, Leases: w.leases.granted, Settled: w.ledger.settled,
		Metered: w.meters.counted, Full: w.meters.full, Periods: w.calendar.periodCount(), Coverage: w.coverage,
	}
	if t != nil {
		r.Trace = t.String()
	}
	return r
}

// startNodes starts some of the nodes, alone or together, and prepares a poor network and injected faults if
// the kind of trouble has them. With slowNodes it starts enough of them to set one aside.
func (w *world) startNodes(kind int, slowNodes bool) {
	if kind == losing {
		w.net.lossShare, w.net.slowShare = 0.02, 0.05
		if w.chance(0.5) {
			w.net.lateShare = 0.003
		}
	}
	if kind >= pausing && w.chance(0.3) {
		w.faults = faultInjector{left: 1 + w.rand.IntN(3), kills: kind >= dying}
	}
	first := 1 + w.rand.IntN(len(w.nodes))
	if slowNodes {
		first = max(first, 3, len(w.nodes)-1)
	}
	together := first > 1 && w.chance(0.5)
	for i := range first {
		n := w.nodes[i]
		w.schedule(moment(w.between(0, 500*time.Millisecond)), func() {
			if !n.up {
				n.start(!together && i == 0)
			}
		})
	}
}

// scheduleTrouble schedules faults of the given kind, in one piece or in several with calm between them. It
// returns when the last may happen.
func (w *world) scheduleTrouble(kind int) (end moment) {
	if w.chance(0.1) { // first two shorter ones, after each of which the cluster settles
		for range 2 {
			from := end.add(time.Second)
			end = from.add(burstTime)
			w.scheduleFaults(kind, from, end, 1+w.rand.IntN(4))
			end = end.add(w.between(settleTime, settleTime+5*time.Second))
			w.schedule(end.add(-settleTime-time.Second), w.repair)
		}
	}
	from := end.add(time.Second)
	if w.chance(0.7) {
		from = end.add(4 * time.Second)
	}
	end = end.add(troubleTime)
	w.scheduleFaults(kind, from, end, 2+w.rand.IntN(8))
	return end
}

// scheduleFaults schedules so many faults between two moments.
func (w *world) scheduleFaults(kind int, from, to moment, times int) {
	for range times {
		w.schedule(from.add(w.between(0, to.since(from))), func() { w.injectFault(kind, w.anyNode()) })
	}
}

// injectFault does something at random to node n, or to the network. Each kind of trouble adds to what the
// ones before it may do.
func (w *world) injectFault(kind int, n *node) {
	what := w.rand.IntN(5)
	if kind > moving && w.chance(0.5) {
		what = 5 + w.rand.IntN(kind)
	}
	switch what {
	case 0:
		if !n.up {
			n.start(false)
		}
	case 1:
		w.drainAndRestart(n)
	case 2:
		w.flapMembership(n)
	case 3:
		w.suspectWrongly(n)
	case 4: // one node starts while another leaves
		if o := w.anyNode(); !o.up {
			o.start(false)
		}
		w.drainAndRestart(n)
	case 5:
		if w.chance(0.4) {
			w.faults = faultInjector{left: 1 + w.rand.IntN(3), kills: kind >= dying}
			return
		}
		n.pause(w.between(10*time.Millisecond, 4*time.Second))
	case 6:
		w.net.slowShare, w.net.lossShare = 0.1, 0.05
	case 7:
		w.crashNodes(n)
	case 8:
		w.splitNetwork(n)
	}
}

// upCount returns how many nodes are up and do not drain.
func (w *world) upCount() (up int) {
	for _, n := range w.nodes {
		if n.up && !n.draining {
			up++
		}
	}
	return up
}

// drainAndRestart has a node drain and start again some time later, unless it is the last.
func (w *world) drainAndRestart(n *node) {
	if w.upCount() > 1 {
		n.drain()
		n.restart(w.between(time.Second, 8*time.Second))
	}
}

// flapMembership has some nodes take n for dead for a short time, once or several times in a row.
func (w *world) flapMembership(n *node) {
	for i := range 1 + w.rand.IntN(3) {
		w.schedule(w.now.add(time.Duration(i)*400*time.Millisecond), func() {
			for _, o := range w.nodes {
				if o != n && o.up && w.chance(0.7) {
					d := w.between(50*time.Millisecond, 600*time.Millisecond)
					w.disturb(d)
					o.suspectedUntil[n.index] = w.now.add(d)
				}
			}
		})
	}
}

// suspectWrongly has one node take n for dead for some seconds.
func (w *world) suspectWrongly(n *node) {
	o := w.anyNode()
	if o != n && o.up {
		w.logf("%s wrongly takes %s for dead", o.name, n.name)
		d := w.between(time.Second, 3*time.Second)
		w.disturb(d)
		o.suspectedUntil[n.index] = w.now.add(d)
	}
}

// crashNodes ends n, and sometimes a second node with it. Each starts again soon, later, or only when the
// trouble is over.
func (w *world) crashNodes(n *node) {
	if n.home != "" && w.chance(0.5) {
		w.crashZone(n.home)
		return
	}
	victims := []*node{n}
	if w.chance(0.2) {
		victims = append(victims, w.anyNode())
	}
	for _, n := range victims {
		if !n.up {
			continue
		}
		if w.chance(0.3) {
			n.vanish()
		} else {
			n.kill()
		}
		switch w.rand.IntN(5) {
		case 0, 1:
			n.restart(w.between(10*time.Millisecond, time.Second))
		case 2, 3:
			n.restart(w.between(time.Second, 6*time.Second))
		}
	}
}

// splitNetwork cuts the network in two, or only one direction from n to another node, for a while.
func (w *world) splitNetwork(n *node) {
	d := w.between(100*time.Millisecond, 6*time.Second)
	if !w.onlyOneSideDecides() {
		w.ledger.allowErrors(d + 4*time.Second)
	}
	w.disturb(d)
	if w.chance(0.4) {
		o := w.anyNode()
		w.logf("%s no longer reaches %s", n.name, o.name)
		w.net.setCut(n, o, true)
	} else {
		side := make([]bool, len(w.nodes))
		for i := range side {
			side[i] = w.chance(0.5)
		}
		w.logf("the network splits %v", side)
		if w.cutsOffOnlyState(side) {
			w.allowLoss()
		}
		w.net.split(func(n *node) bool { return side[n.index] })
	}
	w.schedule(w.now.add(d), func() {
		w.logf("the network heals")
		w.net.heal()
	})
}

// onlyOneSideDecides reports whether in each split at most one side decides, with all that clients know of:
// of three nodes two must see each other, and a partition's holder and copy are never both on the other side.
func (w *world) onlyOneSideDecides() bool { return len(w.nodes) == 3 && w.minMembers == 2 }

// repair ends what does not end by itself: splits, pauses, and a lack of members.
func (w *world) repair() {
	w.net.heal()
	for _, n := range w.nodes {
		if n.up && n.paused {
			n.resume()
		}
	}
	if w.ledger.inexactUntil > w.now {
		w.ledger.allowErrors(4 * time.Second)
	}
	for _, n := range w.nodes {
		if !n.up && w.upCount() < w.minMembers {
			n.start(true)
		}
	}
}

// endTrouble ends all trouble, so that the cluster can settle.
func (w *world) endTrouble() {
	w.logf("the trouble ends")
	w.disturb(0)
	w.faults.left = 0
	w.net.lossShare, w.net.slowShare, w.net.lateShare = 0, 0, 0
	for _, n := range w.nodes {
		clear(n.suspectedUntil)
	}
	w.repair()
}

// String returns the result in one line.
func (r Result) String() string {
	outcome, store := "ok", ""
	if r.Err != nil {
		outcome = r.Err.Error()
	}
	if r.Engine {
		store = ", engine"
	}
	return fmt.Sprintf("seed %d (%s, %d nodes%s, %d admitted, %d denied, %d leases): %s", r.Seed, r.Kind, r.Nodes, store, r.Answered, r.Denied, r.Leases, outcome)
}
