package gateway

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/apikey"
)

// swapKey removes the client's credentials and its choice of account from out, the request for the
// upstream, and adds the upstream's key. Only a customer's request gets that, and never TRACE, which
// servers answer with its headers. If the client has a key, out loses its trailer.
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
	if !c.IsCustomer() || out.Method == http.MethodTrace {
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

// removeParameters removes the name=value pairs for which remove is true from the query of u.
func removeParameters(u *url.URL, remove func(pair string) bool) {
	u.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(u.RawQuery, "&"), remove), "&")
}

// upstreamKeyHeaders returns the headers in which the upstream gets its key: the configured one, or
// else those of h that have the client's key.
func upstreamKeyHeaders(configured string, h http.Header, key string) []string {
	switch {
	case configured != "":
		return []string{configured}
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
