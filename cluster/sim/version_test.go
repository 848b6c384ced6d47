package sim

import (
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// The files today_*_test.go implement this file's interfaces with today's packages. testdata/base/prepare makes a second
// implementation, with the packages of the release before. So they share only what this file names: a change here must
// also suit that release.

type (
	instant     = limiter.Instant
	partitionID = limiter.PartitionID
	exactness   = limiter.Exactness
	generation  = ownership.Generation
	position    = ownership.Position
	view        = ring.View
)

// newBaseVersion returns the release before. It is nil unless make sim has built that into the test.
var newBaseVersion func() version

// A version is the code of one release, for one world.
type version interface {
	// start returns the machine and the empty store of a process. The store calls wake when there are changes to replicate.
	start(n *node, random *rand.Rand, wake func()) (machine, store)
	decodeFrame(b []byte) (frame, error)
	decodeBatch(b []byte) (batch, error)
}

// A machine is an ownership.Machine of any version.
type machine interface {
	SetView(now instant, v *view)
	Tick(now instant)
	Replicate(now instant)
	RequestAcks(p partitionID)
	LinkReset(now instant, name string)
	ProcessEnded(now instant, name string, boot uint64)
	Stop(now instant) (clean bool)

	// takeChanges calls each for the partitions whose route has changed, and reports whether any has, or is replicated further.
	takeChanges(each func(partitionID)) bool
	// takeMessages calls send for each node that there is a message for. Either part may be nil.
	takeMessages(send func(to string, f frame, b batch))

	Route(p partitionID) route
	RegisteredCopies(p partitionID) []string
	IsMerging() bool
	CopyIsLeaving(p partitionID, copyAt string) bool
	CopiesAreComplete() bool
	CountPartitions() (held, copies int)
	HasUnmergedWrites() bool
	CheckInvariants() error
}

// route is what the simulation needs of an ownership.Route.
type route struct {
	Holder                 string
	Held                   bool
	Gen                    generation
	Replicated, HandedOver uint64
}

// process names the sender of a message.
type process struct {
	name string
	boot uint64
}

// A message is a frame or a replication batch. The nodes that its methods get are of its version.
type message interface {
	encode() ([]byte, error)
	// prepare does what drivers do with large states beside their machines: it encodes them, and reads them for the receiver.
	prepare(from process, to *node)
	deliver(from process, to *node)
	// recycle gives the memory of a message that nobody uses any more to a version.
	recycle(to version)
}

type frame interface {
	message
	// takeMerges moves the merge requests to a frame of their own. It returns nil if there are none.
	takeMerges() frame
}

type batch interface {
	message
	// takeSnapshots moves each snapshot to a batch of its own.
	takeSnapshots(each func(partitionID, batch))
	// takeDeltas does the same with the changes of those partitions for which of is true.
	takeDeltas(of func(partitionID) bool, each func(partitionID, batch))
}

// translate returns a message as a node of another version reads it. If it cannot, the run fails and the result is nil.
func translate[M message](m M, from, to *node, decode func([]byte) (M, error)) (none M) {
	b, err := m.encode()
	m.recycle(from.version)
	if err == nil {
		m, err = decode(b)
	}
	if err != nil {
		from.w.fail("%s cannot read what %s sends: %v", to.name, from.name, err)
		return none
	}
	return m
}

// A pool has objects whose memory can be used again.
type pool[T any] []*T

func (p *pool[T]) put(m *T) { *p = append(*p, m) }

func (p *pool[T]) get() *T {
	last := len(*p) - 1
	if last < 0 {
		return new(T)
	}
	m := (*p)[last]
	*p = (*p)[:last]
	return m
}

// versions says which code the nodes of a world run.
type versions struct {
	today version
	base  version // the release before; nil: all nodes run today's

	changing           *node // comes back as the other version each time
	othersStay         bool  // all other nodes always run today's version
	upgrades, waysBack int
}

// useTwoVersions lets each node begin as either version. No node may have started. Most runs with
// slow nodes have only one node that is ever old, because no node is set aside while it is a member.
func (w *world) useTwoVersions(slowNodes bool) {
	w.othersStay = slowNodes && w.chance(0.8)
	w.base, w.changing = newBaseVersion(), w.anyNode()
	for _, n := range w.nodes {
		if (n == w.changing || !w.othersStay) && w.chance(0.5) {
			n.version = w.base
		}
	}
}

// isBase reports whether the node runs the release before, or did in its last life.
func (n *node) isBase() bool { return n.version != n.w.today }

// chooseVersion may let a node that starts again come back as the other version.
func (n *node) chooseVersion() {
	w := n.w
	switch {
	case w.base == nil || n.boot == 0 || n != w.changing && (w.othersStay || w.chance(0.5)):
	case n.isBase():
		n.version = w.today
		w.upgrades++
	default:
		n.version = w.base
		w.waysBack++
	}
}

// scheduleUpgrades drains and starts a node again and again from the moment at on, until the run has had an upgrade and a
// way back. In the last second before the moment until it kills the node instead.
func (w *world) scheduleUpgrades(at, until moment) {
	w.schedule(at, func() {
		if w.now > until || w.upgrades > 0 && w.waysBack > 0 {
			return
		}
		switch n, other := w.changing, w.anyNode(); {
		case !n.up:
			n.start(false)
		case until.since(w.now) < time.Second:
			n.kill()
		case n.joined && w.upCount() > 1:
			n.drain()
		case !other.up:
			other.start(false)
		}
		w.scheduleUpgrades(w.now.add(w.between(50*time.Millisecond, 150*time.Millisecond)), until)
	})
}
