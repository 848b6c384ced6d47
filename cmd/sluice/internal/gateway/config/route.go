package config

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/cmd/sluice/internal/gateway/internal/httptext"
	"github.com/overten/sluice/internal/yamlfile"
)

// A RouteTable finds the route of a request by the rules of http.ServeMux. It is safe for concurrent use once
// NewRouteTable has returned it.
type RouteTable struct {
	mux       *http.ServeMux
	byPattern map[string]*Route
}

// DefaultRoute is the route of requests that no pattern matches.
var DefaultRoute = &Route{}

// NewRouteTable returns a table of routes, and the problems of their patterns. Routes with a problem are not in the
// table. The table points into routes, which must not change afterwards.
func NewRouteTable(routes []Route) (*RouteTable, []problem) {
	t := &RouteTable{http.NewServeMux(), make(map[string]*Route, len(routes))}
	var bad []problem
	for i := range routes {
		r := &routes[i]
		if text := t.add(r, routes[:i]); text != "" {
			bad = append(bad, problem{Field: yamlfile.Index("routes", i) + ".pattern", Text: text})
		}
	}
	return t, bad
}

// add adds r to t and returns "". If the pattern of r is invalid or conflicts with another, it adds nothing, and returns the
// reason. t keeps the pointer r. before has the routes that come before r in the configuration, only to name the other one of a
// conflict.
func (t *RouteTable) add(r *Route, before []Route) string {
	if text := checkPattern(r.Pattern); text != "" {
		return text
	}
	if registers(t.mux, r.Pattern) {
		t.byPattern[r.Pattern] = r
		return ""
	}
	for _, other := range before {
		pair := http.NewServeMux()
		if registers(pair, other.Pattern) && !registers(pair, r.Pattern) {
			return fmt.Sprintf("%q and %q match some of the same requests, and neither pattern is more specific", r.Pattern, other.Pattern)
		}
	}
	return fmt.Sprintf("%q matches some of the same requests as another pattern, and neither pattern is more specific", r.Pattern)
}

// registers reports whether mux accepts pattern, and registers the pattern if so. ServeMux panics if it does not
// accept one.
func registers(mux *http.ServeMux, pattern string) (ok bool) {
	defer func() { ok = recover() == nil }()
	mux.Handle(pattern, http.NotFoundHandler())
	return true
}

// Match returns the route of r, or DefaultRoute if no pattern matches: never nil. Requests share the route, so do not change it.
//
// It ignores slashes at the end of the path if nothing matches otherwise, because to many upstreams the path with and
// without them is the same. It also ignores them if only the route of the path without them has Usage.
func (t *RouteTable) Match(r *http.Request) *Route {
	route := t.lookup(r)
	if route.Usage != "" || !strings.HasSuffix(r.URL.Path, "/") {
		return route
	}
	u := *r.URL
	u.Path, u.RawPath = strings.TrimRight(u.Path, "/"), strings.TrimRight(u.RawPath, "/")
	trimmed := http.Request{Method: r.Method, Host: r.Host, URL: &u}
	if without := t.lookup(&trimmed); route == DefaultRoute || without.Usage != "" {
		return without
	}
	return route
}

func (t *RouteTable) lookup(r *http.Request) *Route {
	if len(t.byPattern) == 0 {
		return DefaultRoute
	}
	_, pattern := t.mux.Handler(r)
	return cmp.Or(t.byPattern[pattern], DefaultRoute)
}

// Unambiguous reports whether all upstreams understand the path of u as the gateway does. Upstreams differ over dot
// segments and escaped separators, so a request with these could evade the rules of its route.
func Unambiguous(u *url.URL) bool {
	path := u.EscapedPath()
	if !strings.HasPrefix(path, "/") {
		return false
	}
	for segment := range strings.SplitSeq(path, "/") {
		s, err := url.PathUnescape(segment)
		if err != nil || s == "." || s == ".." || strings.ContainsAny(s, "/\\\x00") {
			return false
		}
	}
	return true
}

// maxOverrides limits the different methods that the headers of a request may name, because each
// one costs a lookup of the whole path.
const maxOverrides = 3

// Alike reports whether r has the same route for upstreams that read requests differently: some ignore what follows a
// semicolon in a segment, and some take the method from a header.
func (t *RouteTable) Alike(r *http.Request) bool {
	overrides := MethodOverrides(r.Header)
	slices.Sort(overrides)
	if overrides = slices.Compact(overrides); len(overrides) > maxOverrides {
		return false
	}
	for _, method := range overrides {
		if t.Match(&http.Request{Method: strings.ToUpper(method), Host: r.Host, URL: r.URL}) != t.Match(r) {
			return false
		}
	}
	if !strings.Contains(r.URL.Path, ";") {
		return true
	}
	segments := strings.Split(r.URL.EscapedPath(), "/")
	for i, segment := range segments {
		segments[i], _, _ = strings.Cut(segment, ";")
	}
	cut, err := url.ParseRequestURI(strings.Join(segments, "/"))
	return err == nil && Unambiguous(cut) && t.Match(&http.Request{Method: r.Method, Host: r.Host, URL: cut}) == t.Match(r)
}

// MethodOverrides returns the methods that a request names in its headers. Some upstreams use them in place of the
// request's own method.
func MethodOverrides(h http.Header) []string {
	var methods []string
	for name, values := range h {
		if !httptext.BeginsWithX(name) {
			continue
		}
		switch httptext.PlainName(name) {
		case "x-http-method-override", "x-http-method", "x-method-override":
			methods = append(methods, values...)
		}
	}
	return methods
}
