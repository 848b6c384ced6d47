package gateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/httpbody"
)

// An exchange is the handling of one request, from its arrival to the end of its response. Only the goroutine that
// serves the request may use it, except for the fields that are marked as shared.
type exchange struct {
	gateway *Gateway
	rules   *rules
	request *http.Request // as the client sent it, with its id
	id      string
	begun   time.Time
	caller  caller
	route   *Route
	out     *response

	held  client.AllGrant // the leases of a run or reservation: of its key, and of its organization; empty once they are settled
	cost  realCost        // for these leases
	model *modelCall      // nil: the request has no usage to settle

	ctx            context.Context // of the call of the upstream; context.Cause returns why the call was ended
	forwarded      time.Time       // when the call of the upstream began
	ceiling        ceiling
	upstreamStatus int         // 0 until the upstream has answered
	connection     []string    // the header Connection of the upstream's response
	brokeOff       bool        // the upstream broke off its response
	uploadBroke    atomic.Bool // shared with the transport: the client's body could not be read

	refusal    contract.Code // the error that the gateway answered with; "": none
	deniedUnit string        // what the limit counts that denied the request, on a route with API
	undecided  bool          // the request may pass although no node has decided
}

// serve limits the request, and then forwards or refuses it. If the client has gone, it panics with
// http.ErrAbortHandler; end must be deferred before.
func (x *exchange) serve() {
	g := x.gateway
	x.caller = x.rules.callerOf(x.request)
	x.out.rateLimit, x.out.decided = g.known.RateLimit(x.caller.key, x.caller.limit, client.Decision{}, x.begun), x.begun
	if x.caller.address && x.rules.preflight(x.request) {
		x.servePreflight()
		return
	}
	route := x.rules.routes.match(x.request)
	x.route = route
	static := x.staticRefusal(route)
	if route.Unlimited {
		x.serveUnlimited(static)
		return
	}
	if static == nil && route.Usage != "" && x.request.Method == http.MethodPost {
		static = x.readPrompt()
	}
	asked := time.Now()
	charged := route
	if static != nil { // what is refused takes a unit, and no slot
		charged = defaultRoute
	}
	a, err := x.ask(charged)
	now := time.Now()
	g.metrics.Decided(now.Sub(asked))
	x.undecided = err == nil && a.allowed && !a.decision.Decided()
	if x.caller.address && cannotCount(a, err) {
		intended := err == nil && x.rules.Policy.RequireKnownKeys()
		if !intended && g.warnedAddress.Due(now, time.Minute) {
			g.log.Warn("the limiter's policy cannot count addresses, so this gateway counts them by itself: "+
				"give both the same policy file, with the tier of anonymous.tier",
				"tier", x.caller.named, "request_id", x.id, "reason", a.reason.String(), "error", x.errorText(err))
		}
		d := x.rules.addresses.check(x.caller.key, now)
		a, err = answer{allowed: d.Allowed, reason: d.Reason, retryAfter: d.RetryAfter, decision: d}, nil
	}
	x.held, x.cost.header = a.held, route.CostHeader
	x.out.rateLimit, x.out.decided = g.known.RateLimit(x.caller.key, x.caller.limit, a.decision, now), now
	x.out.meters = x.meterHeaders(a, now)
	x.comparePolicies(a.decision, now)

	switch {
	case x.request.Context().Err() != nil:
		x.abort()
	case err != nil:
		if !errors.Is(err, client.ErrUndecided) { // an outage is reported by the client
			x.warn("limiter refused the call", err)
		}
		x.refuse(httplimit.Failure(err))
	case !a.allowed:
		e, wait := httplimit.Denial(a.reason, a.retryAfter)
		e = contract.NameMeter(e, a.decision.DeniedBy)
		if route.API != "" && a.reason == client.RateLimited {
			e.Message, wait = x.explainLimit(a)
		}
		x.refuse(e, wait)
	case static != nil:
		x.refuse(*static, 0)
	default:
		x.forward()
	}
}

// serveUnlimited forwards the request without asking a node, or refuses it with refusal if that is not nil.
func (x *exchange) serveUnlimited(refusal *contract.Error) {
	if refusal != nil {
		x.refuse(*refusal, 0)
		return
	}
	x.forward()
}

// servePreflight forwards a preflight to the upstream, which knows what it allows. Each request of a page may need a
// preflight, so preflights do not count against the limit of the address. They have a limit of their own, which is
// that of the most generous tier.
func (x *exchange) servePreflight() {
	now, counter := time.Now(), x.rules.preflights
	d := counter.check(x.caller.key, now)
	x.out.rateLimit = x.gateway.known.RateLimit("preflights of "+x.caller.key, counter.tier.Limit(), d, now)
	x.out.decided = now
	static := x.staticRefusal(&Route{Public: true})
	switch {
	case !d.Allowed:
		x.refuse(httplimit.Denial(d.Reason, d.RetryAfter))
	case static != nil:
		x.refuse(*static, 0)
	default:
		x.forward()
	}
}

