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
type eventQueue struct {
	places []place  // one for each event, in the order of time: the next is the last
	events []event  // by place.index
	free   []uint32 // indexes of events that no place has
}

// place says when an event happens. It has no pointer, so that it is moved quickly.
type place struct {
	at    moment
	index uint32 // in eventQueue.events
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

// add adds an event that happens at the given moment, which must not be in the past. Most events are to happen soon, so
// the search for the place is short.
func (a *eventQueue) add(at moment, it event) {
	if len(a.free) == 0 {
		a.free = append(a.free, uint32(len(a.events)))
		a.events = append(a.events, event{})
	}
	index := a.free[len(a.free)-1]
	a.free = a.free[:len(a.free)-1]
	a.events[index] = it
	i := len(a.places)
	for i >= 8 && a.places[i-8].at <= at {
		i -= 8
	}
	for i > 0 && a.places[i-1].at <= at {
		i--
	}
	a.places = append(a.places, place{})
	copy(a.places[i+1:], a.places[i:])
	a.places[i] = place{at, index}
}

// next removes the next event and returns it and its moment, if that is no later than until. Otherwise it returns nil,
// and the event stays. The event is valid until another is added.
func (a *eventQueue) next(until moment) (next *event, at moment) {
	last := len(a.places) - 1
	if last < 0 || a.places[last].at > until {
		return nil, 0
	}
	p := a.places[last]
	a.places = a.places[:last]
	a.free = append(a.free, p.index)
	return &a.events[p.index], p.at
}
