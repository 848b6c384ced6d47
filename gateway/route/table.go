package route

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/overten/sluice/gateway/route/pathmatch"
)

// A Table finds the rule for a request. It is safe for concurrent use.
type Table struct {
	routes   []Rule
	patterns pathmatch.Tree // their IDs are indexes of routes
	methods  []string       // those that the patterns tell apart, and otherMethod
}

// NewTable returns a table of routes, and the problems of their patterns. Routes with a problem are not in the
// table. The table points into routes, which must not change afterwards.
func NewTable(routes []Rule) (*Table, []Problem) {
	t := &Table{routes: routes, methods: []string{otherMethod}}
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
		t.methods = append(t.methods, pathmatch.Method(r.Pattern))
	}
	if slices.Contains(t.methods, http.MethodGet) { // whose patterns match HEAD too
		t.methods = append(t.methods, http.MethodHead)
	}
	slices.Sort(t.methods)
	t.methods = slices.Compact(t.methods)
	return t, bad
}

// otherMethod stands for all methods that no pattern names. Only patterns without a method match it.
const otherMethod = ""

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
