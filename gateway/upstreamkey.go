package gateway

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/gateway/internal/apikey"
)

// swapKey removes the client's credentials and its choice of account from out, the request for the
// upstream, and adds the upstream's key. Only a customer's request gets that, and never TRACE, which
// servers answer with its headers. If the client has a key, out loses its trailer.
// x.rules.UpstreamKey must not be empty.
func (x *exchange) swapKey(out *http.Request) {
	key, h := x.caller.key, out.Header
	names := x.keyHeaders(h)
	x.removeAccountChoices(h)
	x.removeAccountChoices(out.Trailer)
	x.rules.removeKeySources(out)
	if x.caller.address {
		return
	}
	out.Trailer = nil
	if !x.caller.isID {
		removeSecret(h, key)
		removeParameters(out.URL, func(p string) bool { return apikey.Reveals(p, key) })
	}
	if !x.caller.isCustomer() || out.Method == http.MethodTrace {
		return
	}
	for _, name := range names {
		if strings.EqualFold(name, "Authorization") {
			h.Set(name, "Bearer "+x.rules.UpstreamKey)
		} else {
			h.Set(name, x.rules.UpstreamKey)
		}
	}
}

// removeParameters removes the name=value pairs for which remove is true from the query of u.
func removeParameters(u *url.URL, remove func(pair string) bool) {
	u.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(u.RawQuery, "&"), remove), "&")
}

// keyHeaders returns the headers in which the upstream gets its key: upstream_key_header, or else
// those of h that have the client's key.
func (x *exchange) keyHeaders(h http.Header) []string {
	switch key := x.caller.key; {
	case x.rules.UpstreamKeyHeader != "":
		return []string{x.rules.UpstreamKeyHeader}
	case !strings.Contains(h.Get("Authorization"), key):
		return []string{"X-Api-Key"}
	case strings.Contains(h.Get("X-Api-Key"), key):
		return []string{"Authorization", "X-Api-Key"}
	}
	return []string{"Authorization"}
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
