package gateway

import (
	"net/http"
	"net/url"
	"strings"
)

// fixLocation corrects a redirect of the upstream that wouldn't lead back to the gateway. upstream is its URL.
func fixLocation(res *http.Response, upstream *url.URL) {
	if res.Header["Location"] == nil {
		return
	}
	ownLocation(res.Header, upstream)
	// With the client's Host, the upstream writes the right name. But it may still write its own scheme
	// and path, which would take a client from TLS to plain HTTP.
	sent := res.Request
	if sent.Host != "" && (sent.Header.Get("X-Forwarded-Proto") != upstream.Scheme || strings.Trim(upstream.Path, "/") != "") {
		public := *upstream
		public.Host = sent.Host
		ownLocation(res.Header, &public)
	}
}

// ownLocation makes the header Location relative if it is a URL below upstream, whose address clients may not reach. An
// upstream writes such URLs because the gateway calls it by that name. Other locations stay. h is the header of the upstream's
// response. The path of upstream is cut off too: with http://api/v1, the location http://api/v1/x?a becomes /x?a.
func ownLocation(h http.Header, upstream *url.URL) {
	location := h.Get("Location")
	u, err := url.Parse(location)
	if err != nil || u.User != nil || u.Scheme != upstream.Scheme || origin(u) != origin(upstream) {
		return
	}
	_, rest, _ := strings.Cut(location, "//")
	path := ""
	if i := strings.IndexAny(rest, "/?#"); i >= 0 {
		path = rest[i:]
	}
	path, below := strings.CutPrefix(path, strings.TrimSuffix(upstream.EscapedPath(), "/"))
	if path == "" || path[0] == '?' || path[0] == '#' {
		path = "/" + path
	}
	// Browsers take what follows two slashes for a host.
	if !below || path[0] != '/' || len(path) > 1 && (path[1] == '/' || path[1] == '\\') {
		return
	}
	h.Set("Location", path)
}

// origin returns the host of u in lower case, a blank, and the port, as "api.example 443". It is only for comparing. u is an
// http or https URL; without a port that of its scheme counts.
func origin(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
	}
	return strings.ToLower(u.Hostname()) + " " + port
}
