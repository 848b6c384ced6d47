package gateway

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/internal/override"
	"github.com/overten/sluice/internal/web/httptext"
)

// swapKey removes the client's credentials and its choice of account from out, the request for the
// upstream, and adds the upstream's key. If the client has a key, out loses its trailer.
// r.UpstreamKey must not be empty.
func (r *rules) swapKey(out *http.Request, c *caller, api modelapi.API) {
	key, h := c.Key, out.Header
	names := upstreamKeyHeaders(r.UpstreamKeyHeader, h, key)
	r.removeAccountChoices(h, api)
	r.removeAccountChoices(out.Trailer, api)
	r.removeKeySources(out)
	if c.Anonymous {
		return
	}
	out.Trailer = nil
	if !c.IsID {
		removeSecret(h, key)
		removeParameters(out.URL, func(p string) bool { return apikey.Reveals(p, key) })
	}
	if !c.getsUpstreamKey(out) {
		return
	}
	for _, name := range names {
		if strings.EqualFold(name, "Authorization") {
			h.Set(name, "Bearer "+r.UpstreamKey)
		} else {
			h.Set(name, r.UpstreamKey)
		}
	}
}

// getsUpstreamKey reports whether the caller's request may have the upstream's key. Only a customer's
// does, and never TRACE, which servers answer with the request itself.
func (c *caller) getsUpstreamKey(req *http.Request) bool {
	return !c.Anonymous && c.IsCustomer() && req.Method != http.MethodTrace
}

// pathKeyBounds returns where the escaped path has the client's key. end is 0 if it has none. ok is false
// if the upstream might take that segment for something else, such as a search term, and so reveal its own key.
func pathKeyBounds(in *request) (start, end int, ok bool) {
	if len(in.pathKeys) == 0 {
		return 0, 0, true
	}
	r, req, key := in.rules, in.http, in.key.Text
	if key == "" && isPreflight(req) {
		key = r.KeyFrom.Find(keysource.Request{Path: in.pathKeys}, r.KeyPrefixes).Text
	}
	if !slices.Contains(in.pathKeys, key) {
		return 0, 0, true
	}
	path := req.URL.EscapedPath()
	start, end, ok = r.routes.KeyBounds(intendedMethod(req), path, override.InHead(req).Union(in.formMethods))
	if segment, _ := url.PathUnescape(path[start:end]); !ok || segment != key {
		return 0, 0, false
	}
	return start, end, true
}

// canSwapPathKey reports whether swapPathKey can do its work, or has none to do.
func canSwapPathKey(in *request) bool {
	if in.rules.UpstreamKey == "" {
		return true
	}
	_, _, ok := pathKeyBounds(in)
	return ok
}

// swapPathKey replaces the client's key in the path of out, a copy of the request's URL. A caller that
// doesn't get the upstream's key gets a hyphen, because the path needs its segment.
func swapPathKey(in *request, out *url.URL, c *caller) {
	start, end, _ := pathKeyBounds(in)
	if end == 0 {
		return
	}
	path, key := out.EscapedPath(), "-"
	if c.getsUpstreamKey(in.http) {
		key = url.QueryEscape(in.rules.UpstreamKey) // which has no spaces
	}
	out.RawPath = path[:start] + key + path[end:]
	out.Path, _ = url.PathUnescape(out.RawPath)
}

// swapFormKey replaces the client's key in a buffered form, and empties the other fields of key_from.
func swapFormKey(in *request, c *caller) {
	if in.rules.UpstreamKey == "" || in.keyForm.String() == "" {
		return
	}
	form, ok := in.body.load()
	if !ok { // forwarding it fails
		return
	}
	var key string
	if c.getsUpstreamKey(in.http) {
		key = url.QueryEscape(in.rules.UpstreamKey)
	}
	form = form.ReplaceSecret(in.rules.KeyFrom.Names(keysource.Form), c.Key, key)
	if in.body.store(form); in.http.ContentLength > 0 {
		in.http.ContentLength = int64(len(form.String()))
	}
}

// removeParameters removes the name=value pairs for which remove is true from the query of u.
func removeParameters(u *url.URL, remove func(pair string) bool) {
	u.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(u.RawQuery, "&"), remove), "&")
}

// upstreamKeyHeaders returns the headers in which the upstream gets its key: the configured one, or
// else those of h that have the client's key.
func upstreamKeyHeaders(configured string, h http.Header, key string) (names []string) {
	if configured != "" {
		return []string{configured}
	}
	for _, name := range [...]string{"Authorization", "X-Api-Key"} {
		if slices.ContainsFunc(slices.Collect(httptext.HeaderValues(h, name)), func(v string) bool { return strings.Contains(v, key) }) {
			names = append(names, name)
		}
	}
	return names
}

// removeSecret removes from h each header with a value that has secret in it, also with the escapes of URLs. For the secret "" it
// removes nothing.
func removeSecret(h http.Header, secret string) {
	for name, values := range h {
		if slices.ContainsFunc(values, func(v string) bool { return apikey.Reveals(v, secret) }) {
			delete(h, name)
		}
	}
}
