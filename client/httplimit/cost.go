package httplimit

import "context"

// SetCost says what a request has really cost, in units. ctx is that of the request. If it is called more than once, the
// last cost counts. The middleware settles the cost when the handler returns: what the request took too much is given
// back, and what it took too little is counted, even above the limit. A key of Config.Also that has a Cost of its own
// keeps that.
//
// Settling ends a run, also after a response with 202. If a worker in another process goes on with the run, leave the cost
// to it: see client.Lease.Settle.
//
// It works for runs and for requests that Config.Reserve selects. For others it does nothing: their cost is Config.Cost.
// With nested middleware it reaches each that has reserved a cost with Config.Reserve, or the innermost if none has. One
// that reserves only Config.Meters, and has no Config.Cost, has not reserved a cost.
func SetCost(ctx context.Context, units uint32) {
	for _, s := range reserving(ctx, func(s *settlement) bool { return s.request.EstimatedCost && s.request.Cost > 0 }) {
		s.warnIfLate()
		s.ticket.SetCost(units)
	}
}

// Settle does at once what the middleware otherwise does when the handler returns: it settles what [SetCost] and [SetMeter] have
// said, and gives up the slot of a run. Call it before you write the end of a long or flushed response, so that a client which
// has read the response finds the slot free and the cost settled. ctx is that of the request.
//
// Call it in the handler's goroutine, and after WriteHeader if the status is 202 or Config.Charge is set. It blocks as long as calls of the limiter may
// take, and logs failures to Config.Log. It reaches all of nested middlewares. Later calls of Settle, SetCost and SetMeter do
// nothing, and so does Settle for a request that is no run and has reserved nothing.
func Settle(ctx context.Context) {
	for s := range settlements(ctx) {
		s.warnIfLate()
		s.settledEarly.Store(true)
		s.end(false)
	}
}
