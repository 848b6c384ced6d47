package httplimit

import (
	"context"
	"iter"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/reply"
)

// A settlement is a request that holds a slot or a reservation, as its handler finds it in the context.
type settlement struct {
	middleware  *middleware
	writer      *reply.Writer
	httpRequest *http.Request // as the middleware got it
	outer       *settlement   // of an outer middleware, or nil
	request     request
	verdict     admit.Verdict
	ticket      *admit.Ticket
	calls       modelCalls

	settledEarly atomic.Bool // the handler has called Settle
	returned     atomic.Bool // the handler has returned
}

type settlementContextKey struct{}

func settlementOf(ctx context.Context) *settlement {
	s, _ := ctx.Value(settlementContextKey{}).(*settlement)
	return s
}

// settlements returns those of the nested middlewares of a request, the innermost first.
func settlements(ctx context.Context) iter.Seq[*settlement] {
	return func(yield func(*settlement) bool) {
		for s := settlementOf(ctx); s != nil; s = s.outer {
			s.middleware.reachable.Store(true)
			if !yield(s) {
				return
			}
		}
	}
}

// reserving returns the settlements for which reserved is true, or the innermost if there are none.
func reserving(ctx context.Context, reserved func(*settlement) bool) (found []*settlement) {
	for s := range settlements(ctx) {
		if reserved(s) {
			found = append(found, s)
		}
	}
	if innermost := settlementOf(ctx); innermost != nil && found == nil {
		return []*settlement{innermost}
	}
	return found
}

// timeoutStatuses are what timeout middleware responds with while the handler goes on in another goroutine.
var timeoutStatuses = []int{http.StatusRequestTimeout, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// handlerEnded settles the request after its handler has returned or panicked.
func (s *settlement) handlerEnded(panicked bool) {
	m, status := s.middleware, s.writer.HandlerStatus()
	failed := panicked || s.writer.LeftToRouter() || s.writer.EndsEarly()
	succeeded := !failed && (status == 0 || status == http.StatusOK)
	reserves := s.request.Reserve || s.request.model != nil
	switch {
	case settlementOf(s.httpRequest.Context()) == s:
		// Only Fiber's adaptor copies values to the outer context. It does that instead of calling the handler.
		m.warn(s.httpRequest, "the router calls the handler after the middleware has returned, so concurrency limits are not enforced "+
			"and reservations are charged in full: replace Fiber's adaptor.HTTPMiddleware with the function in client/README.md", nil)
	case reserves && succeeded && !m.reachable.Swap(true):
		m.warn(s.httpRequest, "the handler reported no actual cost, so its reservation is charged in full: call SetCost, SetMeter "+
			"or SettleUsage with the request's context, such as c.Request.Context() in Gin or c.UserContext() in Fiber 2", nil)
	case s.request.Run && slices.Contains(timeoutStatuses, status) && !m.timedOut.Swap(true):
		m.warn(s.httpRequest, "a run has ended with the status of a timeout: if a timeout middleware is inside this one, move it "+
			"outside, or slots are freed while their handlers are still working", nil, "status", status)
	}
	s.end(failed)
	s.returned.Store(true)
}

// end settles the request and gives up its leases, unless that was done before. failed says that the
// handler has failed to write a whole response.
func (s *settlement) end(failed bool) {
	if s.returned.Load() { // the writer may belong to another request by now
		return
	}
	s.countUnreported(failed)
	s.applyCharge(failed)
	if message, err := s.ticket.Settle(s.writer.HandlerStatus()); err != nil {
		s.middleware.warn(s.httpRequest, message, err)
	}
}

// limits returns the numbers for a response with this status, including what the handler has reported.
func (s *settlement) limits(status int) admit.Limits {
	if s.calls.isPending() {
		return s.verdict.Limits()
	}
	if hasLeft(s.httpRequest) {
		status = 0 // the client pays anyway
	}
	corrected := s.verdict.Corrected(status)
	return corrected.Limits()
}

// warnIfLate logs that what a handler is reporting will not be counted, if that is so.
func (s *settlement) warnIfLate() {
	if s.returned.Load() && !s.settledEarly.Load() {
		s.middleware.warn(s.httpRequest, "a cost was reported after the middleware had settled the request, so it is not counted: "+
			"put a timeout, such as http.TimeoutHandler, outside the middleware, and use TakeLease for work that goes on after the handler", nil)
	}
}
