package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter/contract"
)

func TestElevenRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{})
		for want := int64(9); want >= 0; want-- {
			res := r.request(t, "GET", "/verify", free, nil)
			res.wantHeaders(t)
			if res.status != 200 || string(res.body) != "fine" {
				t.Fatalf("status %d, body %q", res.status, res.body)
			}
			if got := res.number(t, contract.HeaderRemaining); got != want {
				t.Errorf("remaining is %d, want %d", got, want)
			}
			if got := res.number(t, contract.HeaderLimit); got != 10 {
				t.Errorf("limit is %d, want 10", got)
			}
			if res.header.Get(contract.HeaderRetryAfter) != "" {
				t.Error("Retry-After on a request that passed")
			}
		}

		res := r.request(t, "GET", "/verify", free, nil)
		now := time.Now().Unix()
		res.wantError(t, contract.RateLimitExceeded)
		const body = `{"success":false,"error":"rate_limit_exceeded","message":"Too many requests. Please wait a moment and try again."}` + "\n"
		if string(res.body) != body {
			t.Errorf("body is %q, want %q", res.body, body)
		}
		if got := res.number(t, contract.HeaderRemaining); got != 0 {
			t.Errorf("remaining is %d, want 0", got)
		}
		wait := res.number(t, contract.HeaderRetryAfter)
		if wait != 60 {
			t.Errorf("Retry-After is %d, want 60", wait)
		}
		if off := res.number(t, contract.HeaderReset) - (now + wait); off != 0 {
			t.Errorf("reset is %d s off now + Retry-After", off)
		}
	})
}

// A refused request gets the right error and headers. It takes one unit, unless the limiter denied it.
func TestRefusals(t *testing.T) {
	tests := []struct {
		name, method, path, key string
		body                    int
		headers                 []header
		want                    contract.Code
		takes                   uint32
	}{
		{"no key", "GET", "/", "", 0, nil, contract.InvalidAPIKey, 0},
		{"key of another form", "GET", "/", "sk_test_1", 0, nil, contract.InvalidAPIKey, 0},
		{"two keys", "GET", "/", free, 0, []header{{"Authorization", "Bearer " + pro}}, contract.InvalidAPIKey, 0},
		{"revoked key", "GET", "/", revoked, 0, nil, contract.InvalidAPIKey, 0},
		{"suspended key", "GET", "/", suspended, 0, nil, contract.Forbidden, 0},
		{"revoked key, run", "POST", "/run", revoked, 0, nil, contract.InvalidAPIKey, 0},
		{"tier", "POST", "/templates", free, 0, nil, contract.Forbidden, 1},
		{"tier, slash at the end", "POST", "/templates/", free, 0, nil, contract.Forbidden, 1},
		{"tier, doubled slash", "POST", "//templates", free, 0, nil, contract.Forbidden, 1},
		{"tier, escaped letter", "POST", "/%74emplates", free, 0, nil, contract.Forbidden, 1},
		{"dot segment", "POST", "/public/../templates", free, 0, nil, contract.Forbidden, 1},
		{"escaped dot segment", "POST", "/x/%2e%2E/templates", free, 0, nil, contract.Forbidden, 1},
		{"escaped slash", "POST", "/x%2f..%2Ftemplates", free, 0, nil, contract.Forbidden, 1},
		{"backslash", "POST", "/%5Ctemplates", free, 0, nil, contract.Forbidden, 1},
		{"out of the root", "GET", "/..%2Fx", free, 0, nil, contract.InvalidRequest, 1},
		{"path parameter", "POST", "/templates;x=1", free, 0, nil, contract.Forbidden, 1},
		{"dots with a parameter", "POST", "/x/..;/templates", free, 0, nil, contract.Forbidden, 1},
		{"method in small letters", "post", "/templates", free, 0, nil, contract.InvalidRequest, 1},
		{"method of a run in small letters", "Post", "/run", free, 0, nil, contract.InvalidRequest, 1},
		{"upgrade to nothing", "GET", "/", free, 0, []header{{"Connection", "Upgrade"}, {"Upgrade", "\xff\xfe"}}, contract.InvalidRequest, 1},
		{"public, but a parameter", "GET", "/public;x", "", 0, nil, contract.InvalidAPIKey, 0},
		{"public, but dots", "GET", "/x/../public", "", 0, nil, contract.InvalidAPIKey, 0},
		{"method of another route in a header", "PUT", "/templates", free, 0, []header{{"X_HTTP-Method-Override", "post"}}, contract.Forbidden, 1},
		{"method of another route in the query", "GET", "/templates?_method=post", free, 0, nil, contract.Forbidden, 1},
		{"upload", "POST", "/files", free, 1025, nil, contract.PayloadTooLarge, 1},
		{"upload of a run", "POST", "/run", free, 1025, nil, contract.PayloadTooLarge, 1},
		{"upload without key", "POST", "/public", "", 1025, nil, contract.PayloadTooLarge, 0},
	}
	for _, test := range tests {
		runInBubble(t, test.name, func(t *testing.T) {
			r := newRig(t, setup{upstream: func(http.ResponseWriter, *http.Request) {
				t.Error("the upstream was asked")
			}})
			res := r.request(t, test.method, test.path, test.key, strings.NewReader(strings.Repeat("x", test.body)), test.headers...)
			res.wantError(t, test.want)
			if test.key == free {
				if got := 10 - r.left(t, free); got != test.takes {
					t.Errorf("it took %d units, want %d", got, test.takes)
				}
			}
			if n := r.inUse(t, pro); n != 0 {
				t.Errorf("%d runs in use", n)
			}
		})
	}
}

func TestUnknownKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := testPolicy(t, "require_known_keys: true\n")
		r := newRig(t, setup{config: func(c *config.Config) { c.Policy = p }})
		res := r.request(t, "GET", "/", unlisted, nil)
		res.wantError(t, contract.InvalidAPIKey)
		res.wantUncounted(t)
	})
}

// Each 401 has a challenge, as HTTP requires.
func TestChallenge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/own" {
				w.WriteHeader(http.StatusUnauthorized)
				fmt.Fprint(w, `{"success":false,"error":"invalid_api_key","message":"Who?"}`)
				return
			}
			http.Error(w, "who?", http.StatusUnauthorized)
		}})
		for path, key := range map[string]string{"/": "", "/revoked": revoked, "/own": free, "/other": free} {
			res := r.request(t, "GET", path, key, nil)
			if body, _ := contract.ParseBody(res.body); res.status != 401 || body.Error != contract.InvalidAPIKey {
				t.Errorf("%s: status %d, %s", path, res.status, res.body)
			}
			if got := res.header.Values("WWW-Authenticate"); len(got) != 1 || got[0] != `Bearer realm="api"` {
				t.Errorf("%s: WWW-Authenticate is %q", path, got)
			}
		}
	})
}

func TestKeyPrefixes(t *testing.T) {
	for _, test := range []struct {
		name     string
		prefixes []string
		headers  []header
		want     bool
	}{
		{"one of two", []string{"ab_", "cd_"}, []header{{"Authorization", "Bearer cd_1"}}, true},
		{"none of them", []string{"ab_", "cd_"}, []header{{"Authorization", "Bearer sk_live_1"}}, false},
		{"any", nil, []header{{"Authorization", "Bearer 0a1b"}}, true},
		{"any, but none", nil, nil, false},
		{"X-Api-Key", nil, []header{{"X-Api-Key", "0a1b"}}, true},
		{"Connection takes it away", nil, []header{{"X-Api-Key", "0a1b"}, {"Connection", "X-Api-Key"}}, true},
		{"two keys", nil, []header{{"Authorization", "Bearer 0a1b"}, {"X-Api-Key", "other"}}, false},
		{"two keys, an underscore", nil, []header{{"Authorization", "Bearer 0a1b"}, {"X_Api_Key", "other"}}, false},
	} {
		runInBubble(t, test.name, func(t *testing.T) {
			seen := make(chan http.Header, 1)
			r := newRig(t, setup{
				config:   func(c *config.Config) { c.KeyPrefixes = test.prefixes },
				upstream: func(_ http.ResponseWriter, r *http.Request) { seen <- r.Header },
			})
			res := r.request(t, "GET", "/", "", nil, test.headers...)
			if !test.want {
				res.wantError(t, contract.InvalidAPIKey)
				return
			}
			if res.status != 200 || res.number(t, contract.HeaderLimit) != 10 {
				t.Fatalf("status %d, %v", res.status, res.header)
			}
			if h := <-seen; h.Get(test.headers[0].name) != test.headers[0].value {
				t.Errorf("the upstream did not get the key: %v", h)
			}
		})
	}
}

