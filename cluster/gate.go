package cluster

import (
	"sync"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// ErrOverloaded is returned for a check or acquisition that was rejected, and not counted, because the node would have decided it too late.
var ErrOverloaded = peer.ErrOverloaded

// A Gate makes calls take turns with all else that the node decides.
type Gate interface {
	// Enter blocks until so many calls may be decided, whose callers wait until deadline at most. It returns nil if the node
	// has no time for them until then.
	Enter(calls int, deadline limiter.Instant) Turn
	// IsBusy reports whether the node has no time to spare, and IsOverloaded whether it rejects calls.
	IsBusy() bool
	IsOverloaded() bool
}

// A Turn is the time in which calls are decided. Leave ends it. Call Share after every TurnCalls calls: it lets others
// have their turn, and blocks meanwhile.
type Turn interface {
	Share()
	Leave()
}

// TurnCalls is how many calls are decided before others have their turn. Fewer calls than that need no turn, as they hold
// up nobody.
const TurnCalls = 64

// SetGate sets the Gate for calls that other nodes forward, and for those of Ask.
func (n *Node) SetGate(g Gate) { n.gate.Store(&g) }

// tryInTurn blocks until the calls have their turn at the Gate, answers or forwards those that it can, and leaves the turn.
// Checks that the node has no time for are answered with ErrOverloaded. Calls about leases are not, as they are few, and
// releasing a lease lets others in. pending has indexes in r.calls. Calls that must wait are added to waiting. Without
// a Gate, or with fewer than TurnCalls calls, it needs no turn.
func (r *request) tryInTurn(pending []int, now limiter.Instant, waiting *waitList) {
	gate := r.node.gate.Load()
	if gate == nil || len(pending) < TurnCalls {
		r.try(pending, now, waiting)
		return
	}
	var deadline limiter.Instant
	for _, i := range pending {
		deadline = max(deadline, r.calls[i].Deadline)
	}
	turn := (*gate).Enter(len(pending), deadline)
	if turn == nil {
		r.try(r.refuseChecks(pending), r.node.Clock(), waiting)
		return
	}
	defer turn.Leave()
	for len(pending) > TurnCalls {
		end := r.endOfGroup(pending, TurnCalls)
		r.try(pending[:end], r.node.Clock(), waiting)
		pending = pending[end:]
		turn.Share()
	}
	r.try(pending, r.node.Clock(), waiting)
}

// arrivedTooLate reports whether a forwarded call was delayed so long that its answer would probably
// miss the deadline. Renewals and releases are useful even then. Just after a pause, the delays
// come from the backlog that the node has already read, and don't mean that it is overloaded.
func (n *Node) arrivedTooLate(c *peer.Call, now limiter.Instant) bool {
	if c.Kind != peer.Check && c.Kind != peer.Acquire || c.ReturnTime == 0 {
		return false
	}
	needed := c.ReturnTime
	if n.waitsForCopies() || c.Operation() == peer.OpAcquire {
		needed *= 2 // the answer first waits for a round trip to the copy
	}
	return c.Deadline.Sub(now) < needed && !n.pauses.justResumed(now) && n.mayBeBusy()
}

// mayBeBusy returns false if the Gate knows that the node has time to spare. Delays then come from
// the network or from short pauses, and a rejection for overload would keep callers from retrying.
func (n *Node) mayBeBusy() bool {
	gate := n.gate.Load()
	return gate == nil || (*gate).IsBusy()
}

// refuseChecks answers the checks among pending with ErrOverloaded, and returns the other calls, unanswered. Both are indexes in
// r.calls.
func (r *request) refuseChecks(pending []int) (others []int) {
	for _, i := range pending {
		if r.calls[i].Kind != peer.Check {
			others = append(others, i)
			continue
		}
		if r.calls[i].Hops > 0 {
			r.node.counts.refused.Add(1)
		}
		r.answer(i, peer.Answer{Err: ErrOverloaded})
	}
	return others
}

// overloaded has the nodes that have just refused checks. Until refusalPause is over this node refuses by itself what it would
// forward to them, if it is enough to need a turn: the refusals of another node cost both too much.
type overloaded struct{ until sync.Map } // by name

const refusalPause = 20 * time.Millisecond

// note notes that the node of that name has refused a check. During a pause it does nothing: that check was sent before.
func (o *overloaded) note(name string, now limiter.Instant) {
	if !o.refuses(name, now) {
		o.until.Store(name, now.Add(refusalPause))
	}
}

// refuses reports whether a node has just refused checks.
func (o *overloaded) refuses(name string, now limiter.Instant) bool {
	until, ok := o.until.Load(name)
	return ok && now < until.(limiter.Instant)
}
