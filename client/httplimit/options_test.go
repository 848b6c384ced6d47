package httplimit_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
)

func TestKeyFrom(t *testing.T) {
	const key = "sk_live_0123456789abcdef"
	l := clienttest.New(t)
	var customerID string
	h := limited(t, l.Client(), httplimit.Config{
		KeyFrom: []httplimit.KeySource{
			httplimit.FromBasicUser(), httplimit.FromScheme("Token"), httplimit.FromHeader("X-Auth-Token"),
			httplimit.FromQuery("api_key"), httplimit.FromTrustedHeader("X-Customer-Id"),
		},
		KeyPrefixes: []string{"sk_live_"}, TrustedProxies: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")},
	}, func(_ http.ResponseWriter, r *http.Request) { customerID = r.Header.Get("X-Customer-Id") })

	for _, c := range []struct{ peer, query, header, value, wantKey string }{
		{query: "api_key=" + key, header: "X-Request-Id", value: "a-" + key, wantKey: key},
		{header: "Authorization", value: "token " + key, wantKey: key},
		{header: "Authorization", value: "Basic c2tfbGl2ZV9hOg==", wantKey: "sk_live_a"},
		{header: "X-Auth-Token", value: key, wantKey: key},
		{peer: "10.1.1.1:9", header: "X-Customer-Id", value: "42", wantKey: "42"},
		{query: "api_key=" + key, header: "X-Customer-Id", value: "42", wantKey: key},
		{header: "X-Customer-Id", value: "42"},
		{header: "Authorization", value: "Bearer " + key},
		{query: "api_key=" + key + "&api_key=sk_live_b", header: "X-Request-Id", value: key},
	} {
		r := httptest.NewRequest(http.MethodGet, "/?"+c.query, nil)
		r.RemoteAddr, customerID = c.peer, ""
		r.Header.Set(c.header, c.value)
		before := len(l.Requests())
		w := serve(h, r)
		switch asked := l.Requests()[before:]; {
		case strings.Contains(w.Header().Get("X-Request-Id"), key):
			t.Errorf("%+v: the request ID has the key", c)
		case c.wantKey == "" && (w.Code != http.StatusUnauthorized || w.Header().Get("WWW-Authenticate") != `Basic realm="api"`):
			t.Errorf("%+v: status %d, %v", c, w.Code, w.Header())
		case c.wantKey != "" && (len(asked) != 1 || asked[0].Key != c.wantKey || (customerID != "") != (c.wantKey == "42")):
			t.Errorf("%+v: asked about %+v, and the handler got the ID %q", c, asked, customerID)
		}
	}
}

func TestCharge(t *testing.T) {
	l := clienttest.New(t)
	l.LimitMeter(apiKey, "calls", 100)
	cfg := taking(apiKey, client.Meter("calls", 1))
	cfg.Charge = httplimit.Charge{Meters: []string{"calls"}, Statuses: []string{"2xx", "404"}, Except: []string{"204"}}
	cfg.RunID = func(*http.Request) string {
		t.Error("RunID was called for a request that is no run")
		return ""
	}
	var cancel context.CancelFunc
	h := limited(t, l.Client(), cfg, func(w http.ResponseWriter, r *http.Request) {
		if httplimit.LeaseFromContext(r.Context()) != nil {
			t.Error("the handler has a lease")
		}
		switch outcome := r.Header.Get("Outcome"); outcome {
		case "nothing":
		case "panic":
			panic("bug")
		case "aborted", "left and aborted":
			w.Write([]byte("the first bytes"))
			if outcome != "aborted" {
				cancel()
			}
			panic(http.ErrAbortHandler)
		case "whole", "part":
			w.Header().Set("Content-Length", "5")
			w.Write([]byte(outcome))
		case "grpc":
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", "13")
		case "left":
			cancel()
			w.WriteHeader(http.StatusInternalServerError)
		default:
			status, _ := strconv.Atoi(outcome)
			w.WriteHeader(status)
		}
	})
	for outcome, want := range map[string]uint32{
		"200": 1, "202": 1, "204": 0, "404": 1, "500": 0, "nothing": 1, "panic": 0, "grpc": 0, "left": 1,
		"aborted": 0, "left and aborted": 1, "whole": 1, "part": 0,
	} {
		before := l.MeterUsed(apiKey, "calls")
		func() {
			defer func() { _ = recover() }()
			var ctx context.Context
			ctx, cancel = context.WithCancel(t.Context())
			defer cancel()
			r := request(http.MethodGet).WithContext(ctx)
			r.Header.Set("Outcome", outcome)
			serve(h, r)
		}()
		if got := l.MeterUsed(apiKey, "calls") - before; got != want || len(l.Runs(apiKey)) > 0 {
			t.Errorf("%s: charged %d, want %d; runs: %v", outcome, got, want, l.Runs(apiKey))
		}
	}
}

func TestInvalidOptions(t *testing.T) {
	l := clienttest.New(t).Client()
	key := httplimit.Bearer()
	from := func(s httplimit.KeySource) []httplimit.KeySource { return []httplimit.KeySource{s} }
	for want, cfg := range map[string]httplimit.Config{
		"can't be combined":         {Key: key, KeyFrom: from(httplimit.FromBearer())},
		"KeyFrom[0]: names no":      {KeyFrom: from(httplimit.KeySource{})},
		"KeyFrom[0]: must be":       {KeyFrom: from(httplimit.FromHeader("a b"))},
		"TrustedProxies":            {KeyFrom: from(httplimit.FromTrustedHeader("X-Id"))},
		"OnDenial must take":        {Key: key, OnDenial: client.Meter("lockout", 0)},
		"Charge needs":              {Key: key, Charge: httplimit.Charge{Meters: []string{"calls"}}},
		"Charge.Statuses[0]: must":  {Key: key, Charge: httplimit.Charge{Meters: []string{"calls"}, Statuses: []string{"ok"}}},
		"Config.Charge.Meters[0]: ": {Key: key, Charge: httplimit.Charge{Meters: []string{"requests"}, Except: []string{"5xx"}}},
	} {
		if _, err := httplimit.New(l, cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
