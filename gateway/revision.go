package gateway

import (
	"errors"
	"net/http"
	"net/http/httputil"
	"sync"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/internal/override"
	"github.com/overten/sluice/gateway/route"
)

// Many clients put a form's field _method after its files. The gateway then finds the field while it
// forwards a request that it has allowed under the rules for a POST. It pauses the upload, gives back
// what the request has taken, and decides again under the rules of both methods. If that rejects the
// request, the upstream never gets the end of the field.
//
// The second decision runs in the transport's goroutine, which reads the upload. That is safe only
// while the request's own goroutine waits for the upstream's response:
//
//	before and after that wait  the field ends the upload with errLateMethod
//	during the wait             revise replaces the bill, and keeps the new match and decision aside
//	when the wait has ended     the request's goroutine takes them over, in apply

var (
	errLateMethod = errors.New("the form names another method too late")
	errRejected   = errors.New("the method in the form got the request rejected")
)

// A revision is the decision about a request whose form names a method after its start.
type revision struct {
	exchange *exchange

	mu        sync.Mutex // guards what follows, and the exchange's bill while waiting is true
	waiting   bool
	revised   bool // the next three are set
	match     match
	decision  decision
	rejection *rejection
}

// setWaiting must be called before and after the wait for the upstream's response. r may be nil.
func (r *revision) setWaiting(waiting bool) {
	if r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.waiting = waiting
	}
}

// revise decides again, now that the form has named these methods. It returns an error if the upload must end.
func (r *revision) revise(methods override.Methods) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.exchange
	in := x.in
	if !in.rules.routes.Diverts(in.http, methods) {
		return nil
	}
	if !r.waiting {
		return errLateMethod
	}
	in.formMethods = methods
	m := listLimits(&in, identify(&in))
	if m.rule.Usage != "" || m.rule.ReadsBody() && !m.unlimited(in.rules) { // these need the whole body
		return errLateMethod
	}
	m.provisional = true
	x.bill.settle(&x.match, delivery{})
	x.bill = bill{in: &x.in}
	r.match, r.decision = ask(&in, m, &x.bill)
	r.revised, r.rejection = true, rejectionOf(&in, &r.match, &r.decision)
	if r.rejection == nil {
		return nil
	}
	if m.rejection == nil && !r.decision.verdict.Allowed {
		r.countUpload(&in)
	}
	return errRejected
}

// countUpload takes one unit for a denied request, because its upload has reached the upstream.
// Otherwise a client could send the upstream any number of uploads.
func (r *revision) countUpload(in *request) {
	limits := route.OneUnit(&r.match.caller.Caller)
	req := callFor(&limits, in.rules)
	req.Lockout = admit.Lockout{} // the denial has counted once already
	verdict, ticket := admit.Admit(in.http.Context(), in.gateway.limiter, req)
	r.exchange.bill.open(&verdict, ticket)
}

// intercept makes the proxy apply the revision before it handles the upstream's response or failure.
func (r *revision) intercept(proxy *httputil.ReverseProxy) {
	receive, fail := proxy.ModifyResponse, proxy.ErrorHandler
	proxy.ModifyResponse = func(res *http.Response) error {
		if r.apply(); r.rejection != nil {
			return errRejected
		}
		return receive(res)
	}
	proxy.ErrorHandler = func(w http.ResponseWriter, req *http.Request, err error) {
		if r.apply(); r.rejection != nil {
			r.exchange.out.reject(*r.rejection)
		} else {
			fail(w, req, err)
		}
	}
}

// apply makes the revised match and decision those of the exchange.
func (r *revision) apply() {
	if x := r.exchange; r.revised {
		x.match, x.decision, r.revised = r.match, r.decision, false
		x.out.noteDecision()
	}
}
