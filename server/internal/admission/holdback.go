package admission

import "time"

// An HTTP/1 connection sends its next request as soon as it has a response. If a node rejected
// requests at once, thousands of sockets would always be readable, and the messages of other nodes
// would wait behind them until partitions fail over. So the node holds those responses back.

// What a held response costs, together with the request that will follow it.
const (
	Unparsed = callCost / 4 // the port rejects requests without parsing them
	Parsed   = callCost
)

// heldBudget is what the held responses of one round may cost, for each processor.
const heldBudget = 32 * callCost

// holdTime returns how long a response is held at least. It leaves time for a slow round, because a
// caller that times out closes its connection, and a new one costs more than a rejection.
func holdTime(timeout time.Duration) time.Duration { return min(timeout/2, timeout-longestRound) }

type heldResponse struct {
	cost     int
	released chan struct{}
}

// heldResponses are those that wait for a later round, in order.
type heldResponses struct {
	fifo[heldResponse]
	budget int // left in this round; used up if any response waits
}

// add returns a channel that is closed when a response may be sent, or nil if that is now.
func (h *heldResponses) add(cost int) <-chan struct{} {
	if h.budget > 0 {
		h.budget -= cost
		return nil
	}
	released := make(chan struct{})
	h.push(heldResponse{cost, released})
	return released
}

func (h *heldResponses) startRound(budget int) {
	for h.budget = budget; h.budget > 0 && h.len() > 0; {
		next := h.pop()
		h.budget -= next.cost
		close(next.released)
	}
}

// HoldBack blocks until the response to a rejected HTTP/1 request may be sent, also if the request
// was decided after all. It returns at once for any other request. cost is Parsed or Unparsed.
func (c *Controller) HoldBack(r *Request, cost int) {
	if !r.rejected || !c.IsOverloaded() {
		return
	}
	time.Sleep(time.Until(r.Arrived.Add(holdTime(r.Timeout))))
	c.mu.Lock()
	released := c.held.add(cost)
	c.startPacingLocked()
	c.mu.Unlock()
	if released != nil {
		<-released
	}
}