// refuse answers with e, and with the header Retry-After if wait is not 0. It does not wait for the request's body.
// The response must not have begun. The client gets the answer after end has freed the run's slot, because net/http
// buffers such a small answer.
func (x *exchange) refuse(e contract.Error, wait time.Duration) {
	x.refusal = e.Code
	if x.route.API != "" {
		wait = apiWait(x.out.Header(), e.Code, wait)
	}
	if wait > 0 {
		contract.SetRetryAfter(x.out.Header(), wait)
	}
	x.ceiling.lift()
	if x.ceiling.reached() {
		httpbody.Abandon(x.out, x.request) // the connection has deadlines now
	} else if x.out.upload == nil || x.out.upload.stopUnread() {
		x.out.upload = nil
		httpbody.Settle(x.out, x.request)
	}
	x.out.own = true
	x.writeError(x.out, e, e.Status())
}

// abort ends the request without a complete response, because the client has gone or the response broke off. It does
// not return: it panics with http.ErrAbortHandler, at which net/http closes the connection.
func (x *exchange) abort() { panic(http.ErrAbortHandler) }

// runStays is logged if a call that ends the gateway's part in a run has failed.
const runStays = "the limiter has not confirmed that a request with a run is over: the run may count until its lease expires"

// settle gives up the lease. If the upstream has said the real cost, that is settled. If it answered 202 without a cost,
// the lease stays for the worker; otherwise it is released, and what it took stays counted. settle does nothing if there is no lease or it was called before. It may wait for a call of the limiter.
func (x *exchange) settle() {
	held := x.held
	if leaseOf(held) == nil {
		return
	}
	x.held = client.AllGrant{}
	var err error
	if used, ok := x.usedMeters(); ok {
		err = held.SettleMeters(x.request.Context(), x.cost.units, used)
	} else if x.cost.units != nil {
		err = held.Settle(x.request.Context(), *x.cost.units)
	} else {
		also := client.AllGrant{Each: held.Each[1:]}
		err = errors.Join(httplimit.Finish(x.request.Context(), leaseOf(held), x.upstreamStatus), also.Release(x.request.Context()))
	}
	var e *client.Error
	switch {
	case err == nil:
	case errors.Is(err, client.ErrNotSettled):
		x.warn("the real cost does not count", err)
	case errors.As(err, &e) && e.Code == contract.Gone:
		// The worker has released the lease before its 202 arrived.
		x.gateway.log.Debug("lease was over already", "request_id", x.id)
	default:
		x.warn(runStays, err)
	}
}

// flushBrokenOff sends the client what the upstream sent before it broke off its response. Otherwise the client might see a
// connection that closes without a response, after which some clients send the request again by themselves.
func (x *exchange) flushBrokenOff() {
	if x.brokeOff {
		x.settle() // first, as a client that does not read may take long
		_ = http.NewResponseController(x.out).Flush()
	}
}

// end must be deferred. It settles the lease, counts and logs the request, and ends the reading of the upload, also
// after a panic. After a panic that is a bug, it answers with internal_error if the response has not begun. If the
// response is incomplete, end panics with http.ErrAbortHandler.
func (x *exchange) end() {
	p := recover()
	x.ceiling.lift()
	x.settle()
	if p != nil && p != any(http.ErrAbortHandler) { //nolint:errorlint // a panic's value, not a wrapped error
		x.gateway.log.Error("bug in the gateway", "request_id", x.id,
			"panic", x.redact(fmt.Sprint(p)), "stack", x.redact(string(debug.Stack())))
		if x.out.status == 0 {
			p = nil
			x.refuse(contract.Error{Code: contract.InternalError}, 0)
		}
	}
	x.gateway.metrics.Ended(x.outcome(p != nil), string(x.refusal))
	x.logAccess(p != nil)
	if u := x.out.upload; u != nil && !u.complete.Load() {
		u.stop(http.NewResponseController(x.out))
	}
	if p != nil {
		x.abort()
	}
}

// logAccess logs the request at level debug. aborted says that its response is incomplete.
func (x *exchange) logAccess(aborted bool) {
	log := x.gateway.log
	if !log.Enabled(x.request.Context(), slog.LevelDebug) {
		return
	}
	attrs := []slog.Attr{
		slog.String("request_id", x.id),
		slog.String("method", x.redact(x.request.Method)),
		slog.String("path", x.redact(x.request.URL.Path)),
		slog.Int("status", x.out.status),
		slog.Int("upstream_status", x.upstreamStatus),
		slog.Duration("took", time.Since(x.begun)),
	}
	if x.refusal != "" {
		attrs = append(attrs, slog.String("refusal", string(x.refusal)))
	}
	if x.caller.address {
		attrs = append(attrs, slog.String("client", x.caller.key))
	}
	if aborted {
		attrs = append(attrs, slog.Bool("aborted", true))
	}
	log.LogAttrs(x.request.Context(), slog.LevelDebug, "request", attrs...)
}

func (x *exchange) warn(message string, err error) {
	x.gateway.warnings.warn(message, "request_id", x.id, "error", x.errorText(err))
}

// errorText returns the text of err without API keys, or "" if err is nil.
func (x *exchange) errorText(err error) string {
	if err == nil {
		return ""
	}
	return x.redact(err.Error())
}

// redact returns s without API keys, and without what the request sent in place of a key.
func (x *exchange) redact(s string) string {
	if key := x.rules.UpstreamKey; key != "" {
		s = hide(s, key)
	}
	return x.rules.keys.redactFor(x.request.Header, s)
}
