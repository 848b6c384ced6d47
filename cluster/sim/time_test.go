package sim

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// moment is a point of the simulation's true time: nanoseconds since the beginning.
type moment time.Duration

// never is long before all other moments.
const never moment = -1 << 60

// add returns the moment d after t.
func (t moment) add(d time.Duration) moment { return t + moment(d) }

// since returns how much time has passed from u to t. It is negative if t is earlier.
func (t moment) since(u moment) time.Duration { return time.Duration(t - u) }

// clock is a node's monotonic clock. It runs a little fast or slow.
type clock struct {
	origin limiter.Instant // what it shows at moment 0
	ppm    int64           // how much faster than true time, in millionths
}

// at returns what the clock shows at the moment t.
func (c clock) at(t moment) limiter.Instant {
	return c.origin + limiter.Instant(t) + limiter.Instant(int64(t)/1_000_000*c.ppm)
}

// eventQueue has what is to happen. Events of the same moment happen in the order in which they were scheduled.
//
// It is a timing wheel. Time is divided into slots of about a millisecond, and each slot maps to a
// bucket, which it shares with slots that are whole turns of the wheel away.
type eventQueue struct {
	buckets [1024]*queuedEvent // each is a list in the order of time
	slot    moment             // the present one; no event is in an earlier slot's bucket
	free    *queuedEvent       // a list of unused elements
}

// slotBits is the binary logarithm of a slot's length in nanoseconds.
const slotBits = 20

// queuedEvent is an element of a list in an eventQueue.
type queuedEvent struct {
	at   moment
	next *queuedEvent
	event
}

// event is one thing that is to happen.
type event struct {
	action action
	// node is where it happens, by the rules of node.deliver, and life is that node's. It is nil for what
	// happens to the world.
	node *node
	life int
	// from is who sent the message that this is, and sentIn the life in which it did. It is nil for all that is no
	// message.
	from   *node
	sentIn int
	flush  bool // concerns the node's machine: what follows from it is sent
}

// action is what an event does. A function is one.
type action interface{ happen() }

type function func()

func (f function) happen() { f() }

// happen does it. A message does not arrive if the connection is cut, or if its sender's machine has vanished.
func (i *event) happen() {
	switch {
	case i.node == nil:
		i.action.happen()
	case i.from == nil || !i.from.w.net.cut[i.from.index][i.node.index] && i.from.vanishedLife != i.sentIn:
		i.node.deliver(i)
	}
}

// schedule has do called at the given moment, which must not be in the past.
func (a *eventQueue) schedule(at moment, do func()) { a.add(at, event{action: function(do)}) }

// bucket returns the head of the list that has the events of a slot.
func (a *eventQueue) bucket(slot moment) **queuedEvent {
	return &a.buckets[uint64(slot)%uint64(len(a.buckets))]
}

// add adds an event that happens at the given moment, which must not be in the past.
func (a *eventQueue) add(at moment, it event) {
	e := a.free
	if e == nil {
		e = new(queuedEvent)
	}
	a.free = e.next
	link := a.bucket(max(at>>slotBits, a.slot))
	for *link != nil && (*link).at <= at {
		link = &(*link).next
	}
	e.at, e.next, e.event = at, *link, it
	*link = e
}

// next removes the next event and returns it and its moment, if that is no later than until. Otherwise it returns nil,
// and the event stays. The event is valid until another is added.
func (a *eventQueue) next(until moment) (next *event, at moment) {
	for ; ; a.slot++ {
		head := a.bucket(a.slot)
		if e := *head; e != nil && e.at>>slotBits <= a.slot && e.at <= until {
			*head, e.next, a.free = e.next, a.free, e
			return &e.event, e.at
		}
		if a.slot >= until>>slotBits {
			return nil, 0
		}
	}
}

// hasDue reports whether another event is waiting at now, the moment of the one that is happening.
func (a *eventQueue) hasDue(now moment) bool {
	e := *a.bucket(a.slot)
	return e != nil && e.at <= now
}
