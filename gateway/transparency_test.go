package gateway_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/limiter/contract"
)

const onePlan = "tiers: {free: {windows: [{limit: 100}]}}\ndefault_tier: free"

func TestLinksNameThePublicHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, onePlan, "trusted_proxies: [127.0.0.1]")
		s.upstream = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", "http://"+r.Host+"/next")
			w.WriteHeader(http.StatusFound)
			io.WriteString(w, r.Host)
		}
		r := newRig(t, s)
		// An API that ignores X-Forwarded-Proto must not lead a client from TLS to plain HTTP.
		for scheme, want := range map[string]string{"http": "http://api.example/next", "https": "/next"} {
			req, _ := http.NewRequestWithContext(t.Context(), "GET", r.url, nil)
			req.Host, req.Header = "api.example", http.Header{"X-Api-Key": {free}, "X-Forwarded-Proto": {scheme}}
			if res := r.do(t, req); string(res.body) != "api.example" || res.header.Get("Location") != want {
				t.Errorf("%s: the upstream got the host %s, and redirects to %s", scheme, res.body, res.header.Get("Location"))
			}
		}
	})
}

func TestClientAndAccessLogGetTheUpstreamsRequestID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, onePlan, "")
		s.unserved = true
		s.upstream = func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusEarlyHints) // after which the proxy clears the response's headers
			w.Header()[contract.HeaderRequestID] = r.URL.Query()["id"]
		}
		r := newRig(t, s)
		var log strings.Builder
		closeLog, err := r.gateway.OpenAccessLog("-", &log)
		if err != nil {
			t.Fatal(err)
		}
		r.serve(t)
		for query, want := range map[string]string{"": "mine", "id=mine": "mine", "id=req_1": "req_1", "id=" + free: free} {
			res := r.wantStatus(t, http.StatusOK, "/?"+query, free, header{contract.HeaderRequestID, "mine"})
			if res.wantHeaders(t); res.header.Get(contract.HeaderRequestID) != want {
				t.Errorf("%s: the client got the ID %s", query, res.header.Get(contract.HeaderRequestID))
			}
		}
		synctest.Wait()
		closeLog()
		text := log.String()
		if strings.Count(text, "upstream_request_id") != 1 || !strings.Contains(text, `"request_id":"mine","upstream_request_id":"req_1"`) {
			t.Errorf("the access log is:\n%s", text)
		}
	})
}
