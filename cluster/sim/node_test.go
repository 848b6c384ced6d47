package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/limiter"
)

// node is one machine of the cluster and its process, which may be up, paused or down.
type node struct {
	w     *world
	name  string
	index int // in world.nodes

	up           bool
	paused       bool
	pauses       int // how often it was paused
	draining     bool
	boot         uint64 // counts its processes
	life         int    // counts starts and ends: what was scheduled in an earlier life does not happen
	vanishedLife int    // the last life that ended with the whole machine
	started      moment // when the process did
	wokeAt       moment // when the process started or last woke
	clock        clock
	version      version
	machine      machine
	store        store
	policy       policy
	inbox        []event // what arrived while it was paused
	request      asideRequest
	placement
	storage

	// What gossip knows of the other nodes, by their index.
	lastGossip     []moment        // when it last reached each
	firstGossip    []moment        // when it first did, in the present lives of both
	gossipTimeout  []time.Duration // how long each may be unreachable before it counts as dead
	suspectedUntil []moment        // until when each is wrongly taken for dead
	mayStartAlone  bool            // it needs no other node to join
	joined         bool            // it has had a view
	view           uint64          // id of its view; 0: none

	reported map[limiter.PartitionID]string // what reportRoute last said

	// reportRoute and send, so that flush allocates nothing.
	onRoute   func(limiter.PartitionID)
	onMessage func(string, frame, batch)
}

// bootstrapAfter is how long a node looks for others before it starts alone.
const bootstrapAfter = 3 * time.Second

// start starts the node's process, which must be down. Unless alone is true it first looks for other nodes,
// for up to bootstrapAfter.
func (n *node) start(alone bool) {
	w := n.w
	n.life++
	n.up, n.paused, n.draining, n.joined, n.mayStartAlone, n.view = true, false, false, false, alone, 0
	n.stopping, n.policy = false, w.meters.deployed
	n.chooseVersion()
	n.boot++
	n.chooseZone()
	n.request = asideRequest{known: make([]bool, len(w.nodes)), arrives: make([]moment, len(w.nodes))}
	w.coverage.note(oldNodeStarted, n.isBase() && slices.ContainsFunc(w.nodes, (*node).isAside))
	n.clock = clock{origin: limiter.Instant(w.uptime + w.between(time.Hour, 1000*time.Hour)), ppm: w.rand.Int64N(101) - 50}
	n.openDisk()
	replicate := func() { n.machine.Replicate(n.local()) }
	n.machine, n.store = n.version.start(n, rand.New(rand.NewPCG(w.rand.Uint64(), 1)), func() {
		n.handleAfter(w.between(2*time.Millisecond, 4*time.Millisecond), replicate)
	})
	n.lastGossip = make([]moment, len(w.nodes))
	n.firstGossip = make([]moment, len(w.nodes))
	n.gossipTimeout = make([]time.Duration, len(w.nodes))
	n.suspectedUntil = make([]moment, len(w.nodes))
	for i := range n.lastGossip {
		n.lastGossip[i], n.firstGossip[i] = never, 1<<60
		n.gossipTimeout[i] = w.between(1500*time.Millisecond, 2500*time.Millisecond)
		if o := w.nodes[i]; o.firstGossip != nil {
			o.firstGossip[n.index] = 1 << 60 // it met an earlier life
		}
	}
	n.reported = make(map[limiter.PartitionID]string)
	n.onRoute, n.onMessage = n.reportRoute, n.send
	n.started, n.wokeAt = w.now, w.now
	life := n.life
	w.schedule(w.now.add(bootstrapAfter), func() { n.mayStartAlone = n.mayStartAlone || n.life == life })
	w.logf("%s starts, boot %d, the release before: %v", n.name, n.boot, n.isBase())
	w.disturb(0)
	n.scheduleTick(n.life)
	n.scheduleGossip(n.life)
	w.net.connect(n)
}

// local returns the present instant of the node's own clock.
func (n *node) local() limiter.Instant { return n.clock.at(n.w.now) }

// handleAfter is after for an event of the node's machine: what follows from it is sent.
func (n *node) handleAfter(d time.Duration, do func()) {
	n.w.add(n.w.now.add(d), event{action: function(do), node: n, life: n.life, flush: true})
}

// after does something at this node when d has passed. If the node is paused then, it does it when it wakes;
// if the process has ended, never.
func (n *node) after(d time.Duration, do func()) { n.do(d, function(do)) }

// do is after for any action.
func (n *node) do(d time.Duration, a action) {
	n.w.add(n.w.now.add(d), event{action: a, node: n, life: n.life})
}

// deliver lets an event happen at this node now, or when it wakes. If the node's life is not that of the event, it
// never happens.
func (n *node) deliver(it *event) {
	switch {
	case n.life != it.life || !n.up:
	case n.paused:
		n.inbox = append(n.inbox, *it)
	default:
		flush := it.flush
		it.action.happen()
		if flush {
			n.flush()
		}
	}
}

// scheduleTick calls the machine's Tick about every 50 ms, until this life ends. While the node is paused no
// tick happens.
func (n *node) scheduleTick(life int) {
	n.repeat(life, 45*time.Millisecond, 55*time.Millisecond, func() {
		n.machine.Tick(n.local())
		n.flush()
		if e, ok := n.store.(engine); ok {
			e.tick()
		}
	})
}

// repeat calls do at random intervals from low to high until this life ends, except while the node is paused.
func (n *node) repeat(life int, low, high time.Duration, do func()) {
	w := n.w
	var step func()
	step = func() {
		if n.life != life {
			return
		}
		if !n.paused {
			do()
		}
		w.schedule(w.now.add(w.between(low, high)), step)
	}
	w.schedule(w.now.add(w.between(low, high)), step)
}

