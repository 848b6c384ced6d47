package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/client/admit/reply"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/limiter/contract"
)

// An exchange is the handling of one request, from its arrival to the end of its response. Only the
// goroutine that serves the request may use it, except for the fields that are marked as shared.
type exchange struct {
	gateway *Gateway
	rules   *rules
	request *http.Request // as the client sent it, with its id in the header and the context
	id      string
	begun   time.Time
	out     *response     // the client's writer
	writer  *reply.Writer // wraps out; responses are written to it. It is nil until beginResponse
	claim   *requestClaim
	grpc    grpcreply.Protocol // None unless the request is a gRPC call: see grpc.go

	// What classify finds.
	caller        caller
	lookedUpName  string // the application's name for the key
	route         *config.Route
	preflight     bool            // it counts against the address's limit of preflights
	static        *contract.Error // what the request is refused with if its limit allows it; nil: it is forwarded
	items         []item          // the entries of the route's also that apply
	api           foreignAPI      // nil on a plain route
	inspector     inspector       // nil on a plain route
	bufferedBytes int64           // of the body, which the inspector has read

	// What admit finds.
	asked, undecided bool          // the nodes were asked, and did not decide
	ticket           *admit.Ticket // of a run or reservation; nil once it is settled
	settled          bool
	receipt          receipt

	// What forward finds.
	ctx            context.Context // of the call of the upstream; context.Cause returns why the call was ended
	forwarded      time.Time       // when the call of the upstream began
	ceiling        ceiling
	upstreamStatus int         // 0 until the upstream has answered
	grpcFailed     bool        // the upstream has sent a gRPC status other than OK
	connection     []string    // the header Connection of the upstream's response
	endless        bool        // the response is a gRPC stream, which has no ceiling
	brokeOff       bool        // the upstream broke off its response
	uploadBroke    atomic.Bool // shared with the transport: the client's body could not be read
	precaution     bool        // the request has a lease only because the upstream fails
	connected      atomic.Bool // shared with the transport: the upstream may have seen the request; set only with a ticket or inspector

	status  int           // of the response to the client; 0: there is none yet
	refusal contract.Code // the error that the gateway answered with; "": none
}

// newExchange returns the exchange of r, with its caller and its request id. The client's own id is
// replaced if it is invalid or reveals a key. From then on use x.request and x.out in place of r and w.
func (g *Gateway) newExchange(w http.ResponseWriter, r *http.Request) *exchange {
	rules := g.rules.Load()
	x := &exchange{gateway: g, rules: rules, begun: time.Now(), caller: rules.callerOf(r), route: config.DefaultRoute, grpc: grpcreply.ProtocolOfCall(r)}
	id := r.Header.Get(contract.HeaderRequestID)
	if id != "" && (!contract.ValidRequestID(id) || rules.revealsKey(id, r, &x.caller)) {
		r.Header.Del(contract.HeaderRequestID)
	}
	x.id = admit.RequestID(r.Header)
	r.Header.Set(contract.HeaderRequestID, x.id)
	x.request = r.WithContext(client.WithRequestID(r.Context(), x.id))
	x.out = &response{
		ResponseWriter: w, cors: rules.CORS, origin: r.Header.Get("Origin"),
		last: g.ending.Load() && r.Header.Get("Upgrade") == "", http10: !r.ProtoAtLeast(1, 1), http2: r.ProtoMajor == 2,
	}
	return x
}

// serve answers the request. It panics with http.ErrAbortHandler if the client has gone or the
// response breaks off. Otherwise the caller must call x.writer.Finish.
func (x *exchange) serve() {
	defer x.end() // which settles
	denial := x.classify()
	if x.route.ShowUsage && x.static == nil && !x.preflight {
		x.showUsage()
		return
	}
	verdict := x.admit(denial)
	if !x.caller.address && isWrongKey(&verdict) || x.hasWrongKey() {
		verdict = x.limitWrongKey(verdict)
	}
	x.noteDenial(&verdict)
	x.beginResponse(&verdict)
	if x.request.Context().Err() != nil {
		x.abort()
	}
	if e, wait := x.refusalOf(&verdict); e != nil {
		x.refuse(*e, wait)
		return
	}
	if x.route.ShowUsage {
		x.allowUsagePreflight()
		return
	}
	x.forward()
}

// classify finds the request's route, and whether it must be rejected whatever is left of its
// limits. It waits for the lookup of a new key, and for an inspector to read the body. It returns the
// nodes' denial if the inspector has got one already, and otherwise nil.
func (x *exchange) classify() (denial *client.Decision) {
	if x.static != nil { // net/http could not read the request
		return nil
	}
	keepEscapes(x.request.URL)
	route, plain := x.rules.routes.Match(x.request)
	x.findHiddenKeys(route.Public && plain)
	if x.preflight = x.caller.address && !x.caller.hidesKey && x.rules.preflight(x.request); x.preflight {
		x.setRoute(x.rules.preflightRoute(x.request))
		x.static = x.staticRefusal(&config.Route{Public: true}, plain)
		return nil
	}
	x.setRoute(route)
	if x.caller.IsLookedUp() {
		x.lookUp()
	} else if x.caller.Source == account.Policy && !x.caller.address {
		x.verifyListed()
	}
	x.caller.restrictUnknownKey(x.rules, route)
	if x.static = x.staticRefusal(route, plain); x.static == nil && (len(route.Also) > 0 || x.caller.visitor) {
		x.items, x.static = x.findItems()
	}
	if x.static == nil {
		x.static, denial = x.inspect()
	}
	return denial
}

