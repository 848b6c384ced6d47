package admission

import "time"

// If a node rejected calls as fast as they came, its rounds would grow with the flood. Started calls
// would miss their deadlines, and the messages of other nodes would wait until partitions failed over.
// So connections are held back, and only a limited number of them go on in each round.

// What it costs to let a connection go on.
const (
	readCost      = callCost
	rejectionCost = callCost / 2 // of a gRPC call, right after its headers
)

// heldBudget is what one round spends on that, for each processor.
const heldBudget = 32 * callCost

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

const (
	// A gRPC connection is held back after this many rejections.
	rejectionsPerTurn = 16
	// A gRPC connection with this many calls in its socket will soon be out of streams.
	crowdedCalls = 256
	// A gRPC connection is behind if its calls have waited in the socket for this share of their timeout,
	// or for behindWait.
	behindShare = 0.4
	behindWait  = 40 * time.Millisecond
)

// A rejectionMeter counts the calls of one gRPC connection. The zero value is ready to use.
type rejectionMeter struct {
	rejected         int  // since the connection was last held back
	calls, lastCalls int  // since its socket was last emptied, and in the period before that
	behind           bool // at the last rejection
}

func (m *rejectionMeter) noteCall(r *Request, now time.Time) {
	m.calls++
	if r.outcome != Admitted {
		m.rejected++
		m.behind = now.Sub(r.Arrived) > min(shareOf(r.Timeout, behindShare), behindWait)
	}
}

func (m *rejectionMeter) noteEmptied() { m.calls, m.lastCalls = 0, m.calls }

// backlog returns how many calls have recently been in the socket at once.
func (m *rejectionMeter) backlog() int { return max(m.calls, m.lastCalls) }

// take returns the cost for which the connection must now be held back, or 0.
//
// Holding back slows down callers that wait for their responses, which leaves more time for served
// calls. Callers that send at a fixed rate only fall behind, so such a connection gets further in each
// round. A crowded one gets furthest, because its renewals would have to wait for a free stream.
func (m *rejectionMeter) take() (cost int) {
	if m.rejected < rejectionsPerTurn {
		return 0
	}
	cost, m.rejected = m.rejected*rejectionCost, 0
	switch {
	case m.backlog() >= crowdedCalls:
		return cost / 8
	case m.behind:
		return cost / 2
	}
	return cost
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
