package httplimit_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
)

func TestSharedCaching(t *testing.T) {
	limiter := clienttest.New(t).Client()
	for _, c := range readSharedCases(t).Caching {
		cfg := httplimit.Config{Key: func(*http.Request) (string, string, error) { return c.Keys[0], "", nil }}
		if len(c.Keys) > 1 {
			cfg.Also = func(*http.Request) []client.CheckRequest { return []client.CheckRequest{{Key: c.Keys[1]}} }
		}
		r := request("GET")
		r.Header.Del("Authorization")
		got := serve(limited(t, limiter, cfg, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Del("Vary")
			for _, header := range c.Sent {
				w.Header().Add(header[0], header[1])
			}
			w.WriteHeader(c.Status)
		}), r).Result().Header
		for name, want := range c.Headers {
			if !isShared(got.Values(name), want) {
				t.Errorf("%s: %s is %q", c.Name, name, got.Values(name))
			}
		}
	}
}

func TestResponseIsPrivateHoweverItBegins(t *testing.T) {
	limiter := clienttest.New(t).Client()
	cfg := httplimit.Config{KeyFrom: []httplimit.KeySource{httplimit.FromHeader("Authorization"), httplimit.FromHeader("x-token"), httplimit.FromQuery("key")}}
	for name, begin := range map[string]func(http.ResponseWriter){
		"nothing": func(http.ResponseWriter) {},
		"Write":   func(w http.ResponseWriter) { io.WriteString(w, "export") },
		"Flush":   func(w http.ResponseWriter) { http.NewResponseController(w).Flush() },
		"Copy":    func(w http.ResponseWriter) { io.Copy(w, io.LimitReader(strings.NewReader("export"), 6)) },
	} {
		got := serve(limited(t, limiter, cfg, func(w http.ResponseWriter, _ *http.Request) {
			if w.Header().Get("Cache-Control") == "" {
				w.Header().Set("Cache-Control", "public, max-age=60")
			}
			w.Header().Add("Vary", "Origin")
			begin(w)
		}), request("GET")).Result().Header
		if all := slices.Concat(got["Cache-Control"], got["Vary"]); !slices.Equal(all, []string{"private, max-age=60", "Authorization, X-Token, Origin"}) {
			t.Errorf("%s: Cache-Control and Vary are %q", name, all)
		}
	}
}

func TestNotModifiedGetsNoCachingHeaders(t *testing.T) {
	notModified := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotModified) }
	got := serve(limited(t, clienttest.New(t).Client(), config(), notModified), request("GET")).Result().Header
	if all := slices.Concat(got["Cache-Control"], got["Vary"]); len(all) > 0 {
		t.Errorf("Cache-Control and Vary are %q", all)
	}
}

// A middleware for addresses in front of the one for keys counts missing, rejected and unknown keys.
func TestNoKeyEscapesAnAddressLimit(t *testing.T) {
	const address = "ip:192.0.2.1"
	fake := clienttest.New(t)
	fake.Limit(address, 4)
	fake.Refuse("revoked", client.KeyRevoked)
	byKey := limited(t, fake.Client(), httplimit.Config{Key: httplimit.Bearer()}, func(http.ResponseWriter, *http.Request) {})
	byAddress := httplimit.Config{Key: func(*http.Request) (string, string, error) { return address, "", nil }}
	h := limited(t, fake.Client(), byAddress, byKey.ServeHTTP)
	for _, c := range []struct {
		key    string
		status int
	}{{"", 401}, {"revoked", 401}, {address, 401}, {"unknown-1", 200}, {"unknown-2", 429}} {
		r := request("GET")
		r.Header.Set("Authorization", "Bearer "+c.key)
		if got := serve(h, r).Code; got != c.status {
			t.Errorf("the key %q got %d, want %d", c.key, got, c.status)
		}
	}
}

func TestResponseToCredentialsIsPrivateUnderAnAddressLimit(t *testing.T) {
	cfg := httplimit.Config{Key: func(*http.Request) (string, string, error) { return "ip:192.0.2.1", "", nil }}
	h := limited(t, clienttest.New(t).Client(), cfg, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Cache-Control", "public") })
	for name, want := range map[string]string{"Authorization": "private", "X-Api-Key": "private", "Accept": "public"} {
		r := request("GET")
		r.Header = http.Header{name: {"anything"}}
		if got := serve(h, r).Result().Header.Get("Cache-Control"); got != want {
			t.Errorf("with %s, Cache-Control is %q, want %q", name, got, want)
		}
	}
}
