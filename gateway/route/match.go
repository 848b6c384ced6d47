package route

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/gateway/internal/override"
	"github.com/overten/sluice/gateway/route/pathmatch"
)

// Upstreams differ over which endpoint a request is for. Each method that it names, together with each
// reading of its path, is one reading of the request, and it gets the strictest rules of them all.

// Match returns the rules for r, which are never nil and must not be changed. inForm has the methods
// that its body names.
//
// If ok is false, r is malformed or the rules of its readings contradict each other. It must then be rejected.
func (t *Table) Match(r *http.Request, inForm override.Methods) (rule *Rule, ok bool) {
	var room [2]string
	path := r.URL.EscapedPath()
	if rule, ok = t.matchReading(r.Method, path); !ok || !isWellFormed(r.Method, path) {
		return rule, false
	}
	if rule.Respond != nil { // no upstream reads the request
		return rule, true
	}
	paths, ok := pathmatch.Readings(room[:0], path)
	if !ok {
		return rule, false
	}
	overrides := override.InHead(r).Union(inForm)
	if len(paths) == 1 && overrides.IsEmpty() {
		return rule, true
	}
	all, ok := t.addReadings(rule, append(t.tellApart(overrides), r.Method), paths)
	// Tokens are counted only for a POST.
	hidesPost := r.Method != http.MethodPost && (overrides.Any || slices.Contains(overrides.Names, http.MethodPost))
	if !ok || hidesPost && all.Usage != "" {
		return rule, false
	}
	return all, true
}

// isWellFormed reports whether the gateway can understand a request as its upstream does. To many
// upstreams post and POST are the same, CONNECT has no path, and a path may end at a NUL.
func isWellFormed(method, path string) bool {
	return method == strings.ToUpper(method) && method != http.MethodConnect &&
		strings.HasPrefix(path, "/") && !strings.Contains(path, "%00")
}

// addReadings returns the strictest of the rule written and the rules for each pair of a method and a path.
func (t *Table) addReadings(written *Rule, methods, paths []string) (*Rule, bool) {
	all := written
	for i, path := range paths {
		for _, method := range methods {
			rule, ok := t.matchReading(method, path)
			if i > 0 {
				rule = rule.readingPath(path)
			}
			switch {
			case !ok || rule == written:
			case len(rule.Pattern) > len(all.Pattern): // the more specific route is probably meant, and gives the other settings
				all, ok = strictest(rule, all)
			default:
				all, ok = strictest(all, rule)
			}
			if !ok {
				return nil, false
			}
		}
	}
	return all, true
}

// Diverts reports whether changing r's method to one of methods would change its route.
func (t *Table) Diverts(r *http.Request, methods override.Methods) bool {
	paths, _ := pathmatch.Readings(nil, r.URL.EscapedPath())
	for _, path := range paths {
		own := t.patterns.Candidates(nil, r.Method, path)
		for _, method := range t.tellApart(methods) {
			if !slices.Equal(t.patterns.Candidates(nil, method, path), own) {
				return true
			}
		}
	}
	return false
}

// tellApart returns methods as a new list. Those that no pattern names all become otherMethod.
func (t *Table) tellApart(methods override.Methods) []string {
	isUnnamed := func(name string) bool { return !slices.Contains(t.methods, name) }
	return slices.DeleteFunc(slices.Clone(t.methods), func(method string) bool {
		return !methods.Any && !slices.Contains(methods.Names, method) &&
			(method != otherMethod || !slices.ContainsFunc(methods.Names, isUnnamed))
	})
}

// overlooked are the spellings in which the gateway serves a route with Respond.
const overlooked = pathmatch.Escapes | pathmatch.DoubledSlash | pathmatch.EndSlash

// matchReading returns a route with the rules of all patterns that the path is a spelling of, and false
// if there can't be one.
func (t *Table) matchReading(method, path string) (*Rule, bool) {
	var room [4]pathmatch.Candidate
	candidates := t.patterns.Candidates(room[:0], method, path)
	if len(candidates) == 0 {
		return Default, true
	}
	// The path is probably meant for a pattern that it respells, so that one gives the other settings.
	likeliest := slices.MaxFunc(candidates, func(a, b pathmatch.Candidate) int { return cmp.Compare(a.Spelling, b.Spelling) })
	route, ok := &t.routes[likeliest.ID()], true
	if route.Respond != nil && len(candidates) == 1 && likeliest.Spelling&^overlooked == 0 {
		return route, true
	}
	for _, c := range candidates {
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
