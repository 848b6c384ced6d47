package gateway

import (
	"net/http"
	"net/http/httputil"
	"slices"

	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter/contract"
)

// keyOf returns the API key of req.
func (r *rules) keyOf(req *http.Request) keysource.Key {
	return r.KeyFrom.Find(r.keyPlacesOf(req), r.KeyPrefixes)
}

// keyPlacesOf returns the parts of req in which its key may be.
func (r *rules) keyPlacesOf(req *http.Request) keysource.Request {
	from := keysource.Request{Header: req.Header}
	if len(r.KeyFrom) > 0 {
		from.Trusted = r.trusts(req)
		if !isPreflight(req) || !r.listsOrigin(req) { // such a preflight passes whatever its key is
			from.RawQuery = req.URL.RawQuery
		}
	}
	return from
}

// findHiddenKey is for a request in which keyOf has found no key. If one of its values is a customer's
// key, that becomes the request's key: see customersKey.
//
// It also keeps a request from passing as one without a key if the upstream might read a key from it.
// Otherwise any second value would get a revoked key past a public route. If there is one such key and
// the route is public, it becomes the request's key. If there is any other, findHiddenKey returns true,
// and the request must be rejected.
func (in *request) findHiddenKey(public bool) (hidesKey bool) {
	r := in.rules
	if in.key.Text != "" || !r.hasCredentials(in.http) {
		return false
	}
	keys := r.KeyFrom.Candidates(r.keyPlacesOf(in.http), r.KeyPrefixes)
	if in.key.Text = in.customersKey(keys); in.key.Text != "" {
		return false
	}
	if len(keys) == 1 && public {
		in.key = keys[0]
		return false
	}
	return len(keys) > 0
}

// secretsOf returns what req has in the places of key_from.
func (r *rules) secretsOf(req *http.Request) []string {
	return r.KeyFrom.Secrets(keysource.Request{Header: req.Header, RawQuery: req.URL.RawQuery})
}

// revealsKey reports whether the ID that the client has chosen for req contains a key. IDs are logged.
func (r *rules) revealsKey(id string, req *http.Request, key keysource.Key) bool {
	tells := func(secret string) bool { return contract.TellsKey(id, secret) }
	reveals := func(k keysource.Key) bool { return !k.IsID && apikey.Reveals(id, k.Text) || tells(k.Text) }
	if r.keys.InID(id) || slices.ContainsFunc(r.secretsOf(req), tells) {
		return true
	}
	if key.Text != "" {
		return reveals(key)
	}
	return tells(r.addressKeyOf(req)) || slices.ContainsFunc(r.KeyFrom.Candidates(r.keyPlacesOf(req), r.KeyPrefixes), reveals)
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
