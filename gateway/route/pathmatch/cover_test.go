package pathmatch_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/overten/sluice/gateway/route/pathmatch"
)

// requestsOf returns the short requests that an http.ServeMux serves or redirects to with one pattern.
func requestsOf(pattern string) (matched []string) {
	mux := http.NewServeMux()
	mux.Handle(pattern, http.NotFoundHandler())
	for paths := []string{""}; strings.Count(paths[0], "/") <= 3; paths = paths[1:] {
		for _, method := range []string{"GET", "HEAD", "POST", "PUT"} {
			for _, path := range []string{paths[0], paths[0] + "/"} {
				r := httptest.NewRequest(method, "http://host"+path, nil)
				_, found := mux.Handler(r)
				if needsSlash := strings.HasSuffix(pattern, "{$}") && !strings.HasSuffix(path, "/"); path != "" && found != "" && !needsSlash {
					matched = append(matched, method+path)
				}
			}
		}
		paths = append(paths, paths[0]+"/a", paths[0]+"/b", paths[0]+"/other")
	}
	return matched
}

func drawPattern(t *rapid.T) string {
	pattern := rapid.SampledFrom([]string{"", "", "GET ", "HEAD ", "POST "}).Draw(t, "method")
	words := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "*"}), 0, 2).Draw(t, "segments")
	for i, word := range words {
		pattern += "/" + strings.Replace(word, "*", fmt.Sprintf("{id%d}", i), 1)
	}
	endings := []string{"/", "/{$}", "/{rest...}"}
	if len(words) > 0 {
		endings = append(endings, "")
	}
	return pattern + rapid.SampledFrom(endings).Draw(t, "ending")
}

func TestCoveringAgreesWithServeMux(t *testing.T) {
	requests := map[string][]string{}
	covers := func(outer, inner string) bool {
		return !slices.ContainsFunc(requests[inner], func(r string) bool { return !slices.Contains(requests[outer], r) })
	}
	rapid.Check(t, func(t *rapid.T) {
		patterns := rapid.SliceOfN(rapid.Custom(drawPattern), 2, 8).Draw(t, "patterns")
		for _, p := range patterns {
			if requests[p] == nil {
				requests[p] = requestsOf(p)
			}
		}
		for i, covering := range pathmatch.Covering(patterns) {
			for j, other := range patterns {
				if want := i != j && covers(other, patterns[i]); slices.Contains(covering, j) != want {
					t.Fatalf("%q covers %q: %t, but the list is %v", other, patterns[i], want, covering)
				}
			}
			for k := 1; k < len(covering); k++ {
				if first, next := patterns[covering[k-1]], patterns[covering[k]]; covers(first, next) && !covers(next, first) {
					t.Fatalf("%q comes before the more specific %q", first, next)
				}
			}
		}
	})
}
