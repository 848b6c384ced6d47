package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

func TestARouteTakesFromAMeter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{})
		for _, want := range []int64{1, 0} {
			if res := r.request(t, "GET", "/search", free, nil); res.status != 200 || res.number(t, "X-RateLimit-Remaining-Search") != want {
				t.Errorf("status %d, %v", res.status, res.header)
			}
		}
		res := r.request(t, "GET", "/search", free, nil)
		if res.wantError(t, contract.RateLimitExceeded); !strings.Contains(res.header.Get("Access-Control-Expose-Headers"), "X-Ratelimit-Reset-Search") {
			t.Error(res.header)
		}
		if !strings.Contains(string(res.body), "for the search limit") {
			t.Errorf("the refusal does not name the meter: %s", res.body)
		}
		if left := r.left(t, free); left != 10 {
			t.Errorf("%d requests are left", left)
		}
	})
}

func TestARoutePassesErrorsAndKeepsTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		long := strings.Repeat(".", 100<<10)
		r := modelRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) { replying(418, req.Host+long)(w, req) }})
		if res := r.request(t, "GET", "/own", free, nil); res.status != 418 || "http://"+string(res.body) != r.url+long {
			t.Errorf("status %d, %.40s", res.status, res.body)
		}
		r.request(t, "GET", "/other", free, nil).wantError(t, contract.InvalidRequest)
	})
}

const providerKey = "provider-0123456789abcdef"

func withProviderKey(c *config.Config) { c.UpstreamKey = providerKey }

func TestTheUpstreamGetsItsOwnKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{config: withProviderKey, upstream: func(w http.ResponseWriter, req *http.Request) {
			if all := fmt.Sprint(req.Header, req.URL.Query()); strings.Contains(all, "sk_live_") {
				t.Errorf("the upstream got %s", all)
			}
			io.WriteString(w, req.Header.Get("Authorization")+"|"+req.Header.Get("X-Api-Key")+"|"+req.URL.RawQuery)
		}})
		for want, res := range map[string]result{
			"Bearer " + providerKey + "||a=1&b": r.request(t, "GET", "/x?a=1&key=sk%5Flive_test_free&b", free, nil, header{"Cookie", "k=" + free}, header{"Api-Key", free}),
			"|" + providerKey + "|":             r.request(t, "GET", "/x", "", nil, header{"X-Api-Key", free}, header{"Authorization", "Bearer other"}),
			"||public":                          r.request(t, "GET", "/public?public", "", nil, header{"Authorization", "Bearer other"}, header{"X-Api-Key", "sk_live_!"}),
			"||trace":                           r.request(t, "TRACE", "/x?trace", free, nil),
		} {
			if string(res.body) != want {
				t.Errorf("got %s, want %s", res.body, want)
			}
		}
	})
}

func TestNobodySeesTheUpstreamsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{config: withProviderKey, upstream: func(w http.ResponseWriter, req *http.Request) {
			w.Header().Set("Location", "/login?key="+providerKey)
			replying(401, `{"error":{"message":"`+providerKey+` is wrong"}}`)(w, req)
		}})
		for _, path := range []string{chatPath, "/own"} {
			res := r.post(t, path, free, chat)
			if all := fmt.Sprint(res.header, string(res.body), r.logs.Lines("")); res.status != 401 || strings.Contains(all, providerKey) {
				t.Errorf("status %d, %s", res.status, all)
			}
		}
		if r.logs.count("the upstream returned 401") == 0 {
			t.Error("no warning")
		}
	})
}

// loadWithKey loads a configuration beside the files provider.key and policy.yaml.
func loadWithKey(t *testing.T, cfg, key string) (config.Config, error) {
	t.Helper()
	dir := t.TempDir()
	customers := followedPolicy + listed(pro, "pro")
	for name, text := range map[string]string{"gateway.yaml": cfg, "provider.key": key, "policy.yaml": customers} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return config.Open(filepath.Join(dir, "gateway.yaml")).Load()
}

func TestTheFileOfTheUpstreamsKey(t *testing.T) {
	const cfg = "policy: policy.yaml\nupstream_key_file: provider.key"
	for _, text := range []string{"sk-1", "sk-1\n", "\ufeffsk-1\r\n\r\n", "# ours\n \"sk-1\" ", "\xff\xfes\x00k\x00-\x001\x00\r\x00\n\x00"} {
		if c, err := loadWithKey(t, cfg, text); err != nil || c.UpstreamKey != "sk-1" {
			t.Errorf("%q: %q, %v", text, c.UpstreamKey, err)
		}
	}
	for _, c := range [][2]string{{cfg, ""}, {cfg, "sk-1\nsk-1"}, {cfg, "Bearer sk-1"}, {cfg, "API_KEY=sk-1"}, {"upstream_key_file: sk-1", ""}} {
		if _, err := loadWithKey(t, c[0], c[1]); err == nil || !strings.Contains(err.Error(), "upstream_key_file: must") || strings.Contains(err.Error(), "sk-1") {
			t.Errorf("%q: %v", c, err)
		}
	}
}

func TestTheFieldsOfMetersAndModels(t *testing.T) {
	c, err := loadWithKey(t, "routes: [{pattern: /, api: openai, usage: tokens, meters: {search: 2}, cost: 0, errors: pass, host: keep}]", "k")
	want := []route.Rule{{Pattern: "/", API: "openai", Usage: "tokens", Meters: map[string]uint32{"search": 2}, MetersOnly: true, Errors: route.PassErrors, Host: route.KeepHost}}
	if err != nil || !reflect.DeepEqual(c.Routes, want) {
		t.Fatalf("%+v, %v", c.Routes, err)
	}
	for _, text := range []string{"meter search]", "meter tokens]"} {
		if all := fmt.Sprint(c.Mistakes()); !strings.Contains(all, text) {
			t.Errorf("the warnings lack %q: %s", text, all)
		}
	}
	for fields, want := range map[string]string{
		"api: gemini":                           "api: must be openai or anthropic",
		"usage: tokens":                         "usage: needs api",
		"api: openai, usage: Tokens":            "usage: a meter's name",
		"api: openai, usage: a, meters: {a: 1}": "usage: this meter is also listed in meters",
		"meters: {requests: 1}":                 "meters: no meter can have the name requests",
		"meters: {a: -1}":                       "meters.a: must be from 1 to",
		"meters: {a: 1, a: 2}":                  "twice",
		"meters: [a]":                           "meters: must be a mapping",
		"meters: {a: 1}, unlimited: true":       "cannot have meters or usage",
		"errors: true":                          "errors: must be",
		"host: example.com":                     "host: must be keep or upstream",
	} {
		if _, err := loadWithKey(t, "routes: [{pattern: /, "+fields+"}]", ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", fields, err)
		}
	}
}

func TestTheUpstreamsKeyIsReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.Header.Get("Authorization")) }})
		f.write(t, "provider.key", "first")
		f.write(t, "gateway.yaml", followedConfig+"upstream_key_file: provider.key\n")
		f.hangUp()
		f.wantChanges(t, 1)
		f.write(t, "provider.key", "second")
		f.awaitPolls()
		f.wantChanges(t, 2)
		if got := f.request(t, "GET", "/", enterprise, nil).body; string(got) != "Bearer second" {
			t.Errorf("the upstream got %s", got)
		}
	})
}
