package admission

import (
	"net"
	"time"
)

// This file has what only the HTTP port needs. An HTTP/1 connection carries one request at a time, so
// the node slows it down by delaying the response.

// What it costs to respond to an HTTP/1 request, and to read the next one.
const (
	UnparsedHTTP = callCost / 4 // without net/http
	ParsedHTTP   = callCost
)

// Arrival returns when the current request arrived on a connection that carries one request at a
// time. conn may be nil.
func (c *Controller) Arrival(conn net.Conn) time.Time {
	now := c.lag.now()
	// The lag doesn't show that a request was held back, or waited for its connection to be accepted.
	delayed := c.overloaded.Load() || c.lag.offset(now) < c.delayedUntil.Load()
	if lag, known := c.lag.read(now); delayed || !known || lag > minWait {
		return now.Add(-kernelOf(conn).sinceLastArrival())
	}
	return now
}

// AwaitTurn submits a request that the port has yet to parse, and blocks until it is rejected or may
// start. The request doesn't start, so the port may drop it, or replace its Context.
func (c *Controller) AwaitTurn(r *Request) Outcome {
	c.Submit(r)
	r.awaitTurn()
	return r.outcome
}

// Abandon rejects a request because its caller has hung up. That is a sign of overload only if the
// request has waited in the queue.
func (c *Controller) Abandon(r *Request) {
	if r.controller, r.abandoned = c, true; r.job == nil {
		r.outcome = c.unlessPaused(Canceled)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.queue.tolerances.of(r).lower(now)
	r.outcome = c.queue.noteRejection(r, Canceled, r.job.cost, now)
	c.overloaded.Store(c.queue.isOverloaded(now))
}

// HoldResponse blocks until the response to a rejected HTTP/1 request may be sent, even if the request
// was decided after all. It returns at once for a request that was admitted in its turn.
func (c *Controller) HoldResponse(r *Request, cost int) {
	if r.outcome != Admitted && c.overloaded.Load() {
		time.Sleep(time.Until(r.Arrived.Add(holdTime(r.Timeout))))
		c.hold(cost)
	}
}

// holdTime returns how long a response is held at least. It leaves time for a slow round, because a
// caller that times out closes its connection, and a new one costs more than a rejection.
func holdTime(timeout time.Duration) time.Duration { return min(timeout/2, timeout-longestRound) }
