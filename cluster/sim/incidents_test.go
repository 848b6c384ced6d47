package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/limiter"
)

// TestBilling puts clusters through several incidents in one billing month: see billing for what it
// checks. It runs a quarter of the seeds.
func TestBilling(t *testing.T) {
	runSeeds(t, max(1, *seeds/4), func(seed uint64, lines int) Result {
		return RunIncidents(seed, Options{Lines: lines, TwoVersions: newBaseVersion != nil})
	})
}

func TestIncidentsThatFoundFaults(t *testing.T) {
	shorttest.Skip(t)
	for seed, fault := range map[uint64]string{
		317:  "a reservation that had expired on the other side counted twice",
		395:  "the refund of a reservation from a split took the units of a disk that had overlapped it",
		508:  "the last hits of a late disk were added as those of the section that had begun without it",
		2347: "a side that had restarted twice got only its oldest section merged",
		2542: "two disks had the last hits of a section in different entries, and some counted twice",
		2545: "a copy missed a refund, as a merge had rewritten the reservation with an earlier tick",
		2766: "two sides that lacked a lease got its release, and only one of them had counted it",
		3085: "a release just before a split was repeated on the other side, and its excess counted twice",
		3752: "the refund of a reservation that a late disk lacked took that disk's units",
		4996: "a release that a merge had repeated made the holder refuse the other side's disk",
	} {
		if r := RunIncidents(seed, Options{}); r.Err != nil {
			t.Errorf("%v\nthe fault was: %s", r, fault)
		}
	}
}

func TestRepeatedRestartsOfASideThatFoundFaults(t *testing.T) {
	shorttest.Skip(t)
	for seed, fault := range map[uint64]string{
		104:  "a refund took earlier usage, as its reservation was older than the other side's restart",
		380:  "reservations that had lapsed in an earlier split were added to a side that had them",
		614:  "two disks had the same hits in different coarse ticks, or in different sections",
		982:  "a disk lost lapsed reservations of which the living state knew nothing",
		990:  "the refund of a lapsed reservation took the units of a disk with a higher count",
		1570: "a side began from an outdated disk and restarted, and its old estimates stayed",
	} {
		if r := RunIncidents(seed, Options{Incident: "a restart of one side"}); r.Err != nil {
			t.Errorf("%v\nthe fault was: %s", r, fault)
		}
	}
}

const incidentsInARun = 3

// An incident is trouble after which the cluster settles again.
type incident struct {
	name       string
	needsDisks bool
	isSimple   bool // it has a single fault, and must lose no confirmed request
	overflows  bool // the logs have no room for the changes of a split
	happen     func(*billing)
}

var incidents = []incident{
	{name: "a restart", isSimple: true, happen: func(b *billing) { b.restart(b.anyUp()) }},
	{name: "a crash", isSimple: true, happen: func(b *billing) { b.crash(b.anyUp()) }},
	{name: "a long outage of one node", isSimple: true, happen: (*billing).loseNode},
	{name: "a pause", isSimple: true, happen: (*billing).pause},
	{name: "a restart of all nodes", isSimple: true, needsDisks: true, happen: (*billing).restartAll},
	{name: "a split", isSimple: true, happen: func(b *billing) { b.duringSplit(func() {}) }},
	{name: "a busy split", overflows: true, happen: func(b *billing) { b.duringSplit(b.overflowLogs) }},
	{name: "a restart of one side", needsDisks: true, happen: (*billing).restartSide},
	{name: "a split into three", happen: (*billing).splitInThree},
	{name: "a flapping link", happen: (*billing).flap},
	{name: "a split and a restart", happen: func(b *billing) { b.duringSplit(func() { b.restart(b.anyUp()) }) }},
	{name: "a split and a crash", happen: func(b *billing) { b.duringSplit(func() { b.crash(b.anyUp()) }) }},
	{name: "a split and a join", happen: func(b *billing) { b.duringSplit(b.startMissing) }},
	{name: "a split and a crash during the merge", happen: (*billing).crashDuringMerge},
	{name: "a flapping link and a restart", happen: func(b *billing) { b.flap(); b.restart(b.anyUp()); b.flap() }},
}

