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

	node   *node // where it is, or will be next
	hops   int   // how often it was forwarded
	read   limiter.Instant
	readAt moment
}

// newCall returns a call for a partition. The caller sets decide.
func (w *world) newCall(p limiter.PartitionID) call {
	return call{w: w, p: p, deadline: w.now.add(callTimeout)}
}

// The steps of a call. As actions they need no memory of their own.
type (
	arrival   struct{ *call } // at its node
	clockRead struct{ *call }
	attempt   struct{ *call } // to decide it
)

func (c arrival) happen() { c.node.do(0, clockRead(c)) }

func (c clockRead) happen() {
	c.read, c.readAt = c.node.local(), c.w.now
	c.node.do(c.w.between(0, 200*time.Microsecond), attempt(c))
}

func (c attempt) happen() {
	if c.w.now <= c.deadline && !c.decide(c.node, c.read, c.readAt) {
		c.forwardOrWait()
	}
}

// send sends the call to a node at random. It is lost if that node is down or has not joined.
func (c *call) send() {
	if n := c.w.anyNode(); n.up && n.joined {
		c.arriveAt(n)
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
	to := w.byName[route.Holder]
	if c.hops < 2 && !route.Held && to != nil && to != n {
		c.node = to
		c.hops++
		w.net.carry(n, to, w.net.delay(), arrival{c})
		return
	}
	w.ledger.undecided++
	n.do(w.between(10*time.Millisecond, w.retryWithin), arrival{c})
}

// whenReplicated calls done once it is known what became of all that node n has decided for the call's
// partition so far. safe is true if every registered copy has it, or the next holder. It is false if that
// cannot be known, or the deadline has passed. If the node ends before, done is never called.
func (c *call) whenReplicated(n *node, done func(safe bool)) {
	n.machine.Replicate(n.local())
	gen := n.machine.Route(c.p).Gen
	n.machine.RequestAcks(c.p)
	_, seq := n.store.permitOf(c.p)
	var check func()
	check = func() {
		until, _ := n.store.permitOf(c.p)
		r := n.machine.Route(c.p)
		switch {
		case r.Held && r.Gen == gen && r.Replicated >= seq && n.local() < until:
			done(true)
		case !r.Held || r.Gen != gen:
			done(!r.Held && r.HandedOver == gen.Number)
		case c.w.now > c.deadline:
			done(false)
		default:
			n.after(time.Millisecond, check)
		}
	}
	n.flush()
	n.after(0, check)
}
