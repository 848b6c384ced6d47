package gateway

import (
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/gateway/internal/override"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter/contract"
)

// A request is what every step knows about a client's request.
type request struct {
	gateway *Gateway
	rules   *rules
	http    *http.Request // as the client sent it, with its ID in the header and the context
	id      string
	begun   time.Time
	key     keysource.Key      // its Text is empty if the request has no API key
	grpc    grpcreply.Protocol // None unless the request is a gRPC call: see grpc.go

	lookupWait time.Duration // how long it has waited for lookups

	formMethods override.Methods // those that its body names: see form.go

	pathKeys []string       // what its path has in the places of key_from
	keyForm  httpvalue.Body // the fields of key_from in its form
	body     *bodyBuffer    // nil unless values are read from its body: see body.go
}

// newRequest finds the key of r and gives it an ID.
func newRequest(g *Gateway, r *http.Request) request {
	in := request{gateway: g, rules: g.rules.Load(), http: r, begun: time.Now(), grpc: grpcreply.ProtocolOfCall(r)}
	if in.rules.KeyFrom.Has(keysource.Path) {
		keepEscapes(r.URL)
		in.pathKeys = in.rules.routes.KeysIn(intendedMethod(r), r.URL.EscapedPath())
	}
	in.findKey()
	return in
}

// findKey sets the request's key and ID. The client's own ID is replaced if it is invalid or reveals a key.
func (in *request) findKey() {
	r := in.http
	in.key = in.rules.KeyFrom.Find(in.keyPlaces(), in.rules.KeyPrefixes)
	id := r.Header.Get(contract.HeaderRequestID)
	if id != "" && (!contract.ValidRequestID(id) || in.revealsKey(id)) {
		r.Header.Del(contract.HeaderRequestID)
	}
	in.id = admit.RequestID(r.Header)
	r.Header.Set(contract.HeaderRequestID, in.id)
	in.http = r.WithContext(client.WithRequestID(r.Context(), in.id))
}

// addressKey returns the key under which the client is counted by its address.
func (in *request) addressKey() string { return in.rules.addressKeyOf(in.http) }

// warn logs a failure of the request, without API keys.
func (in *request) warn(message string, err error) {
	in.gateway.warn(message, "request_id", in.id, "error", in.errorText(err))
}

// errorText returns the text of err without API keys, or "" if err is nil.
func (in *request) errorText(err error) string {
	if err == nil {
		return ""
	}
	return in.redact(err.Error())
}

// redact returns s without API keys, and without what the request sent in place of a key.
func (in *request) redact(s string) string {
	secrets := append(in.secrets(), in.rules.UpstreamSecret(), in.key.Text)
	if len(in.pathKeys) > 0 {
		secrets = append(secrets, in.http.URL.EscapedPath())
	}
	return in.rules.keys.RedactFor(in.http.Header, s, secrets...)
}
