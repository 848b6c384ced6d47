package sim

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// A call is a client's request on its way to the node that may decide it. There are so many that one call allocates
// nothing while it is passed on and waits.
type call struct {
	w        *world
	p        limiter.PartitionID
	deadline moment
	// decide tries to decide the call at node n. It returns false if n may not decide for the partition. read
	// is what n's clock showed a little earlier, at readAt.
	decide func(n *node, read limiter.Instant, readAt moment) bool

	check *check // that this call is part of, or nil

	node   *node // where it is, or will be next
	hops   int   // how often it was forwarded
	read   limiter.Instant
	readAt moment

	// What whenReplicated waits for, and whom it tells.
	gen  generation
	seq  uint64
	done func(safe bool)
}

// newCall returns a call for a partition. The caller sets decide.
func (w *world) newCall(p limiter.PartitionID) call {
	return call{w: w, p: p, deadline: w.now.add(callTimeout)}
}

// The steps of a call. As actions they need no memory of their own.
type (
	arrival         struct{ *call } // at its node
	clockRead       struct{ *call }
	attempt         struct{ *call } // to decide it
	replicationPoll struct{ *call }
)

func (c arrival) happen() {
	if c.w.running == action(c) && !c.w.hasDue(c.w.now) {
		clockRead(c).happen() // it would be the next event anyway
		return
	}
	c.node.do(0, clockRead(c))
}

func (c clockRead) happen() {
	c.read, c.readAt = c.node.local(), c.w.now
	c.node.do(c.w.between(0, 200*time.Microsecond), attempt(c))
}

func (c attempt) happen() {
	if c.w.now > c.deadline {
		c.recycle()
	} else if !c.decide(c.node, c.read, c.readAt) {
		c.forwardOrWait()
	}
}

// recycle lets a new check reuse the memory of one that has ended. Other calls are too few to matter.
func (c *call) recycle() {
	if c.check != nil {
		c.w.checks.put(c.check)
	}
}

// send sends the call to a node at random. It is lost if that node is down or has not joined.
func (c *call) send() {
	if n := c.w.anyNode(); n.up && n.joined {
		c.arriveAt(n)
	} else {
		c.recycle()
	}
}

// arriveAt has node n decide the call, forward it or let it wait. Between reading its clock and deciding up to 200 µs
// pass, in which n may be paused.
func (c *call) arriveAt(n *node) {
	c.node = n
	arrival{c}.happen()
}

// forwardOrWait forwards a call that its node may not decide to the holder that the node knows. After two hops, or
// without a holder, the call waits there and tries again.
func (c *call) forwardOrWait() {
	w, n := c.w, c.node
	route := n.machine.Route(c.p)
	to := w.nodeNamed(route.Holder)
	if c.hops < 2 && !route.Held && to != nil && to != n {
		c.node = to
		c.hops++
		w.net.carry(n, to, w.net.delay(n, to), arrival{c})
		return
	}
	w.ledger.undecided++
	n.do(w.between(10*time.Millisecond, w.retryWithin), arrival{c})
}

// whenReplicated calls done once it is known what became of all that the call's node n has decided for the call's
// partition so far. safe is true if every registered copy has it, or the next holder. It is false if that
// cannot be known, or the deadline has passed. If the node ends before, done is never called.
func (c *call) whenReplicated(n *node, done func(safe bool)) {
	n.machine.Replicate(n.local())
	c.gen, c.done = n.machine.Route(c.p).Gen, done
	n.machine.RequestAcks(c.p)
	_, c.seq = n.store.permitOf(c.p)
	n.flush()
	n.do(0, replicationPoll{c})
}

func (c replicationPoll) happen() {
	n := c.node
	switch r := n.machine.Route(c.p); {
	case !r.Held || r.Gen != c.gen:
		c.done(!r.Held && r.HandedOver == c.gen.Number)
	case r.Replicated >= c.seq && n.mayDecide(int(c.p)):
		c.done(true)
	case c.w.now > c.deadline:
		c.done(false)
	default:
		n.do(time.Millisecond, c)
	}
}
