package admission

import "time"

// If a node rejected calls as fast as they came, its rounds would grow with the flood. Started calls
// would miss their deadlines, and the messages of other nodes would wait until partitions failed over.
// So connections are held back, and only a limited number of them go on in each round.

// What it costs to let a connection go on. A round spends as much on that as on starting calls.
const (
	readCost      = callCost / 2
	rejectionCost = callCost / 4 // of a gRPC call, right after its headers
)

// A gRPC connection is held back after this many rejections.
const rejectionsPerTurn = 16

type heldConn struct {
	cost     int
	released chan struct{}
}

// heldConns are those that wait for a later round, in order.
type heldConns struct {
	fifo[heldConn]
	budget int // left in this round; used up if any connection waits
}

// add returns a channel that is closed when a connection may go on, or nil if that is now.
func (h *heldConns) add(cost int) <-chan struct{} {
	if h.budget > 0 {
		h.budget -= cost
		return nil
	}
	released := make(chan struct{})
	h.push(heldConn{cost, released})
	return released
}

func (h *heldConns) startRound(budget int) {
	for h.budget = budget; h.budget > 0 && h.len() > 0; {
		next := h.pop()
		h.budget -= next.cost
		close(next.released)
	}
}

// farBehind is the lag from which every read is held back. Doing that any earlier would make calls
// late that can still be served.
const farBehind = 60 * time.Millisecond

// HoldIfBehind reports whether the node hasn't looked at all of its sockets for a long time, and may
// then block. Call it between reading from a connection and working on what was read.
func (c *Controller) HoldIfBehind() bool {
	if !c.lag.pollIsOlderThan(farBehind) {
		return false
	}
	c.hold(readCost)
	c.delayedUntil.Store(c.lag.offset(c.lag.now().Add(calmAfter)))
	return true
}

func (c *Controller) hold(cost int) {
	c.mu.Lock()
	released := c.held.add(cost)
	c.startPacingLocked()
	c.mu.Unlock()
	if released != nil {
		<-released
	}
}
