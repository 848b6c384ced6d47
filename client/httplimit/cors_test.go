package httplimit_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/client/clienttest"
)

func TestPagesReadLimitsThroughAReverseProxy(t *testing.T) {
	cors := map[string]string{
		"Access-Control-Allow-Origin": "https://app.example", "Access-Control-Allow-Credentials": "true",
		"Access-Control-Expose-Headers": "X-Mine", "Vary": "Origin",
	}
	for _, handlesCORS := range []string{"nobody", "upstream", "middleware"} {
		allow := func(w http.ResponseWriter, who string) {
			for name, value := range cors {
				if who == handlesCORS {
					w.Header().Set(name, value)
				}
			}
		}
		for _, first := range []int{http.StatusOK, http.StatusContinue, http.StatusEarlyHints} {
			t.Run(handlesCORS+"/"+http.StatusText(first), func(t *testing.T) {
				upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					allow(w, "upstream")
					w.WriteHeader(first)
				}))
				defer upstream.Close()
				proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: upstream.Listener.Addr().String()})
				inner := limited(t, clienttest.New(t).Client(), config(), proxy.ServeHTTP)
				outer := limited(t, clienttest.New(t).Client(), config(), inner.ServeHTTP)
				h := served(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					allow(w, "middleware")
					outer.ServeHTTP(w, r)
				})).Header
				wantLimit(t, h, "60", "59")
				for name, want := range cors {
					if handlesCORS == "nobody" {
						want = ""
					} else if name == "Access-Control-Expose-Headers" {
						want += ", X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, Retry-After, X-Request-Id, X-Should-Retry"
					}
					got := strings.Join(h.Values(name), ", ")
					if name == "Vary" { // in any order
						got, want = sortedList(got), sortedList(want+", Authorization, X-Api-Key")
					}
					if got != want {
						t.Errorf("%s is %q, want %q", name, got, want)
					}
				}
			})
		}
	}
}

func sortedList(list string) string {
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))
	slices.Sort(names)
	return strings.Join(names, ", ")
}