// A request that would be refused anyway gets 429 if the key has no units left.
func TestDenialComesBeforeStaticRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{})
		for range 10 {
			r.request(t, "POST", "/templates", free, nil).wantError(t, contract.Forbidden)
		}
		r.request(t, "POST", "/templates", free, nil).wantError(t, contract.RateLimitExceeded)
	})
}

// A key that is revoked in the gateway's policy does not pass, even if the node allows it.
func TestStricterPolicyCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{node: policy.Default(), upstream: func(http.ResponseWriter, *http.Request) {
			t.Error("the upstream was asked")
		}})
		r.request(t, "GET", "/", revoked, nil).wantError(t, contract.InvalidAPIKey)
		r.request(t, "POST", "/run", suspended, nil).wantError(t, contract.Forbidden)
		if n := r.inUse(t, suspended); n != 0 {
			t.Errorf("%d runs in use", n)
		}
	})
}

func TestDirectoryOfTheGatewayNamesTheTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{node: policy.Default()})
		if got := r.request(t, "GET", "/", pro, nil).number(t, contract.HeaderLimit); got != 60 {
			t.Errorf("limit is %d, want 60", got)
		}
	})
}

// A node that lost a key's history with --when-lost half decides by half its limit.
func TestHalvedLimitIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{limiter: func(c *client.Client) gateway.Limiter { return halvingLimiter{c} }})
		if got := r.request(t, "GET", "/", free, nil).number(t, contract.HeaderLimit); got != 5 {
			t.Fatalf("limit is %d, want 5", got)
		}
	})
}

// deadLimiter is a client of a limiter that does not answer.
func deadLimiter(t *testing.T, p client.Policy) func(*client.Client) gateway.Limiter {
	return func(*client.Client) gateway.Limiter {
		l := clienttest.New(t)
		l.SetDown(true)
		return l.Client(client.WithPolicy(p))
	}
}

func TestLimiterOutOfReach(t *testing.T) {
	runInBubble(t, "closed", func(t *testing.T) {
		r := newRig(t, setup{limiter: deadLimiter(t, client.FailClosed)})
		for _, path := range []string{"/run", "/files", "/public"} {
			res := r.request(t, "POST", path, pro, nil)
			res.wantError(t, contract.ServiceUnavailable)
			if wait := res.number(t, contract.HeaderRetryAfter); wait < 30 || wait > 60 {
				t.Errorf("%s: Retry-After is %d, want 30 to 60", path, wait)
			}
			res.wantUncounted(t)
		}
	})
	runInBubble(t, "open", func(t *testing.T) {
		lease := make(chan string, 1)
		r := newRig(t, setup{
			limiter:  deadLimiter(t, client.FailOpen),
			upstream: func(_ http.ResponseWriter, r *http.Request) { lease <- r.Header.Get(gateway.LeaseHeader) },
		})
		res := r.request(t, "POST", "/run", pro, nil, header{gateway.LeaseHeader, "forged"})
		res.wantUncounted(t)
		if got := <-lease; res.status != 200 || got != "" {
			t.Errorf("status %d, lease %q", res.status, got)
		}
		r.request(t, "POST", "/templates", free, nil).wantError(t, contract.Forbidden)
		r.request(t, "GET", "/", revoked, nil).wantError(t, contract.InvalidAPIKey)
		r.request(t, "GET", "/", "", nil).wantError(t, contract.InvalidAPIKey)
	})
}

func TestAFailedCallRepeatsNoEarlierNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing failingLimiter
		r := newRig(t, setup{limiter: func(c *client.Client) gateway.Limiter {
			failing.Limiter = c
			return &failing
		}})
		r.request(t, "GET", "/", free, nil)
		failing.err = &client.Error{Code: contract.InternalError, Message: "for " + free}
		res := r.request(t, "GET", "/", free, nil)
		res.wantError(t, contract.InternalError)
		res.wantUncounted(t)
		if r.logs.count("the limiter rejected the call") != 1 || strings.Contains(r.logs.String(), free) {
			t.Errorf("log is %s", r.logs)
		}
	})
}
