package httpauth

import (
	"cmp"
	"context"
	"log/slog"
	mathrand "math/rand/v2"
	"net/http"
	"runtime/debug"
	"slices"
	"unicode/utf8"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/decide"
)

// exchange is a ResponseWriter that keeps what was found in the request's headers, as to look for a key in all of their spellings takes a while.
type exchange struct {
	http.ResponseWriter
	key string // the API key; "" if there is no valid one
}

// Unwrap returns the server's own ResponseWriter, for http.ResponseController.
func (e *exchange) Unwrap() http.ResponseWriter { return e.ResponseWriter }

// wrap returns a handler around next, which gets an exchange. It gives the request an id, forbids caching, and turns a panic into an error.
func (s *Server) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(to http.ResponseWriter, r *http.Request) {
		w := &exchange{to, apiKeyOf(r.Header)}
		identify(w, r, w.key)
		w.Header()["Cache-Control"] = noStore
		defer func() {
			if p := recover(); p != nil {
				s.Log.Error("panic", "path", r.URL.Path, "request_id", w.Header().Get(contract.HeaderRequestID), "panic", p, "stack", string(debug.Stack()))
				s.Decider.ReportBug()
				contract.WriteError(w, contract.Error{Code: contract.InternalError})
			}
		}()
		next.ServeHTTP(w, r)
	})
}

// noStore is the value of Cache-Control. It must not be changed.
var noStore = []string{"no-store"}

// identify sets the header X-Request-Id of the answer, so call it before that is written. The id is the one that the answer has
// already, else the request's. A random one replaces it if it is missing, not valid, or contains one of keys, the request's API
// keys: a key must not get into a log. It may be called again with further keys.
func identify(w http.ResponseWriter, r *http.Request, keys ...string) {
	id := valueOf(w.Header(), contract.HeaderRequestID) // set by an earlier call of identify
	if id == "" {
		id = valueOf(r.Header, contract.HeaderRequestID)
	}
	if usableID(id, keys...) == "" {
		id = newRequestID()
	}
	w.Header()[contract.HeaderRequestID] = []string{id}
}

// newRequestID returns 26 random letters and digits. A request ID is no secret, so it doesn't need
// crypto/rand, which is slower.
func newRequestID() string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	var id [26]byte
	var bits uint64
	for i := range id {
		if i%12 == 0 {
			bits = mathrand.Uint64()
		}
		id[i], bits = alphabet[bits%32], bits/32
	}
	return string(id[:])
}

// usableID returns a request id, or "" if it is invalid or reveals one of the keys.
func usableID(id string, keys ...string) string {
	if !contract.ValidRequestID(id) || slices.ContainsFunc(keys, func(key string) bool { return contract.TellsKey(id, key) }) {
		return ""
	}
	return id
}

// valueOf returns the first value of a header, "" if there is none. In contrast to h.Get it takes only a canonical name, and spends no time on
// making it one.
func valueOf(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// withTrace returns the context of r, with the headers Traceparent and Tracestate as incoming gRPC metadata, where package decide
// looks for them. Without Traceparent it returns the context as it is.
func withTrace(r *http.Request) context.Context {
	parent := valueOf(r.Header, "Traceparent")
	if parent == "" {
		return r.Context()
	}
	md := metadata.Pairs("traceparent", parent)
	if state := valueOf(r.Header, "Tracestate"); state != "" {
		md.Set("tracestate", state)
	}
	return metadata.NewIncomingContext(r.Context(), md)
}

// checkUTF8 returns an error if a text of a request is no UTF-8, as gRPC would.
func checkUTF8(text string) error {
	if utf8.ValidString(text) {
		return nil
	}
	return rpcerror.BadRequest(contract.InvalidRequest, "/", "", "has text that is not valid UTF-8")
}

// contractError returns the contract's error for an error of the limiter. It sets Retry-After if a retry may help, and logs
// internal errors. Their cause is not in the result. err must not be nil. It only sets headers in w: the caller writes the
// answer.
func (s *Server) contractError(w http.ResponseWriter, err error) contract.Error {
	if decide.IsRejection(err) {
		w.Header()[OverloadedHeader] = []string{"1"}
		contract.SetRetryAfter(w.Header(), contract.UnavailableRetryAfter(mathrand.Float64()))
		return contract.Error{Code: contract.ServiceUnavailable}
	}
	st := status.Convert(err)
	e := contract.Error{Code: cmp.Or(rpcerror.Reason(err), contract.InternalError)}
	switch e.Code {
	case contract.ServiceUnavailable:
		contract.SetRetryAfter(w.Header(), contract.UnavailableRetryAfter(mathrand.Float64()))
	case contract.InternalError:
		s.Log.LogAttrs(context.Background(), slog.LevelError, "call failed",
			slog.String("request_id", w.Header().Get(contract.HeaderRequestID)), slog.String("error", st.Message()))
	default:
		e.Message = st.Message()
	}
	return e
}
