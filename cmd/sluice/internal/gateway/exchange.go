package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/httpbody"
)

// An exchange is the handling of one request, from its arrival to the end of its response. The gateway classifies the request,
// the middleware of package httplimit limits it, and then calls serve or deny. Only the goroutine that serves the request may
// use an exchange, except for the fields that are marked as shared.
type exchange struct {
	gateway *Gateway
	rules   *rules
	request *http.Request // as the client sent it; after enter with its id, and its lease in the context
	id      string
	begun   time.Time
	out     *response           // the writer that the middleware writes to
	writer  http.ResponseWriter // the middleware's, to which responses are written; nil before enter
	claim   *requestClaim

	// What classify finds.
	caller    caller
	route     *Route
	preflight bool            // it counts against the address's limit of preflights
	static    *contract.Error // what the request is refused with if its limit allows it; nil: it is forwarded
	charged   *Route          // whose cost, meters and slot the request takes
	cost      uint32
	meters    client.Meters
	model     *modelCall // nil: the request has no usage to settle

	prompt      *promptBuffer    // nil: the body is not buffered
	earlyDenial *client.Decision // the nodes' denial before the prompt was read; nil: none

	asked  time.Time     // when the middleware began
	answer *answer       // nil: no node was asked
	lease  *client.Lease // of a run or reservation; nil once it is settled

	ctx            context.Context // of the call of the upstream; context.Cause returns why the call was ended
	forwarded      time.Time       // when the call of the upstream began
	attempts       int             // how often the upstream got the request: see boundAttempts
	ceiling        ceiling
	upstreamStatus int         // 0 until the upstream has answered
	connection     []string    // the header Connection of the upstream's response
	brokeOff       bool        // the upstream broke off its response
	uploadBroke    atomic.Bool // shared with the transport: the client's body could not be read

	status     int           // of the response to the client; 0: there is none yet
	refusal    contract.Code // the error that the gateway answered with; "": none
	deniedUnit string        // what the limit counts that denied the request, on a route with API
	ended      bool          // end was called
}

type exchangeKey struct{}

// exchangeOf returns the exchange of the request that has the context ctx.
func exchangeOf(ctx context.Context) *exchange {
	x, _ := ctx.Value(exchangeKey{}).(*exchange)
	return x
}

// newExchange returns the exchange of r, with its caller. It removes a request id that is invalid or reveals a key. It
// reads no body and asks no node. From then on use x.request and x.out in place of r and w. The caller defers end, and calls
// classify before the middleware.
func (g *Gateway) newExchange(w http.ResponseWriter, r *http.Request) *exchange {
	rules := g.rules.Load()
	id := r.Header.Get(contract.HeaderRequestID)
	if id != "" && (!contract.ValidRequestID(id) || rules.keys.inID(id) || reveals(id, rules.keys.of(r.Header))) {
		r.Header.Del(contract.HeaderRequestID)
	}
	x := &exchange{gateway: g, rules: rules, begun: time.Now(), caller: rules.callerOf(r), route: defaultRoute, charged: defaultRoute}
	x.request = r.WithContext(context.WithValue(r.Context(), exchangeKey{}, x))
	x.out = &response{
		ResponseWriter: w, cors: rules.CORS, origin: r.Header.Get("Origin"),
		last: g.ending.Load() && r.Header.Get("Upgrade") == "", http10: !r.ProtoAtLeast(1, 1),
	}
	return x
}

// classify sets x.route, x.preflight, x.static (the refusal, if any) and what the request takes: x.charged, x.cost and
// x.meters. Call it once, before the middleware. It asks no node and writes no response. For a POST on a route with Usage it
// reads the body, which may block up to the sync ceiling. A request that must be refused takes one unit, and no slot.
func (x *exchange) classify() {
	if x.preflight = x.caller.address && x.rules.preflight(x.request); x.preflight {
		x.static = x.staticRefusal(&Route{Public: true})
		return
	}
	x.route = x.rules.routes.match(x.request)
	x.static = x.staticRefusal(x.route)
	if x.static == nil && !x.unlimited() && x.route.Usage != "" && x.request.Method == http.MethodPost {
		x.static = x.readPrompt()
	}
	if x.static != nil || x.unlimited() {
		x.charge(defaultRoute)
		return
	}
	x.charge(x.route)
}

// unlimited reports whether the request passes the limiter without a call of a node.
func (x *exchange) unlimited() bool { return x.route.Unlimited || x.rules.LimitingOff }

// charge sets x.charged, x.cost and x.meters to what route takes, plus the reserved tokens of x.model if there is one. It
// replaces earlier values, and asks no node. The cost is at least 1, but 0 if route is MetersOnly and a meter is taken.
func (x *exchange) charge(route *Route) {
	x.charged, x.cost, x.meters = route, max(route.Cost, 1), client.MetersOf(route.Meters)
	if x.model != nil {
		x.meters = x.meters.And(client.Meter(route.Usage, x.model.reserved))
	}
	if route.MetersOnly && x.meters != (client.Meters{}) {
		x.cost = 0
	}
}

// enter stores w and r, the middleware's writer and request, in x, with the request's lease. It also sets x.out.limits. Call it
// once, at the start of serve or deny, when the middleware has set its headers. It panics with http.ErrAbortHandler if the client
// has gone, so defer end before.
func (x *exchange) enter(w http.ResponseWriter, r *http.Request) {
	x.writer, x.request, x.lease = w, r, httplimit.LeaseFromContext(r.Context())
	if r.Context().Err() != nil {
		x.abort()
	}
	x.out.limits = x.limitHeaders(time.Now())
}

