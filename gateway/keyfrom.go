package gateway

import (
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"

	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter/contract"
)

// sentPlaces returns the parts of the request that key_from can name.
func (in *request) sentPlaces() keysource.Request {
	return keysource.Request{Header: in.http.Header, RawQuery: in.http.URL.RawQuery, Path: in.pathKeys, Form: in.keyForm}
}

// keyPlaces returns the parts of the request that its key is taken from.
func (in *request) keyPlaces() keysource.Request {
	r, req, from := in.rules, in.http, in.sentPlaces()
	if len(r.KeyFrom) == 0 {
		return from
	}
	if isPreflight(req) && r.listsOrigin(req) { // such a preflight passes whatever its key is
		from = keysource.Request{Header: req.Header}
	}
	from.Trusted = r.trusts(req)
	return from
}

// intendedMethod returns the method of req, or the one that it asks about if it is a preflight.
func intendedMethod(req *http.Request) string {
	if isPreflight(req) {
		return req.Header.Get("Access-Control-Request-Method")
	}
	return req.Method
}

// findHiddenKey is for a request in which findKey has found no key. If one of its values is a customer's
// key, that becomes the request's key: see customersKey.
//
// It also keeps a request from passing as one without a key if the upstream might read a key from it.
// Otherwise any second value would get a revoked key past a public route. If there is one such key and
// the route is public, it becomes the request's key. If there is any other, findHiddenKey returns true,
// and the request must be rejected.
func (in *request) findHiddenKey(public bool) (hidesKey bool) {
	r := in.rules
	if in.key.Text != "" || !in.hasCredentials() {
		return false
	}
	keys := r.KeyFrom.Candidates(in.keyPlaces(), r.KeyPrefixes)
	if in.key.Text = in.customersKey(keys); in.key.Text != "" {
		return false
	}
	if len(keys) == 1 && public {
		in.key = keys[0]
		return false
	}
	return len(keys) > 0
}

// secrets returns what the request has in the places of key_from.
func (in *request) secrets() []string { return in.rules.KeyFrom.Secrets(in.sentPlaces()) }

// hasCredentials reports whether the request has anything that may be meant as a key.
func (in *request) hasCredentials() bool {
	return len(contract.Credentials(in.http.Header)) > 0 || len(in.secrets()) > 0 || in.hasTrustedHeader()
}

// lacksKey reports whether every place in key_from is empty.
func (in *request) lacksKey() bool {
	return len(in.rules.KeyFrom.OrDefault().Secrets(in.sentPlaces())) == 0 && !(in.hasTrustedHeader() && in.rules.trusts(in.http))
}

// hasTrustedHeader reports whether the request has a trusted header of key_from, whoever has sent it.
func (in *request) hasTrustedHeader() bool {
	return slices.ContainsFunc(in.rules.KeyFrom, func(s keysource.Source) bool {
		return s.Kind == keysource.TrustedHeader && in.http.Header.Get(s.Name) != ""
	})
}

// revealsKey reports whether an ID for the request contains a key. IDs are logged.
func (in *request) revealsKey(id string) bool {
	r := in.rules
	tells := func(secret string) bool { return contract.TellsKey(id, secret) }
	reveals := func(k keysource.Key) bool { return !k.IsID && apikey.Reveals(id, k.Text) || tells(k.Text) }
	switch {
	case r.keys.InID(id) || slices.ContainsFunc(in.secrets(), tells):
		return true
	case in.key.Text != "":
		return reveals(in.key)
	case r.KeyFrom.Has(keysource.Path) && slices.ContainsFunc(strings.Split(in.http.URL.Path, "/"), tells): // a mistyped path has its key too
		return true
	}
	return tells(in.addressKey()) || slices.ContainsFunc(r.KeyFrom.Candidates(in.keyPlaces(), r.KeyPrefixes), reveals)
}

// restoreKeyHeaders gives the upstream the key that was counted, even if the header Connection names its
// header. It also removes trusted headers that a client has forged.
func (r *rules) restoreKeyHeaders(pr *httputil.ProxyRequest) {
	in, out := pr.In.Header, pr.Out.Header
	for _, name := range []string{"Authorization", "X-Api-Key"} {
		if v := in[name]; v != nil {
			out[name] = v
		}
	}
	if len(r.KeyFrom) == 0 {
		return
	}
	for _, s := range r.KeyFrom {
		if s.Kind == keysource.Header || s.Kind == keysource.TrustedHeader {
			httptext.CopyHeader(out, in, s.Name)
		}
	}
	r.KeyFrom.RemoveForged(out, r.trusts(pr.In))
	r.KeyFrom.RemoveForged(pr.Out.Trailer, false)
}

// removeKeySources removes the headers and parameters of key_from from a request for an upstream that
// has a key of its own. Trusted headers stay, because they have no secret.
func (r *rules) removeKeySources(out *http.Request) {
	for _, s := range r.KeyFrom {
		if s.Kind == keysource.Header {
			httptext.DeleteHeader(out.Header, s.Name)
		}
		if s.Kind == keysource.Query {
			removeParameters(out.URL, func(pair string) bool {
				return len(slices.Collect((&httpvalue.Request{Query: pair}).Values(httpvalue.InQuery, s.Name))) > 0
			})
		}
	}
}
