package route

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/overten/sluice/gateway/route/pathmatch"
	"github.com/overten/sluice/internal/web/httptext"
)

// A Table finds the rule for a request. It is safe for concurrent use.
type Table struct {
	routes   []Rule
	patterns pathmatch.Tree // their IDs are indexes of routes
}

// NewTable returns a table of routes, and the problems of their patterns. Routes with a problem are not in the
// table. The table points into routes, which must not change afterwards.
func NewTable(routes []Rule) (*Table, []Problem) {
	t := &Table{routes: routes}
	accepted := http.NewServeMux()
	var bad []Problem
	for i, r := range routes {
		text := checkPattern(r.Pattern)
		if text == "" && !registers(accepted, r.Pattern) {
			text = describeConflict(r.Pattern, routes[:i])
		}
		if text != "" {
			bad = append(bad, Problem{fmt.Sprintf("[%d].pattern", i), text})
			continue
		}
		t.patterns.Add(r.Pattern, pathmatch.Options{ID: i, NeedsSlash: r.Public || r.Unlimited})
	}
	return t, bad
}

// describeConflict returns the problem of a pattern that conflicts with one of the routes before it.
func describeConflict(pattern string, before []Rule) string {
	const fix = "merge the two routes, or narrow one of them, for example by giving both the same method"
	for _, other := range before {
		pair := http.NewServeMux()
		if registers(pair, other.Pattern) && !registers(pair, pattern) {
			return fmt.Sprintf("%q and %q match some of the same requests, and neither pattern is more specific: %s", pattern, other.Pattern, fix)
		}
	}
	return fmt.Sprintf("%q matches some of the same requests as another pattern, and neither pattern is more specific: %s", pattern, fix)
}

// registers reports whether mux accepts pattern, and registers the pattern if so. ServeMux panics if it does not
// accept one.
func registers(mux *http.ServeMux, pattern string) (ok bool) {
	defer func() { ok = recover() == nil }()
	mux.Handle(pattern, http.NotFoundHandler())
	return true
}

// Match returns the rules for r, which are never nil and must not be changed. If upstreams differ
// over which route r is for, these are the strictest rules of all such routes: see package pathmatch.
//
// If plain is false, no rules are safe for r, and it must be rejected.
func (t *Table) Match(r *http.Request) (route *Rule, plain bool) {
	path := r.URL.EscapedPath()
	var room [4]pathmatch.Candidate
	candidates := t.patterns.Candidates(room[:0], r.Method, path)
	route, plain = t.combine(candidates)
	plain = plain && plainMethod(r.Method) && plainSegments(path) &&
		t.overridesAgree(r.Header, path, candidates) && t.parametersAgree(r.Method, path, candidates)
	return route, plain
}

// overlooked are the spellings in which the gateway serves its own route for usage.
const overlooked = pathmatch.Escapes | pathmatch.DoubledSlash | pathmatch.EndSlash

// combine returns a route with the rules of all candidates, and false if there can't be one.
func (t *Table) combine(candidates []pathmatch.Candidate) (*Rule, bool) {
	if len(candidates) == 0 {
		return Default, true
	}
	// The path is probably meant for a pattern that it respells, so that one gives the other settings.
	likeliest := slices.MaxFunc(candidates, func(a, b pathmatch.Candidate) int { return cmp.Compare(a.Spelling, b.Spelling) })
	route, ok := &t.routes[likeliest.ID()], true
	if route.ShowUsage && len(candidates) == 1 && likeliest.Spelling&^overlooked == 0 {
		return route, true
	}
	for _, c := range candidates {
		if c.Spelling&pathmatch.Host != 0 && t.routes[c.ID()].readsPath() {
			ok = false // upstreams differ over which segment has the value
		}
		if ok && c != likeliest {
			route, ok = strictest(route, &t.routes[c.ID()])
		}
	}
	if ok && !slices.ContainsFunc(candidates, func(c pathmatch.Candidate) bool { return c.Spelling == 0 }) {
		route, ok = strictest(route, Default)
	}
	if !ok {
		return &Rule{Pattern: route.Pattern, API: route.API}, false
	}
	return route, true
}

// plainMethod reports whether all upstreams understand method as the gateway does. To many upstreams
// post and POST are the same, and CONNECT has no path.
func plainMethod(method string) bool {
	return method == strings.ToUpper(method) && method != http.MethodConnect
}

// plainSegments reports whether all upstreams split an escaped path into the same segments. They
// differ over dot segments and escaped separators.
func plainSegments(path string) bool {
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

// overridesAgree reports whether a request keeps its candidates if an upstream takes the method from
// a header.
func (t *Table) overridesAgree(h http.Header, path string, candidates []pathmatch.Candidate) bool {
	overrides := MethodOverrides(h)
	slices.Sort(overrides)
	if overrides = slices.Compact(overrides); len(overrides) > maxOverrides {
		return false
	}
	for _, method := range overrides {
		if !slices.Equal(t.patterns.Candidates(nil, strings.ToUpper(method), path), candidates) {
			return false
		}
	}
	return true
}

// parametersAgree reports whether a request keeps its candidates if an upstream ignores what follows
// a semicolon in each segment.
func (t *Table) parametersAgree(method, path string, candidates []pathmatch.Candidate) bool {
	if !strings.Contains(path, ";") {
		return true
	}
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		segments[i], _, _ = strings.Cut(segment, ";")
	}
	cut := strings.Join(segments, "/")
	return plainSegments(cut) && slices.Equal(t.patterns.Candidates(nil, method, cut), candidates)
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
