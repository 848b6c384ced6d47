package gateway

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/yamlfile"
)

// A routeTable finds the route of a request by the rules of http.ServeMux. It is safe for concurrent use once
// newRouteTable has returned it.
type routeTable struct {
	mux       *http.ServeMux
	byPattern map[string]*Route
}

// defaultRoute is the route of requests that no pattern matches.
var defaultRoute = &Route{}

// newRouteTable returns a table of routes, and the problems of their patterns. Routes with a problem are not in the
// table. The table points into routes, which must not change afterwards.
func newRouteTable(routes []Route) (*routeTable, []problem) {
	t := &routeTable{http.NewServeMux(), make(map[string]*Route, len(routes))}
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
func (t *routeTable) add(r *Route, before []Route) string {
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

// match returns the route of r, or defaultRoute if no pattern matches: never nil. Requests share the route, so do not change it.
//
// It ignores slashes at the end of the path if nothing matches otherwise, because to many upstreams the path with and
// without them is the same. It also ignores them if only the route of the path without them has Usage.
func (t *routeTable) match(r *http.Request) *Route {
	route := t.lookup(r)
	if route.Usage != "" || !strings.HasSuffix(r.URL.Path, "/") {
		return route
	}
	u := *r.URL
	u.Path, u.RawPath = strings.TrimRight(u.Path, "/"), strings.TrimRight(u.RawPath, "/")
	trimmed := http.Request{Method: r.Method, Host: r.Host, URL: &u}
	if without := t.lookup(&trimmed); route == defaultRoute || without.Usage != "" {
		return without
	}
	return route
}

func (t *routeTable) lookup(r *http.Request) *Route {
	if len(t.byPattern) == 0 {
		return defaultRoute
	}
	_, pattern := t.mux.Handler(r)
	return cmp.Or(t.byPattern[pattern], defaultRoute)
}

// unambiguous reports whether all upstreams understand the path of u as the gateway does. Upstreams differ over dot
// segments and escaped separators, so a request with these could evade the rules of its route.
func unambiguous(u *url.URL) bool {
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

// alike reports whether r has the same route for upstreams that read requests differently: some ignore what follows a
// semicolon in a segment, and some take the method from a header.
func (t *routeTable) alike(r *http.Request) bool {
	overrides := methodOverrides(r.Header)
	slices.Sort(overrides)
	if overrides = slices.Compact(overrides); len(overrides) > maxOverrides {
		return false
	}
	for _, method := range overrides {
		if t.match(&http.Request{Method: strings.ToUpper(method), Host: r.Host, URL: r.URL}) != t.match(r) {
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
	return err == nil && unambiguous(cut) && t.match(&http.Request{Method: r.Method, Host: r.Host, URL: cut}) == t.match(r)
}

// methodOverrides returns the methods that a request names in its headers. Some upstreams use them in place of the
// request's own method.
func methodOverrides(h http.Header) []string {
	var methods []string
	for name, values := range h {
		if !beginsWithX(name) {
			continue
		}
		switch plainName(name) {
		case "x-http-method-override", "x-http-method", "x-method-override":
			methods = append(methods, values...)
		}
	}
	return methods
}

// plainMethod reports whether all upstreams understand method as the gateway does. To many upstreams post and POST
// are the same. CONNECT is not plain either, because ServeMux does not clean the path of such a request.
func plainMethod(method string) bool {
	return method == strings.ToUpper(method) && method != http.MethodConnect
}
