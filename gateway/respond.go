package gateway

import (
	"cmp"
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
	in       *request
	match    *match
	decision *decision
	call     *forwarding
	decided  time.Time    // when the decision arrived; its resets are relative to that
	usage    *usageReport // nil unless the request gets the response in its route's Respond

	conn    response      // the client's writer
	writer  *reply.Writer // wraps conn; responses are written to it. It is nil until begin
	ceiling ceiling       // started when the request is forwarded

	upstreamID   string        // the upstream's own X-Request-Id, if the client gets it in place of the gateway's
	status       int           // of the response; 0: there is none yet
	errorCode    contract.Code // of the gateway's own error; "": none
	awaitsLookup bool          // that error tells the client to retry, because its key has not been looked up

	// These are 0 unless a template has chosen the status of that error.
	templateStatus int
	usualStatus    int // which it replaces
}

// begin prepares the response. Call it once the request has been decided.
func (out *responder) begin() {
	out.writer = reply.NewWriter(&out.conn, out.in.http)
	out.writer.GuardUpload(&out.in.gateway.shutdowns)
	out.conn.Header().Set(contract.HeaderRequestID, out.in.id)
	out.writer.KeepHeaders(nil)
	out.noteDecision()
}

// noteDecision must be called whenever the request has a new match and decision.
func (out *responder) noteDecision() {
	in, m, conn := out.in, out.match, &out.conn
	out.decided = time.Now()
	conn.public, conn.keyHeaders = m.rule.Public || m.preflight, in.rules.keyHeaders
	conn.keyed = in.key.Text != "" || in.hasCredentials()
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
	out.status = out.writeError(errorWriter{out}, r.Error, r.Status())
	out.status = cmp.Or(out.templateStatus, out.status)
}

// An errorWriter writes one of the gateway's errors to the client. It sets the headers about limits and
// those of templates last, so that they aren't taken for the headers of another body.
type errorWriter struct{ out *responder }

func (w errorWriter) Header() http.Header         { return w.out.writer.Header() }
func (w errorWriter) Write(b []byte) (int, error) { return w.out.writer.Write(b) }

func (w errorWriter) WriteHeader(status int) {
	out, usual := w.out, status
	switch {
	case out.in.grpc != grpcreply.None:
		usual = contract.Error{Code: out.errorCode}.Status()
	case out.templateStatus != 0:
		out.usualStatus, status = status, out.templateStatus
		out.in.rules.fitChallenge(w.Header(), status)
	}
	out.setHeaders(usual, nil)
	out.writer.WriteHeader(status)
}

// rejectWith responds with the usual error for code.
func (out *responder) rejectWith(code contract.Code) {
	out.reject(rejection{Error: contract.Error{Code: code}})
}

// answer sends a response that the gateway has made itself, and that is no error.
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