// flush sends what the machine has to send after an event, and checks its invariants and permits. If a
// partition's route changed, a fault may strike right before or after the sending.
func (n *node) flush() {
	if !n.up || n.paused {
		return
	}
	f := noFault
	if n.machine.takeChanges(n.onRoute) {
		f = n.w.faults.next(n.w)
	}
	life := n.life
	switch f {
	case pauseBeforeSending:
		n.machine.takeMessages(func(to string, f frame, b batch) {
			n.inbox = append(n.inbox, event{action: function(func() { n.send(to, f, b) }), life: life})
		})
	case killBeforeSending:
		n.machine.takeMessages(func(string, frame, batch) {})
	default:
		n.machine.takeMessages(n.onMessage)
	}
	if err := n.machine.CheckInvariants(); err != nil {
		n.w.fail("%s: %v", n.name, err)
	}
	n.w.checkPermits(n)
	n.w.restarts.checkBegun(n)
	if n.life == life {
		n.suffer(f)
	}
}

// send passes both parts of a machine's message to the network. To a node of the other version they go as bytes.
func (n *node) send(name string, f frame, b batch) {
	to := n.w.nodeNamed(name)
	if f != nil && to.version != n.version {
		f = translate(f, n, to, to.version.decodeFrame)
	}
	if b != nil && to.version != n.version {
		b = translate(b, n, to, to.version.decodeBatch)
	}
	if f != nil {
		n.w.net.sendFrame(n, to, f)
	}
	if b != nil {
		n.w.net.sendBatch(n, to, b)
	}
}

// process returns the node's present process.
func (n *node) process() process { return process{n.name, n.boot} }

// reportRoute tells the trace and the story where this node sees a partition decided, if that has changed
// since the last call.
func (n *node) reportRoute(p limiter.PartitionID) {
	if n.w.trace == nil && n.w.onEvent == nil {
		return
	}
	was, now := n.reported[p], n.describeRoute(p)
	if was == now {
		return
	}
	n.reported[p] = now
	n.w.logf("%s p%d: %s", n.name, p, now)
	switch {
	case n.w.onEvent == nil:
	case strings.HasPrefix(now, "holds"):
		n.w.onEvent(n.name + " " + now)
	case strings.HasPrefix(was, "holds"):
		n.w.onEvent(n.name + " no longer holds")
	}
}

// describeRoute returns, in words, where this node sees a partition decided.
func (n *node) describeRoute(p limiter.PartitionID) string {
	r := n.machine.Route(p)
	if r.Holder == "" {
		return "sees no holder"
	}
	if !r.Held {
		return fmt.Sprintf("sees %s hold %v", r.Holder, r.Gen)
	}
	permitted := "not permitted"
	if n.mayDecide(int(p)) {
		permitted = "permitted"
	}
	return fmt.Sprintf("holds %v, %s, copies at %v", r.Gen, permitted, n.machine.RegisteredCopies(p))
}

// mayDecide reports whether the node runs and has a permit for a partition at this moment.
func (n *node) mayDecide(p int) bool {
	if !n.up || n.paused {
		return false
	}
	until, _ := n.store.permitOf(limiter.PartitionID(p))
	return n.local() < until
}

// scheduleGossip updates the node's view every 50 to 250 ms, until this life ends.
func (n *node) scheduleGossip(life int) {
	n.repeat(life, 50*time.Millisecond, 250*time.Millisecond, func() {
		n.updateView()
		n.w.coverage.noteRequests(n)
		n.flush()
	})
}

// updateView asks gossip which nodes live, and gives the machine a new view if that has changed. A node
// counts as dead some time after it was last reached. If this one joins without any node that has partitions,
// counts may be lost.
func (n *node) updateView() {
	w := n.w
	members := make([]ring.Member, 0, 12) // on the stack
	for _, o := range w.nodes {
		if o == n {
			members = append(members, ring.Member{Name: n.name, Boot: n.boot, Draining: n.draining, Zone: n.zone})
			continue
		}
		if o.up && !o.paused && w.net.gossips(n, o) {
			n.lastGossip[o.index], n.firstGossip[o.index] = w.now, min(n.firstGossip[o.index], w.now)
			o.request.gossipTo(n)
		}
		if w.now.since(n.lastGossip[o.index]) < n.gossipTimeout[o.index] && w.now >= n.suspectedUntil[o.index] && !o.hasLeft() {
			members = append(members, ring.Member{Name: o.name, Boot: o.boot, Draining: o.draining, Zone: o.zone})
		}
	}
	n.markAside(members)
	if v := w.views[n.view]; v != nil && slices.Equal(v.Members(), members) {
		return // as most times
	}
	if !n.joined && len(members) < 2 && !n.mayStartAlone {
		return
	}
	has := func(m ring.Member) bool { return w.byName[m.Name].hasPartitions() }
	if !n.joined && !slices.ContainsFunc(members, has) && slices.ContainsFunc(w.nodes, (*node).hasPartitions) {
		w.allowLoss() // they would begin with no state, while others have one
	}
	n.joined = true
	v := w.viewOf(append([]ring.Member(nil), members...))
	if v.ID() != n.view {
		n.view = v.ID()
		if w.trace != nil {
			w.logf("%s sees %s", n.name, describe(v))
		}
		n.machine.SetView(n.local(), v)
	}
}

// hasPartitions reports whether the node is up and holds a partition, or has a copy of one.
func (n *node) hasPartitions() bool {
	if !n.up {
		return false
	}
	held, copies := n.machine.CountPartitions()
	return held+copies > 0
}

// hasLeft reports whether the node has drained and left, so that the others need no timeout.
func (n *node) hasLeft() bool { return !n.up && n.draining }
