package sim

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// network carries messages between nodes, and gossip. Frames are lost, duplicated and reordered. Replication
// batches arrive in order, or the link is reset. The tables are indexed by the sender and the receiver.
type network struct {
	w              *world
	fast, slow     time.Duration // the longest usual delay, and the longest slow one
	slowShare      float64       // the share of messages with a slow delay
	lateShare      float64       // the share of messages that take up to 3 s
	lossShare      float64       // the share of frames that are lost or duplicated; a quarter of that for batches
	bad            badLinks
	mergeDelay     time.Duration // so much longer a merge request takes, as one with a large state does
	snapshotDelay  time.Duration // at most so much longer a snapshot takes to be sent, and again to be encoded and decoded
	cut            [][]bool      // nothing arrives
	cutChanged     [][]moment    // when cut last changed, in either direction
	gossipCut      [][]bool      // gossip fails, and all else works
	indirectGossip bool          // gossip finds a node also through a third one
	gossipWorks    bool          // cut does not concern gossip, as when only the peer port is cut
	session        [][]int       // counts the resets of a replication link: what was sent before the last is lost
	lastBatch      [][]moment    // when the latest replication batch arrives
	// lastSnapshot says when the latest delayed message about a partition arrives.
	lastSnapshot [][]map[limiter.PartitionID]moment
	transits     pool[transit] // that have arrived
}

// badLinks delays and loses the messages from and to one node.
type badLinks struct {
	node       *node
	until      moment
	slow, loss float64 // as network.slowShare and network.lossShare
}

// shares returns the shares of slow and of lost messages between two nodes.
func (k *network) shares(from, to *node) (slow, loss float64) {
	if b := &k.bad; k.w.now < b.until && (from == b.node || to == b.node) {
		return max(k.slowShare, b.slow), max(k.lossShare, b.loss)
	}
	return k.slowShare, k.lossShare
}

// init prepares a network of n nodes in which everything works.
func (k *network) init(w *world, n int) {
	k.w = w
	k.fast, k.slow = 3*time.Millisecond, 30*time.Millisecond
	for range n {
		k.cut = append(k.cut, make([]bool, n))
		k.gossipCut = append(k.gossipCut, make([]bool, n))
		k.cutChanged = append(k.cutChanged, make([]moment, n))
		k.lastBatch = append(k.lastBatch, make([]moment, n))
		k.session = append(k.session, make([]int, n))
		k.lastSnapshot = append(k.lastSnapshot, make([]map[limiter.PartitionID]moment, n))
	}
	for i := range k.cutChanged {
		for j := range k.cutChanged[i] {
			k.cutChanged[i][j] = never
		}
	}
}

// delay returns how long the next message takes, at random.
func (k *network) delay(from, to *node) time.Duration {
	if k.lateShare > 0 && k.w.chance(k.lateShare) {
		return k.w.between(50*time.Millisecond, 3*time.Second)
	}
	if slow, _ := k.shares(from, to); slow > 0 && k.w.chance(slow) {
		return k.w.between(k.fast, k.slow)
	}
	return k.w.between(100*time.Microsecond, k.fast)
}

// reaches reports whether messages arrive in both directions between two nodes.
func (k *network) reaches(from, to *node) bool {
	return !k.cut[from.index][to.index] && !k.cut[to.index][from.index]
}

// gossips reports whether gossip lets one node find another, directly or through a third one.
func (k *network) gossips(from, to *node) bool {
	direct := func(a, b *node) bool { return (k.gossipWorks || k.reaches(a, b)) && !k.gossipCut[a.index][b.index] }
	return direct(from, to) || k.indirectGossip && slices.ContainsFunc(k.w.nodes, func(o *node) bool {
		return o != from && o != to && o.up && !o.paused && direct(from, o) && direct(o, to)
	})
}

// sendFrame sends a frame. It may arrive never, once or twice.
func (k *network) sendFrame(from, to *node, f frame) {
	if k.snapshotDelay > 0 {
		k.delayMerges(from, to, f)
	}
	copies := 1
	if _, loss := k.shares(from, to); loss > 0 && k.w.chance(loss) {
		copies = k.w.rand.IntN(3) // lost, or duplicated
	}
	sender := from.process()
	if k.mergeDelay > 0 {
		if large := f.takeMerges(); large != nil {
			k.deliver(from, to, k.mergeDelay+k.delay(from, to), func() { large.deliver(sender, to) })
		}
	}
	for range copies {
		k.transmit(from, k.delay(from, to), transit{frame: f, to: to, duplicated: copies > 1})
	}
}

