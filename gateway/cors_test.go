package gateway_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

const exposed = "X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, Retry-After, X-Request-Id, X-Should-Retry"

// wantCORS checks which page may read an answer. An empty origin: none.
func (r result) wantCORS(t *testing.T, origin, credentials, expose, vary string) {
	t.Helper()
	for name, want := range map[string]string{
		"Access-Control-Allow-Origin": origin, "Access-Control-Allow-Credentials": credentials,
		"Access-Control-Expose-Headers": expose, "Vary": vary,
	} {
		if got := strings.Join(r.header.Values(name), "|"); got != want {
			t.Errorf("status %d: %s is %q, want %q", r.status, name, got, want)
		}
	}
}

// All pages may read the errors that the gateway writes, unless the configuration lists some pages.
func TestPagesReadRefusals(t *testing.T) {
	const page = "https://app.example"
	for _, test := range []struct {
		name                      string
		origins                   []string
		from                      string
		origin, credentials, vary string
	}{
		{"default", nil, page, "*", "", ""},
		{"default, no page", nil, "", "*", "", ""},
		{"all", []string{"*"}, page, "*", "", ""},
		{"a page that is named", []string{"https://other.example", page}, page, page, "true", "Origin"},
		{"a page that is not", []string{"https://other.example"}, page, "", "", "Origin"},
		{"no page", []string{page}, "", "", "", "Origin"},
	} {
		runInBubble(t, test.name, func(t *testing.T) {
			r := newRig(t, setup{
				config: func(c *config.Config) { c.CORS.Origins = test.origins },
				at:     nowhere,
			})
			var headers []header
			if test.from != "" {
				headers = []header{{"Origin", test.from}}
			}
			expose := exposed
			if test.origin == "" {
				expose = ""
			}
			for range 10 {
				res := r.request(t, "GET", "/", free, nil, headers...)
				res.wantError(t, contract.UpstreamError)
				res.wantCORS(t, test.origin, test.credentials, expose, test.vary)
			}
			if _, err := r.client.Check(t.Context(), client.CheckRequest{Key: free, Cost: new(r.left(t, free))}); err != nil {
				t.Fatal(err)
			}
			for key, code := range map[string]contract.Code{
				free: contract.RateLimitExceeded, "": contract.InvalidAPIKey, suspended: contract.Forbidden,
			} {
				res := r.request(t, "GET", "/", key, nil, headers...)
				res.wantError(t, code)
				res.wantCORS(t, test.origin, test.credentials, expose, test.vary)
			}
		})
	}
}

// The upstream decides which pages may read its responses. These pages may also read the contract's headers.
func TestPagesReadTheUpstream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const page = "https://app.example"
		upstream := func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("cors") {
				w.Header().Set("Access-Control-Allow-Origin", page)
				w.Header().Set("Vary", "Origin")
				w.Header().Set("Access-Control-Expose-Headers", "X-Mine, retry-after")
			}
			if r.URL.Path == "/broken" {
				http.Error(w, "trace", http.StatusInternalServerError)
			}
		}
		const merged = "X-Mine, retry-after, X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, X-Request-Id, X-Should-Retry"
		for _, test := range []struct {
			path                         string
			origins                      []string
			origin, credentials, exposed string
			vary                         string
		}{
			{"/?cors", nil, page, "", merged, "Origin, " + keyHeaders},
			{"/", nil, "", "", "", keyHeaders},
			{"/broken?cors", nil, page, "", merged, "Origin, " + keyHeaders},
			{"/broken", nil, "", "", "", keyHeaders},
			{"/?cors", []string{page}, page, "", merged, "Origin, " + keyHeaders},
			{"/", []string{page}, "", "", "", keyHeaders},
			{"/broken?cors", []string{page}, page, "", merged, "Origin, " + keyHeaders},
			{"/broken", []string{page}, page, "true", exposed, "Origin"},
			{"/broken", []string{"*"}, "*", "", exposed, ""},
		} {
			r := newRig(t, setup{upstream: upstream, config: func(c *config.Config) { c.CORS.Origins = test.origins }})
			t.Logf("%s with %q", test.path, test.origins)
			r.request(t, "GET", test.path, free, nil, header{"Origin", page}).wantCORS(t, test.origin, test.credentials, test.exposed, test.vary)
		}
	})
}

// A preflight from a listed page reaches the upstream without a key, and takes no units.
func TestPreflight(t *testing.T) {
	const page = "https://app.example"
	preflight := []header{{"Origin", page}, {"Access-Control-Request-Method", "POST"}}
	for _, test := range []struct {
		name    string
		origins []string
		method  string
		headers []header
		want    int
	}{
		{"of a page", []string{page}, "OPTIONS", preflight, 204},
		{"of any page", []string{"*"}, "OPTIONS", preflight, 204},
		{"without a configuration", nil, "OPTIONS", preflight, 401},
		{"an upgrade", []string{page}, "OPTIONS", append(preflight, header{"Upgrade", "websocket"}), 401},
		{"of another page", []string{"https://other.example"}, "OPTIONS", preflight, 401},
		{"no preflight", []string{page}, "OPTIONS", preflight[:1], 401},
		{"another method", []string{page}, "POST", preflight, 401},
		{"another method in a header", []string{page}, "OPTIONS", append(preflight, header{"X-HTTP-Method-Override", "POST"}), 401},
	} {
		runInBubble(t, test.name, func(t *testing.T) {
			r := newRig(t, setup{
				config: func(c *config.Config) {
					c.CORS.Origins = test.origins
					c.Routes = []route.Rule{{Pattern: "/run", Run: true}}
				},
				upstream: func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Access-Control-Allow-Origin", page)
					w.WriteHeader(http.StatusNoContent)
				},
			})
			for range 10 { // an address has 5 a minute
				res := r.request(t, test.method, "/run", "", nil, test.headers...)
				res.wantHeaders(t)
				if res.status != test.want {
					t.Fatalf("status %d, want %d: %s", res.status, test.want, res.body)
				}
				if test.want != 204 {
					return
				}
			}
			if got := r.request(t, "GET", "/", "", nil).number(t, contract.HeaderRemaining); got != 4 {
				t.Errorf("the address has %d left, want 4", got)
			}
		})
	}
}

func TestPreflightsReachTheHostOfTheirRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{
			config: func(c *config.Config) {
				c.CORS.Origins = []string{"*"}
				c.Routes = []route.Rule{{Pattern: "/", Host: route.UpstreamHost}, {Pattern: "POST /site", Host: route.KeepHost}}
			},
			upstream: func(w http.ResponseWriter, r *http.Request) { w.Header().Set("Seen-Host", r.Host) },
		})
		for path, keepsHost := range map[string]bool{"/": false, "/site": true} {
			res := r.request(t, "OPTIONS", path, "", nil, header{"Origin", "https://app.example"}, header{"Access-Control-Request-Method", "POST"})
			if res.status != 200 || (res.header.Get("Seen-Host") == r.address()) != keepsHost {
				t.Errorf("%s: status %d, %v, want the client's host: %t", path, res.status, res.header, keepsHost)
			}
			res.wantCORS(t, "", "", "", "") // only the upstream may allow the page
		}
	})
}

func TestPagesReadLimitsAfterInformationalResponses(t *testing.T) {
	for _, informational := range []int{http.StatusContinue, http.StatusEarlyHints} {
		runInBubble(t, http.StatusText(informational), func(t *testing.T) {
			r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(informational)
				io.Copy(io.Discard, r.Body)
				w.Header().Set("Access-Control-Allow-Origin", "*")
				w.Header()["Access-Control-Expose-Headers"] = []string{"X-One", "X-Two"}
			}})
			res := r.request(t, "POST", "/", pro, strings.NewReader("upload"), header{"Expect", "100-continue"})
			res.wantHeaders(t)
			res.wantCORS(t, "*", "", "X-One, X-Two, "+exposed, keyHeaders)
		})
	}
}

// Preflights have the limit of the most generous tier, and are refused from blocked addresses.
func TestPreflightsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		preflight := []header{{"Origin", "https://app.example"}, {"Access-Control-Request-Method", "POST"}}
		r := newRig(t, setup{config: func(c *config.Config) { c.CORS.Origins = []string{"*"} }})
		for i := range 600 {
			if res := r.request(t, "OPTIONS", "/", "", nil, preflight...); res.status != 200 {
				t.Fatalf("preflight %d: status %d", i, res.status)
			}
		}
		res := r.request(t, "OPTIONS", "/", "", nil, preflight...)
		res.wantError(t, contract.RateLimitExceeded)
		if res.number(t, contract.HeaderRetryAfter) < 1 {
			t.Error("no wait")
		}

		p := testPolicy(t, "  - {sha256: "+policy.HashKey("ip:127.0.0.1")+", status: suspended}\n")
		r = newRig(t, setup{config: func(c *config.Config) { c.Policy, c.CORS.Origins = p, []string{"*"} }})
		r.request(t, "OPTIONS", "/", "", nil, preflight...).wantError(t, contract.Forbidden)
	})
}

// The configured text for an error is used wherever the gateway writes that error.
func TestOwnRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{
			config: func(c *config.Config) {
				c.Responses = refusals(t, `{
  invalid_api_key: {message: "Get a key at https://example.com"},
  forbidden: {body: '{"status":403}', type: application/problem+json},
  not_found: {body: '{"errors":[]}'},
  gone: {body: It is gone.}}`)
			},
			upstream: func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Digest", "sha-256=:eA==:")
				if r.URL.Path == "/gone" {
					w.WriteHeader(http.StatusGone)
				} else {
					w.WriteHeader(http.StatusNotFound)
				}
				io.WriteString(w, "no page")
			},
		})
		if body := r.request(t, "GET", "/", "", nil).wantError(t, contract.InvalidAPIKey); body.Message != "Get a key at https://example.com" {
			t.Errorf("message is %q", body.Message)
		}
		for _, test := range []struct {
			path, key string
			status    int
			body, typ string
		}{
			{"/", suspended, 403, `{"status":403}`, "application/problem+json"},
			{"/", pro, 404, `{"errors":[]}`, "application/json"},
			{"/gone", pro, 410, "It is gone.", "text/plain; charset=utf-8"},
		} {
			res := r.request(t, "GET", test.path, test.key, nil)
			if test.key == suspended {
				res.wantUncounted(t)
			} else {
				res.wantHeaders(t)
			}
			if res.status != test.status || string(res.body) != test.body || res.header.Get("Content-Type") != test.typ || res.header.Get("Content-Digest") != "" {
				t.Errorf("%s: status %d, %q, %v", test.path, res.status, res.body, res.header)
			}
		}
	})
}