// RunIncidents simulates a cluster whose customers have weeks of usage, through a few incidents.
func RunIncidents(seed uint64, o Options) Result {
	var t *trace
	if o.Lines > 0 {
		t = &trace{maxLines: o.Lines}
	}
	w := newWorld(seed, 3+int(seed%5), 2, t)
	w.engine, w.mergesSlowly, w.window, w.retryWithin = true, w.chance(0.5), limiter.MaxPer, 200*time.Millisecond
	w.uptime, w.meters.maxKeys, w.reshuffles = 100*24*time.Hour, 1000, w.chance(0.5)
	if o.TwoVersions {
		w.useTwoVersions(false)
	}
	if w.chance(0.6) {
		for i, n := range w.nodes {
			n.home = string(rune('a' + i%3))
		}
	}
	if w.chance(0.6) || o.Incident != "" {
		w.useDisks()
	}
	b := newBilling(w)
	b.startCluster()
	for i := 0; i < incidentsInARun && w.failed == nil; i++ {
		next := w.rand.IntN(len(incidents))
		if o.Incident != "" {
			next = slices.IndexFunc(incidents, func(in incident) bool { return in.name == o.Incident })
		}
		b.suffer(incidents[next])
	}
	r := Result{Seed: seed, Err: w.failed, Kind: "billing", Nodes: len(w.nodes), Engine: true, Bills: b.checked, BothWays: w.upgrades > 0 && w.waysBack > 0}
	if t != nil {
		r.Trace = t.String()
	}
	return r
}

// startCluster starts one node, gives the customers their usage, and then adds the other nodes. Sometimes
// one is left for a later join.
func (b *billing) startCluster() {
	w := b.w
	w.nodes[0].start(true)
	b.awaitCalm("after the first start")
	b.useForWeeks(w.nodes[0])
	b.wait(3*time.Second, 3*time.Second)
	for i, n := range w.nodes[1:] {
		if i != 2 || w.chance(0.5) {
			n.start(false)
		}
	}
	b.awaitCalm("after the start")
}

func (b *billing) suffer(in incident) {
	w := b.w
	if in.needsDisks && w.restarts == nil {
		return
	}
	w.logf("next: %s", in.name)
	if w.chance(0.2) {
		b.overflowLogs() // as ordinary traffic does between two incidents
	}
	b.incident = in
	b.begin()
	b.wait(200*time.Millisecond, 2*time.Second)
	in.happen(b)
	b.wait(0, time.Second)
	b.sending = false
	b.awaitCalm("after " + in.name)
	b.check()
}

func (b *billing) wait(least, most time.Duration) { b.w.run(b.w.now.add(b.w.between(least, most))) }

// awaitCalm runs until all calls have ended, all disks are merged and the cluster has settled.
func (b *billing) awaitCalm(when string) {
	w := b.w
	b.wait(lateMergeTime+2*maxTTL, lateMergeTime+2*maxTTL)
	for began := w.now; w.failed == nil && w.settledError() != nil; b.wait(100*time.Millisecond, 100*time.Millisecond) {
		if w.now.since(began) > settleTime {
			w.fail("%s: %v", when, w.settledError())
		}
	}
	b.wait(200*time.Millisecond, 200*time.Millisecond) // for the last batch to reach the copy
}

func (b *billing) anyUp() *node {
	for {
		if n := b.w.anyNode(); n.up {
			return n
		}
	}
}

func (b *billing) startMissing() {
	for _, n := range b.w.nodes {
		if !n.up {
			n.start(false)
		}
	}
}

// stop has a node hand over what it can, and end cleanly.
func (b *billing) stop(n *node) {
	w := b.w
	w.logf("%s drains", n.name)
	n.draining = true
	for began := w.now; w.failed == nil && w.now.since(began) < 3*time.Second; b.wait(50*time.Millisecond, 50*time.Millisecond) {
		if held, copies := n.machine.CountPartitions(); held+copies == 0 && !n.machine.HasUnmergedWrites() {
			break
		}
	}
	b.noteEnd(n)
	n.stopCleanly()
	b.wait(250*time.Millisecond, time.Second)
}

func (b *billing) restart(n *node) {
	b.stop(n)
	n.start(false)
}

