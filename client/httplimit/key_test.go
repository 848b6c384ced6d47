package httplimit_test

import (
	"net/http"
	"testing"

	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

func TestPreflightWithAKeyInItsQueryCostsNothing(t *testing.T) {
	limiter := clienttest.New(t)
	r := request(http.MethodOptions)
	r.URL.RawQuery = "key=abc"
	r.Header = http.Header{"Origin": {"https://app.example"}, "Access-Control-Request-Method": {"PUT"}}
	w := serve(limited(t, limiter.Client(), httplimit.Config{KeyFrom: []httplimit.KeySource{httplimit.FromQuery("key")}}, nil), r)
	if asked := limiter.Requests(); w.Code != http.StatusUnauthorized || len(asked) > 0 {
		t.Errorf("status %d after the calls %+v", w.Code, asked)
	}
}

func TestBearer(t *testing.T) {
	for name, test := range map[string]struct {
		prefixes []string
		headers  http.Header
		want     string // the key that is asked about; empty: 401
	}{
		"key":               {[]string{"sk_live_"}, http.Header{"Authorization": {"Bearer sk_live_1"}}, "sk_live_1"},
		"another prefix":    {[]string{"sk_live_"}, http.Header{"Authorization": {"Bearer sk_test_1"}}, ""},
		"no prefix":         {nil, http.Header{"Authorization": {"bearer abc"}}, "abc"},
		"X-Api-Key":         {nil, http.Header{"X-Api-Key": {"abc"}}, "abc"},
		"two headers":       {nil, http.Header{"Authorization": {"Bearer abc", "Bearer abc"}}, ""},
		"two different":     {nil, http.Header{"Authorization": {"Bearer abc"}, "X-Api-Key": {"def"}}, ""},
		"no authentication": {nil, http.Header{}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			limiter := clienttest.New(t)
			cfg := config()
			cfg.Key = httplimit.Bearer(test.prefixes...)
			r := request("GET")
			r.Header = test.headers
			w := serve(limited(t, limiter.Client(), cfg, nil), r)
			if test.want != "" {
				wantLimit(t, w.Header(), "10", "9")
			}
			if test.want == "" {
				wantNoLimit(t, w.Header())
				wantError(t, w, 401, contract.InvalidAPIKey)
				if got := w.Header().Get("WWW-Authenticate"); got != `Bearer realm="api"` {
					t.Errorf("WWW-Authenticate is %q", got)
				}
				return
			}
			if asked := limiter.Requests(); len(asked) != 1 || asked[0].Key != test.want {
				t.Errorf("asked %+v, want the key %s", asked, test.want)
			}
		})
	}
}

func TestFromBasicPassword(t *testing.T) {
	limiter := clienttest.New(t)
	cfg := config()
	cfg.Key, cfg.KeyFrom = nil, []httplimit.KeySource{httplimit.FromBasicPassword()}
	handler := limited(t, limiter.Client(), cfg, nil)
	withBasicAuth := func(user, password string) *http.Request {
		r := request("GET")
		r.SetBasicAuth(user, password)
		return r
	}
	wantError(t, serve(handler, withBasicAuth("sk_live_user", "")), 401, contract.InvalidAPIKey)
	w := serve(handler, withBasicAuth("api", "sk_live_1"))
	if asked := limiter.Requests(); w.Code >= 300 || len(asked) != 1 || asked[0].Key != "sk_live_1" {
		t.Errorf("status %d after the requests %+v, want one for the password", w.Code, asked)
	}
}

// Request ids are logged, also by nodes, and so must not have the API key in them.
func TestRequestIDIsNoKey(t *testing.T) {
	limiter := clienttest.New(t)
	own := config()
	own.Key = func(r *http.Request) (string, string, error) { return r.Header.Get("X-Own"), "", nil }
	bearer := config()
	bearer.Key = httplimit.Bearer()
	for header, cfg := range map[string]httplimit.Config{"X-Own": own, "X-Api-Key": bearer} {
		r := request("GET")
		r.Header = http.Header{header: {"sk_live_0123456789"}, "X-Request-Id": {"of-sk_live_0123456789"}}
		var seen string
		w := serve(limited(t, limiter.Client(), cfg, func(_ http.ResponseWriter, r *http.Request) { seen = r.Header.Get("X-Request-Id") }), r)
		asked := limiter.Requests()
		if id := w.Header().Get("X-Request-Id"); len(id) != 32 || seen != id || asked[len(asked)-1].RequestID != id {
			t.Errorf("%s: the id is %q for the client, %q for the handler; the limiter was asked %+v", header, id, seen, asked)
		}
	}
}
