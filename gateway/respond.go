package gateway

import (
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/client/admit/reply"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/limiter/contract"
)

// A responder sends a request's response: the headers that all responses have, and the gateway's own bodies.
type responder struct {
	in      *request
	match   *match
	conn    response      // the client's writer
	writer  *reply.Writer // wraps conn; responses are written to it. It is nil until begin
	ceiling ceiling       // started when the request is forwarded

	upstreamID   string        // the upstream's own X-Request-Id, if the client gets it in place of the gateway's
	status       int           // of the response; 0: there is none yet
	errorCode    contract.Code // of the gateway's own error; "": none
	awaitsLookup bool          // that error tells the client to retry, because its key has not been looked up
}

// begin prepares the response, and calls showLimits.
func (out *responder) begin(verdict *admit.Verdict, asked bool) {
	out.writer = reply.NewWriter(&out.conn, out.in.http)
	out.writer.GuardUpload(&out.in.gateway.shutdowns)
	out.showLimits(verdict, asked)
}

// showLimits sets the headers that every response has. asked says that verdict is about the request's own
// limits, so that its meters are shown too.
func (out *responder) showLimits(verdict *admit.Verdict, asked bool) {
	in, m, conn := out.in, out.match, &out.conn
	h, now := conn.Header(), time.Now()
	h.Set(contract.HeaderRequestID, in.id)
	conn.public, conn.keyHeaders = m.rule.Public || m.preflight, in.rules.keyHeaders
	conn.keyed = in.key.Text != "" || in.rules.hasCredentials(in.http)
	limits := numbersToShow(in.rules, &m.caller, verdict)
	out.writer.KeepHeaders(limits.Set(h, now))
	if asked {
		conn.limits = limitHeaders(m.api, limits, verdict.Decision, now)
	}
}

// useUpstreamID gives the client the upstream's request ID, if that has sent one of its own. Customers
// quote it to support, who look for it in the API's log.
func (out *responder) useUpstreamID(id string) {
	if id != "" && id != out.in.id {
		out.upstreamID = id
		out.conn.Header().Set(contract.HeaderRequestID, id)
		out.writer.KeepHeaders(nil)
	}
}

// finish must be called after a complete response, once the request is settled.
func (out *responder) finish() { out.writer.Finish() }

// reject responds with an error. The response must not have begun, and the caller must write nothing
// more. The client gets it after the run's slot is freed, because net/http buffers such a small response.
func (out *responder) reject(r rejection) {
	c, api, conn := &out.match.caller, out.match.api, &out.conn
	if out.awaitsLookup = c.awaitsLookup(); c.IsUnverified() && dependsOnTier(r.Code) {
		r, out.awaitsLookup = *reject(admit.Denial(client.LookupPending, 0)), true
	}
	out.errorCode = r.Code
	if api != nil && !out.awaitsLookup {
		r.wait = api.retryAfter(r.Code, r.wait)
	}
	if r.wait > 0 {
		contract.SetRetryAfter(conn.Header(), r.wait)
	}
	if r.Code == contract.InvalidAPIKey {
		out.in.rules.KeyFrom.SetChallenge(conn.Header())
	}
	out.ceiling.lift()
	if out.ceiling.reached() {
		httpbody.Abandon(conn, out.in.http) // the connection has deadlines now
	} else {
		_ = http.NewResponseController(conn).SetWriteDeadline(time.Now().Add(refusalTimeout))
		if conn.upload != nil && conn.upload.stopUnread() {
			conn.upload = nil // out.writer discards it
		}
	}
	conn.own = true
	out.status = out.writeError(out.writer, r.Error, r.Status())
}

// rejectWith responds with the usual error for code.
func (out *responder) rejectWith(code contract.Code) {
	out.reject(rejection{Error: contract.Error{Code: code}})
}

// answer sends a successful response that the gateway has made itself.
func (out *responder) answer(status int, body []byte) {
	_ = http.NewResponseController(&out.conn).SetWriteDeadline(time.Now().Add(refusalTimeout))
	out.conn.own, out.status = true, status
	out.writer.WriteHeader(status)
	_, _ = out.writer.Write(body)
}

// stopUpload ends the forwarding of an upload that the upstream has not read to its end.
func (out *responder) stopUpload(aborted bool) {
	u := out.conn.upload
	if u == nil || u.complete.Load() || out.status == http.StatusSwitchingProtocols {
		return
	}
	conn := http.NewResponseController(out.writer)
	// After a read deadline net/http cancels the next request of an HTTP/1 connection, even if the upload ends just now.
	// Over HTTP/2, httpx notices only the end of the connection, and would wait until its timeout.
	out.conn.last = out.conn.last || !out.in.isGRPCStream()
	u.stop(conn)
	if !aborted {
		_ = conn.Flush() // else finish would wait for the rest of the upload
	}
}

// writeError writes e to w, and returns the status that it has written. On a plain route that is the
// status of e, even if a gRPC call gets 200, and status is ignored. The caller sets Retry-After.
func (out *responder) writeError(w http.ResponseWriter, e contract.Error, status int) int {
	switch in := out.in; {
	case out.match.api != nil:
		return out.match.api.writeError(w, e, status, out.awaitsLookup)
	case in.grpc != grpcreply.None:
		in.grpc.WriteError(w, in.rules.grpcError(e))
	default:
		in.rules.writeError(w, e)
	}
	return e.Status()
}

// writeError writes the status and the body for e to w, with the message or body of the configuration if there is one for e.Code.
// The caller sets Retry-After and the rate-limit headers before.
func (r *rules) writeError(w http.ResponseWriter, e contract.Error) {
	own := r.Refusals[e.Code]
	if own.Body != "" {
		contract.WriteErrorBody(w, e, own.MediaType(), []byte(own.Body))
		return
	}
	if own.Message != "" {
		e.Message = own.Message
	}
	if body, ok := usualDenials[e.Body()]; ok {
		contract.WriteErrorBody(w, e, "application/json", body)
		return
	}
	contract.WriteError(w, e)
}

// usualDenials has the bodies that answer a flood, so that they are encoded only once.
var usualDenials = func() map[contract.Body][]byte {
	all := map[contract.Body][]byte{}
	for _, subject := range []contract.Subject{contract.NoSubject, contract.KeySubject, contract.OrganizationSubject} {
		body := contract.Explain(contract.Cause{Reason: client.RateLimited.String(), Subject: subject}).Body()
		all[body] = body.Encode()
	}
	return all
}()