// transit is a frame or a replication batch on its way. There are so many that their memory is reused.
type transit struct {
	frame      frame
	duplicated bool // another transit has the same frame
	batch      batch
	session    int // of the link when the batch was sent
	from, to   *node
	sender     process
}

// transmit has t arrive after d, by the rules of deliver.
func (k *network) transmit(from *node, d time.Duration, t transit) {
	t.from, t.sender = from, from.process()
	reused := k.transits.get()
	*reused = t
	k.w.add(k.w.now.add(d), event{action: reused, node: t.to, life: t.to.life, from: from, sentIn: from.life, flush: true})
}

func (t *transit) happen() {
	k := &t.to.w.net
	switch {
	case t.frame != nil:
		t.frame.deliver(t.sender, t.to)
		if !t.duplicated {
			t.frame.recycle(t.to.version)
		}
	case k.session[t.from.index][t.to.index] == t.session:
		t.batch.deliver(t.sender, t.to)
		t.batch.recycle(t.to.version)
	}
	k.transits.put(t)
}

// delayMerges takes the merge requests out of a frame, and delivers them later in one of their own: to encode
// their states and to read them takes time, while both machines continue.
func (k *network) delayMerges(from, to *node, f frame) {
	merges, sender := f.takeMerges(), from.process()
	if merges == nil {
		return
	}
	arrives, work := k.delay(from, to)+k.w.between(0, k.snapshotDelay), k.w.between(0, k.snapshotDelay)
	k.carry(from, to, arrives, function(func() { merges.prepare(sender, to) }))
	k.deliver(from, to, arrives+work, func() { merges.deliver(sender, to) })
}

// carry does something at the receiver after d, as when a message arrives. It does nothing if the connection
// is cut then, if the sender's machine has vanished, or if the receiver's process has ended. A paused
// receiver does it when it wakes.
func (k *network) carry(from, to *node, d time.Duration, a action) {
	k.w.add(k.w.now.add(d), event{action: a, node: to, life: to.life, from: from, sentIn: from.life})
}

// deliver is carry for an event of the receiver's machine: what follows from it is sent.
func (k *network) deliver(from, to *node, d time.Duration, do func()) {
	k.w.add(k.w.now.add(d), event{action: function(do), node: to, life: to.life, from: from, sentIn: from.life, flush: true})
}

// sendBatch sends a replication batch. It arrives after all earlier ones, or is lost: because the connection
// is cut, or because the link is reset.
func (k *network) sendBatch(from, to *node, b batch) {
	i, j := from.index, to.index
	if k.cut[i][j] {
		return
	}
	if _, loss := k.shares(from, to); loss > 0 && k.w.chance(loss/4) {
		k.resetLink(from, to, k.w.between(time.Millisecond, 100*time.Millisecond))
		return
	}
	at := max(k.w.now.add(k.delay(from, to)), k.lastBatch[i][j])
	if k.snapshotDelay > 0 {
		k.delaySnapshots(from, to, b, at)
	}
	k.lastBatch[i][j] = at
	k.deliverBatch(from, to, b, at)
}

// deliverBatch has a replication batch arrive at the moment at, unless the link is reset before.
func (k *network) deliverBatch(from, to *node, b batch, at moment) {
	k.transmit(from, at.since(k.w.now), transit{batch: b, to: to, session: k.session[from.index][to.index]})
}

// delaySnapshots takes the snapshots out of a batch that arrives at the moment at, and delivers them later:
// to encode and decode them takes time, while both machines continue. Changes that follow a delayed snapshot
// of the same partition are delayed with it.
func (k *network) delaySnapshots(from, to *node, b batch, at moment) {
	last := k.lastSnapshot[from.index][to.index]
	if last == nil {
		last = make(map[limiter.PartitionID]moment)
		k.lastSnapshot[from.index][to.index] = last
	}
	sender := from.process()
	b.takeSnapshots(func(p limiter.PartitionID, snapshot batch) {
		work := k.w.between(0, k.snapshotDelay)
		last[p] = max(at.add(k.w.between(0, k.snapshotDelay)+work), last[p])
		k.carry(from, to, last[p].since(k.w.now)-work, function(func() { snapshot.prepare(sender, to) }))
		k.deliverBatch(from, to, snapshot, last[p])
	})
	waits := func(p limiter.PartitionID) bool { return last[p] > at }
	b.takeDeltas(waits, func(p limiter.PartitionID, delta batch) { k.deliverBatch(from, to, delta, last[p]) })
}

