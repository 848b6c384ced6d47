package httplimit

import (
	"context"
	"net/http"
	"time"

	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/client/admit/reply"
	"github.com/overten/sluice/limiter/contract"
)

// statusClientClosedRequest is what access logs show for a client that left before the decision. It
// is the status that nginx logs in that case.
const statusClientClosedRequest = 499

// hasLeft reports whether the client has closed its connection or canceled the request. A context that
// was canceled with a cause of its own, as by a signal, says nothing about the client.
func hasLeft(r *http.Request) bool {
	return context.Cause(r.Context()) == context.Canceled //nolint:errorlint // errors.Is would also match a custom cause that wraps it
}

// refuseKey rejects a request without a valid key, and does not ask the limiter. The client gets
// the contract.Error in err, or else invalid_api_key.
func (m *middleware) refuseKey(w *reply.Writer, r *http.Request, err error) {
	e, ok := contractError(err)
	if !ok {
		e = contract.Error{Code: contract.InvalidAPIKey}
		m.warn(r, "Config.Key returned an error, so the request was rejected with invalid_api_key", nil, "error_type", typesOf(err))
	} else if _, known := contract.Lookup(e.Code); !known {
		m.warn(r, "Config.Key returned an unknown error code, so the request was rejected with internal_error", nil, "code", e.Code)
	}
	m.refuse(w, r, e, 0)
}

// refuse writes the response for e, with Config.Refuse if there is one. wait is the time for
// Retry-After. If it is 0, only rate_limit_exceeded and service_unavailable get that header.
func (m *middleware) refuse(w *reply.Writer, r *http.Request, e contract.Error, wait time.Duration) {
	if e.Code == contract.ServiceUnavailable && hasLeft(r) {
		w.WriteHeader(statusClientClosedRequest)
		return
	}
	w.GuardUpload(&m.shutdowns)
	body, h := e.Body(), w.Header()
	e = contract.Error{Code: body.Error, Message: body.Message}
	if wait <= 0 && (e.Code == contract.RateLimitExceeded || e.Code == contract.ServiceUnavailable) {
		_, wait = Unavailable()
	}
	if wait > 0 {
		contract.SetRetryAfter(h, wait)
	}
	w.KeepHeaders(nil)
	if e.Code == contract.InvalidAPIKey {
		m.keys.sources.SetChallenge(h)
	}
	if m.Refuse != nil {
		h.Set("Cache-Control", "no-store")
		w.SetImplicitStatus(e.Status())
		m.Refuse(w.ForHandler(), r, e)
	}
	switch protocol := grpcreply.ProtocolOfCall(r); {
	case w.Status() != 0:
	case protocol != grpcreply.None:
		protocol.WriteError(w, e)
	default:
		contract.WriteError(w, e)
	}
	w.Finish()
}