func (b *billing) kill(n *node) {
	if b.noteEnd(n); b.w.chance(0.3) {
		n.vanish()
	} else {
		n.kill()
	}
}

func (b *billing) crash(n *node) {
	b.kill(n)
	b.wait(100*time.Millisecond, 4*time.Second)
	n.start(false)
}

// loseNode kills a node and leaves it down, so that its disk becomes outdated.
func (b *billing) loseNode() {
	if b.w.upCount() > 2 {
		b.kill(b.anyUp())
	}
}

func (b *billing) pause() {
	d := b.w.between(300*time.Millisecond, 5*time.Second)
	b.anyUp().pause(d)
	b.wait(d, d)
}

// restartAll stops all nodes. Those that were down already start first, and may begin without the others.
func (b *billing) restartAll() {
	w := b.w
	down := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.up || n.boot == 0 })
	w.restarts.stopAll()
	if len(down) > 0 {
		b.forgetOpenReservations()
	}
	b.wait(time.Second, 2*time.Second)
	for _, n := range down {
		n.start(false)
		b.wait(0, 2*bootstrapAfter)
	}
	b.startMissing()
}

// someSides returns a way to split the nodes: a zone is cut off, or any nodes are.
func (b *billing) someSides() func(*node) bool {
	w := b.w
	first := b.anyUp()
	far := map[*node]bool{first: true}
	for _, n := range w.nodes {
		far[n] = far[n] || first.home != "" && n.home == first.home || first.home == "" && w.chance(0.3)
	}
	return func(n *node) bool { return far[n] }
}

func (b *billing) cut(side func(*node) bool) {
	for _, n := range b.w.nodes {
		if side(n) {
			b.w.logf("%s is cut off", n.name)
		}
	}
	if b.faults++; !b.split {
		b.cutAt = b.w.now
	}
	b.split, b.isFar = true, side
	b.w.net.split(side)
}

func (b *billing) heal() {
	b.w.logf("the network heals")
	b.isFar = nil
	b.faults++
	b.w.net.heal()
}

func (b *billing) duringSplit(secondFault func()) {
	b.cut(b.someSides())
	b.wait(500*time.Millisecond, 6*time.Second)
	secondFault()
	b.wait(0, 5*time.Second)
	b.heal()
}

// overflowLogs has the leaders of one partition count more requests of another key than their logs keep.
func (b *billing) overflowLogs() {
	for _, n := range b.w.nodes {
		if n.mayDecide(0) && b.w.chance(0.7) {
			for range 2500 {
				n.store.(biller).charge(key{0, customerKinds}, 1)
			}
		}
	}
}

// restartSide stops all nodes of one side of a split. They start again before or after the network heals.
func (b *billing) restartSide() {
	w, side := b.w, b.someSides()
	b.cut(side)
	b.wait(time.Second, 6*time.Second)
	b.faults++
	for _, n := range w.nodes {
		if n.up && side(n) {
			n.draining = true
			w.schedule(w.now.add(time.Second), n.stopCleanly)
		}
	}
	b.wait(1500*time.Millisecond, 3*time.Second)
	b.ends++
	if w.chance(0.5) {
		b.startMissing()
		b.wait(0, 3*bootstrapAfter)
	}
	b.heal()
	b.wait(0, 2*time.Second)
	b.startMissing()
}

func (b *billing) flap() {
	side := b.someSides()
	for range 2 + b.w.rand.IntN(2) {
		b.cut(side)
		b.wait(500*time.Millisecond, 5*time.Second)
		b.heal()
		b.wait(10*time.Millisecond, 1500*time.Millisecond)
	}
}

// splitInThree cuts off two groups of nodes, which return one after the other.
func (b *billing) splitInThree() {
	w := b.w
	first, second := b.someSides(), b.someSides()
	b.cut(first)
	for _, n := range w.nodes {
		for _, o := range w.nodes {
			w.net.setCut(n, o, first(n) != first(o) || second(n) != second(o))
		}
	}
	b.wait(2*time.Second, 6*time.Second)
	b.cut(first)
	b.wait(0, 2*time.Second)
	b.heal()
}

func (b *billing) crashDuringMerge() {
	b.duringSplit(func() {})
	b.wait(0, 500*time.Millisecond)
	b.crash(b.anyUp())
}