// serve forwards a request that its limits allow, unless it must be refused for another reason. The middleware calls it with
// its writer and request. serve blocks until the response is written, and then ends the exchange. It panics with
// http.ErrAbortHandler if the client has gone or the response breaks off.
func (x *exchange) serve(w http.ResponseWriter, r *http.Request) {
	defer x.end()
	x.enter(w, r)
	if x.static != nil {
		x.refuse(*x.static, 0)
		return
	}
	x.forward()
}

// deny answers with e, the middleware's error for a request that may not pass. The middleware calls it in place of serve, with
// its headers set in w. deny ends the exchange. It panics with http.ErrAbortHandler if the client has gone.
func (x *exchange) deny(w http.ResponseWriter, r *http.Request, e contract.Error) {
	defer x.end()
	x.enter(w, r)
	seconds, _ := strconv.Atoi(w.Header().Get(contract.HeaderRetryAfter))
	wait := time.Duration(seconds) * time.Second
	if x.route.API != "" && x.answer != nil && x.answer.reason == client.RateLimited {
		e.Message, wait = x.explainLimit()
	}
	x.refuse(e, wait)
}

// refuse answers with e, and with the header Retry-After if wait is not 0. The response must not have begun. The client gets
// the answer after end has freed the run's slot, because net/http buffers such a small answer. x.writer must be set. On a
// route with API, apiWait may replace wait, also 0. refuse lifts the ceiling, and sets x.status and x.refusal. It returns
// normally, and the caller must write nothing more.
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
	} else {
		_ = http.NewResponseController(x.out).SetWriteDeadline(time.Now().Add(refusalTimeout))
		if x.out.upload != nil && x.out.upload.stopUnread() {
			x.out.upload = nil // the middleware discards it
		}
	}
	x.out.own = true
	x.status = x.writeError(x.writer, e, e.Status())
}

// abort ends the request without a complete response, because the client has gone or the response broke off. It does
// not return: it panics with http.ErrAbortHandler, at which net/http closes the connection.
func (x *exchange) abort() { panic(http.ErrAbortHandler) }

// settle has the middleware settle what the request has used, and give up its lease. It does nothing if there is no lease or it
// was called before. It may wait for a call of the limiter. The cost and the status must be known before: later ones do not
// count. settle calls countTokens itself.
func (x *exchange) settle() {
	if x.lease == nil {
		return
	}
	x.lease = nil
	if x.model != nil {
		x.countTokens()
	}
	httplimit.Settle(x.request.Context())
}

// flushBrokenOff sends the client what the upstream sent before it broke off its response. Otherwise the client might see a
// connection that closes without a response, after which some clients send the request again by themselves. It settles the lease
// first, and does nothing unless x.brokeOff is set.
func (x *exchange) flushBrokenOff() {
	if x.brokeOff {
		x.settle() // first, as a client that does not read may take long
		_ = http.NewResponseController(x.writer).Flush()
	}
}

// end must be deferred; only its first call does anything. It settles the lease, counts and logs the request, and ends the
// forwarding of the upload, also after a panic. If the response is incomplete, end panics with http.ErrAbortHandler. It
// recovers from any other panic, logs it, and answers with internal_error if no response has begun. For that it must be
// deferred directly: defer x.end().
func (x *exchange) end() {
	if x.ended {
		return
	}
	x.ended = true
	p := recover()
	x.ceiling.lift()
	if x.prompt != nil {
		x.prompt.close()
	}
	x.settle()
	aborted := p != nil && (p == any(http.ErrAbortHandler) || !x.answerBug(p)) //nolint:errorlint // a panic's value, not a wrapped error
	x.gateway.metrics.Ended(x.outcome(aborted), string(x.refusal))
	x.logAccess(aborted)
	if u := x.out.upload; u != nil && !u.complete.Load() && x.status != http.StatusSwitchingProtocols {
		conn := http.NewResponseController(x.writer)
		x.out.last = true // even if the upload ends just now: after a read deadline net/http cancels the connection's next request
		u.stop(conn)
		if !aborted {
			_ = conn.Flush() // else the middleware would wait for the rest of the upload
		}
	}
	if aborted {
		x.abort()
	}
}

// answerBug logs p, the value of a panic, and answers with internal_error. It returns false if a response has begun already.
// The caller must then abort the request.
func (x *exchange) answerBug(p any) bool {
	if x.writer == nil { // the middleware has not set its headers
		x.writer, x.id = x.out, client.RequestID(httplimit.EnsureRequestID(x.out, x.request).Context())
		limit := x.rules.limits[x.caller.named]
		contract.RateLimit{Limit: limit, Remaining: limit}.Set(x.out.Header(), time.Now())
		httpbody.Settle(x.out, x.request)
	}
	x.gateway.log.Error("bug in the gateway", "request_id", x.id, "panic", x.redact(fmt.Sprint(p)), "stack", x.redact(string(debug.Stack())))
	if x.status != 0 {
		return false
	}
	x.refuse(contract.Error{Code: contract.InternalError}, 0)
	return true
}

// logAccess logs the request at level debug. aborted says that its response is incomplete. It masks API keys itself. end calls
// it, once.
func (x *exchange) logAccess(aborted bool) {
	log := x.gateway.log
	if !log.Enabled(x.request.Context(), slog.LevelDebug) {
		return
	}
	attrs := []slog.Attr{
		slog.String("request_id", x.id),
		slog.String("method", x.redact(x.request.Method)),
		slog.String("path", x.redact(x.request.URL.Path)),
		slog.Int("status", x.status),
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

// warn logs a failure of the request, without API keys.
func (x *exchange) warn(message string, err error) {
	x.gateway.warn(message, "request_id", x.id, "error", x.errorText(err))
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
	return x.rules.keys.redactFor(x.request.Header, s, x.rules.UpstreamKey)
}
