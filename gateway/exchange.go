package gateway

import (
	"fmt"
	"net/http"
	"runtime/debug"

	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// An exchange takes one request through its steps, and keeps their results. Only the goroutine that
// serves the request may use it, except as revision.go describes.
type exchange struct {
	in       request
	match    match      // the caller, the route and the limits
	decision decision   // whether the limits allow the request
	call     forwarding // of the upstream
	bill     bill       // what the request holds and has been charged
	out      responder
}

// newExchange returns the exchange of r. From then on use x.in and x.out in place of r and w.
func newExchange(g *Gateway, w http.ResponseWriter, r *http.Request, claim *requestClaim) *exchange {
	x := &exchange{in: newRequest(g, r), match: match{rule: route.Default}}
	x.bill.in = &x.in
	x.out = responder{in: &x.in, match: &x.match, decision: &x.decision, call: &x.call, conn: newResponse(w, &x.in)}
	x.call = forwarding{in: &x.in, match: &x.match, bill: &x.bill, out: &x.out, claim: claim}
	return x
}

// serve responds to the request. identify is its first step. serve panics with http.ErrAbortHandler if
// the client has gone or the response breaks off. Otherwise the caller must call x.out.finish.
func (x *exchange) serve(identify func(*request) match) {
	defer x.end() // which settles

	x.match = identify(&x.in)
	x.readForm()
	x.match = listLimits(&x.in, x.match)
	x.readValues()
	swapFormKey(&x.in, &x.match.caller) // before an inspector makes its own copy of the body
	x.inspect()
	if x.match.isServedHere() {
		x.respond()
		return
	}
	x.match, x.decision = ask(&x.in, x.match, &x.bill)

	x.out.begin()
	x.abortIfClientLeft()
	switch r := rejectionOf(&x.in, &x.match, &x.decision); {
	case r != nil:
		x.out.reject(*r)
	case x.match.rule.Respond != nil:
		x.out.allowPreflight()
	default:
		x.call.forward()
	}
}

// inspect lets the route's inspector read the request's body, which may take up to the sync ceiling.
func (x *exchange) inspect() {
	m := &x.match
	if !m.isAccepted() {
		return
	}
	// The inspector is stored before it reads, so that end frees its memory even after a panic.
	if m.inspector, m.rejection = inspectorOf(&x.in, m); m.inspector != nil {
		m.reading = m.inspector.read(&x.out.conn)
		m.rejection = m.reading.rejection
		m.exclusion = m.findExclusion(m.inspector.uses)
	}
}

func (x *exchange) abortIfClientLeft() {
	if x.in.http.Context().Err() != nil {
		abort()
	}
}

// abort ends the request without a complete response. net/http then closes the connection.
func abort() { panic(http.ErrAbortHandler) }

// end settles, counts and logs the request, and stops its upload. If the response is incomplete, end
// panics with http.ErrAbortHandler. It recovers from any other panic, so it must be deferred directly.
func (x *exchange) end() {
	p := recover()
	x.out.ceiling.lift()
	_ = x.in.body.Close()
	if x.match.inspector != nil {
		x.match.inspector.close()
	}
	aborted := p != nil && (p == any(http.ErrAbortHandler) || !x.reportBug(p)) //nolint:errorlint // a panic's value, not a wrapped error
	x.call.settle()

	done := summary{
		in: &x.in, match: &x.match, decision: &x.decision, receipt: &x.bill.receipt, out: &x.out,
		delivery: x.call.delivery(), aborted: aborted,
	}
	done.record()
	x.out.stopUpload(aborted)
	if aborted {
		abort()
	}
}

// reportBug logs p, the value of a panic, and responds with internal_error. It returns false if a
// response has begun already. The caller must then abort the request.
func (x *exchange) reportBug(p any) bool {
	if x.out.writer == nil {
		x.out.begin()
	}
	in := &x.in
	in.gateway.log.Error("bug in the gateway", "request_id", in.id, "panic", in.redact(fmt.Sprint(p)), "stack", in.redact(string(debug.Stack())))
	if x.out.status != 0 {
		return false
	}
	x.out.rejectWith(contract.InternalError)
	return true
}