func (x *exchange) setRoute(route *config.Route) {
	x.route, x.api = route, foreignAPIOf(route, &x.caller, x.rules.Refusals)
	if x.api != nil {
		x.grpc = grpcreply.None
	}
}

// unlimited reports whether the request passes the limiter without a call of a node.
func (x *exchange) unlimited() bool { return x.route.Unlimited || x.rules.LimitingOff }

// beginResponse sets the headers that every response has, and makes x.writer.
func (x *exchange) beginResponse(verdict *admit.Verdict) {
	x.writer = reply.NewWriter(x.out, x.request)
	x.writer.GuardUpload(&x.gateway.shutdowns)
	h, now := x.out.Header(), time.Now()
	h.Set(contract.HeaderRequestID, x.id)
	x.out.public, x.out.keyHeaders = x.route.Public || x.preflight, x.rules.keyHeaders
	x.out.keyed = !x.caller.address || x.rules.hasCredentials(x.request)
	limits := x.limits(verdict, now)
	x.writer.KeepHeaders(limits.Set(h, now))
	if x.asked {
		x.out.limits = x.limitHeaders(limits, verdict.Decision, now)
	}
}

// refuse answers with e, and with the header Retry-After if wait is not 0. The response must not have begun. The client gets
// the answer after end has freed the run's slot, because net/http buffers such a small answer. On a
// route with API, x.api may replace wait, also 0. refuse lifts the ceiling, and sets x.status and x.refusal. It returns
// normally, and the caller must write nothing more.
func (x *exchange) refuse(e contract.Error, wait time.Duration) {
	if x.caller.isUnverified() {
		e, wait = x.fallbackRefusal(e, wait)
	}
	x.refusal = e.Code
	if x.api != nil && !x.caller.awaitsLookup() {
		wait = x.api.retryAfter(e.Code, wait)
	}
	if wait > 0 {
		contract.SetRetryAfter(x.out.Header(), wait)
	}
	if e.Code == contract.InvalidAPIKey {
		x.rules.KeyFrom.SetChallenge(x.out.Header())
	}
	x.ceiling.lift()
	if x.ceiling.reached() {
		httpbody.Abandon(x.out, x.request) // the connection has deadlines now
	} else {
		_ = http.NewResponseController(x.out).SetWriteDeadline(time.Now().Add(refusalTimeout))
		if x.out.upload != nil && x.out.upload.stopUnread() {
			x.out.upload = nil // x.writer discards it
		}
	}
	x.out.own = true
	x.status = x.writeError(x.writer, e, e.Status())
}

// abort ends the request without a complete response, because the client has gone or the response broke off. It does
// not return: it panics with http.ErrAbortHandler, at which net/http closes the connection.
func (x *exchange) abort() { panic(http.ErrAbortHandler) }

// flushBrokenOff sends the client what the upstream sent before it broke off its response. Otherwise the client might see a
// connection that closes without a response, after which some clients send the request again by themselves. It settles the lease
// first, and does nothing unless x.brokeOff is set.
func (x *exchange) flushBrokenOff() {
	if x.brokeOff {
		x.settle() // first, as a client that does not read may take long
		_ = http.NewResponseController(x.writer).Flush()
	}
}

// end must be deferred. It settles the lease, counts and logs the request, and ends the
// forwarding of the upload, also after a panic. If the response is incomplete, end panics with http.ErrAbortHandler. It
// recovers from any other panic, logs it, and answers with internal_error if no response has begun. For that it must be
// deferred directly: defer x.end().
func (x *exchange) end() {
	p := recover()
	x.ceiling.lift()
	if x.inspector != nil {
		x.inspector.close()
	}
	aborted := p != nil && (p == any(http.ErrAbortHandler) || !x.answerBug(p)) //nolint:errorlint // a panic's value, not a wrapped error
	x.settle()
	x.gateway.metrics.Ended(x.outcome(aborted), x.codeLabel())
	x.logAccess(aborted)
	x.writeAccessLog(aborted)
	if u := x.out.upload; u != nil && !u.complete.Load() && x.status != http.StatusSwitchingProtocols {
		conn := http.NewResponseController(x.writer)
		// After a read deadline net/http cancels the next request of an HTTP/1 connection, even if the upload ends just now.
		// Over HTTP/2, httpx notices only the end of the connection, and would wait until its timeout.
		x.out.last = x.out.last || !x.isGRPCStream()
		u.stop(conn)
		if !aborted {
			_ = conn.Flush() // else Finish would wait for the rest of the upload
		}
	}
	if aborted {
		x.abort()
	}
}

// answerBug logs p, the value of a panic, and answers with internal_error. It returns false if a response has begun already.
// The caller must then abort the request.
func (x *exchange) answerBug(p any) bool {
	if x.writer == nil {
		x.beginResponse(&admit.Verdict{})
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
	secrets := append(x.rules.secretsOf(x.request), x.rules.UpstreamSecret())
	if x.caller.isID {
		secrets = append(secrets, x.caller.key)
	}
	return x.rules.keys.RedactFor(x.request.Header, s, secrets...)
}