// resetLink loses all replication batches that are on their way, and tells the sender's machine after d.
func (k *network) resetLink(from, to *node, d time.Duration) {
	k.session[from.index][to.index]++
	name := to.name
	from.handleAfter(d, func() { from.machine.LinkReset(from.local(), name) })
}

// setCut cuts or repairs the connection from one node to another, in this direction only. A repaired one
// resets its replication link.
func (k *network) setCut(from, to *node, cut bool) {
	i, j := from.index, to.index
	k.w.disturb(0)
	if k.cut[i][j] == cut || i == j {
		return
	}
	k.cut[i][j] = cut
	k.cutChanged[i][j], k.cutChanged[j][i] = k.w.now, k.w.now
	if !cut {
		if from.up {
			k.resetLink(from, to, k.w.between(time.Millisecond, 100*time.Millisecond))
		}
	}
}

// isolate cuts what all others hear of a node if heard is true, and what it hears of them if hears is true.
func (k *network) isolate(n *node, heard, hears bool) {
	for _, o := range k.w.nodes {
		if o == n {
			continue
		}
		if heard {
			k.setCut(n, o, true)
		}
		if hears {
			k.setCut(o, n, true)
		}
	}
}

// cutGossip lets gossip fail between the nodes for which side is true and the others, and repairs it between
// all other pairs.
func (k *network) cutGossip(side func(*node) bool) {
	for _, a := range k.w.nodes {
		for _, b := range k.w.nodes {
			k.gossipCut[a.index][b.index] = side(a) != side(b)
		}
	}
}

// split cuts all connections between the nodes for which side is true and the others, and repairs all others.
func (k *network) split(side func(*node) bool) {
	for _, a := range k.w.nodes {
		for _, b := range k.w.nodes {
			k.setCut(a, b, side(a) != side(b))
		}
	}
}

// heal repairs all connections.
func (k *network) heal() {
	k.gossipWorks = false
	for _, pairs := range k.gossipCut {
		clear(pairs)
	}
	for _, a := range k.w.nodes {
		for _, b := range k.w.nodes {
			k.setCut(a, b, false)
		}
	}
}

// connect starts the replication links from all others to a node that has started.
func (k *network) connect(n *node) {
	for _, o := range k.w.nodes {
		if o != n && o.up && !k.cut[o.index][n.index] {
			k.resetLink(o, n, k.w.between(time.Millisecond, 50*time.Millisecond))
		}
	}
}

// reportEnd tells the machines of all nodes that reach n that its process has ended, as new connections are
// refused. That happens after the last replication batch of n has arrived.
func (k *network) reportEnd(n *node) {
	name, boot := n.name, n.boot
	for _, o := range k.w.nodes {
		if o == n || !o.up || !k.reaches(o, n) {
			continue
		}
		at := max(k.w.now.add(k.w.between(k.fast, 20*time.Millisecond)), k.lastBatch[n.index][o.index].add(time.Microsecond))
		o.handleAfter(at.since(k.w.now), func() {
			if !n.up || n.boot > boot {
				o.machine.ProcessEnded(o.local(), name, boot)
			}
		})
	}
}

// hasCutLink reports whether any connection of a node is cut, or was cut or repaired within 2 s.
func (k *network) hasCutLink(n *node) bool {
	for _, o := range k.w.nodes {
		if k.cut[n.index][o.index] || k.cut[o.index][n.index] || k.w.now.since(k.cutChanged[n.index][o.index]) < 2*time.Second {
			return true
		}
	}
	return false
}

// isPoor reports whether messages are slow or lost at the moment.
func (k *network) isPoor() bool {
	return k.slowShare > 0 || k.lateShare > 0 || k.lossShare > 0 || k.w.now < k.bad.until
}

// maxLateExpiry returns by how much what moves between nodes may expire late. It never expires early.
func (k *network) maxLateExpiry() time.Duration {
	if k.isPoor() {
		return 20*time.Millisecond + 4*(k.fast+k.slow)
	}
	return 20*time.Millisecond + 4*k.fast
}
