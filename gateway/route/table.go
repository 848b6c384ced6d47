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
	hasKeys  bool           // some path variables have an API key
}

// NewTable returns a table of routes, and the problems of their patterns. Routes with a problem are not in the
// table. The table points into routes, which must not change afterwards. keys are the names of the path
// variables that have an API key.
func NewTable(routes []Rule, keys ...string) (*Table, []Problem) {
	t := &Table{routes: routes, methods: []string{otherMethod}, hasKeys: len(keys) > 0}
	accepted := patternSet{mux: http.NewServeMux(), keys: keys}
	var bad []Problem
	for i, r := range routes {
		text := checkPattern(r.Pattern)
		if text == "" {
			text = accepted.add(r.Pattern)
		}
		if text != "" {
			bad = append(bad, Problem{fmt.Sprintf("[%d].pattern", i), text})
			continue
		}
		t.patterns.Add(r.Pattern, pathmatch.Options{ID: i, NeedsSlash: r.Public || r.Unlimited, Keys: keys})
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

// A patternSet finds conflicts between patterns.
type patternSet struct {
	keys     []string
	all      []string
	mux      *http.ServeMux
	notInMux []string // the patterns that mux rejects, although they overlap others only where a key equals a literal
}

// add adds a valid pattern, or returns its conflict with an earlier one.
func (s *patternSet) add(pattern string) (problem string) {
	inMux, others := registers(s.mux, pattern), s.all
	if inMux {
		others = s.notInMux
	}
	for _, other := range others {
		if pair := http.NewServeMux(); !pathmatch.KeyMeetsLiteral(pattern, other, s.keys) && registers(pair, other) && !registers(pair, pattern) {
			return fmt.Sprintf("%q and %q match some of the same requests, and neither pattern is more specific: "+
				"merge the two routes, or narrow one of them, for example by giving both the same method", pattern, other)
		}
	}
	if s.all = append(s.all, pattern); !inMux {
		s.notInMux = append(s.notInMux, pattern)
	}
	return ""
}

// registers reports whether mux accepts pattern, and registers the pattern if so. ServeMux panics if it does not
// accept one.
func registers(mux *http.ServeMux, pattern string) (ok bool) {
	defer func() { ok = recover() == nil }()
	mux.Handle(pattern, http.NotFoundHandler())
	return true
}
