package httplimit_test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

// A fixedLimit allows every request, and reports the same numbers for requests and for tokens.
type fixedLimit struct {
	httplimit.Limiter
	limit  uint32
	shadow bool
}

func (l fixedLimit) Check(context.Context, client.CheckRequest) (client.Decision, error) {
	return client.Decision{
		Allowed: true, Exactness: client.Exact, Shadow: l.shadow, Limit: l.limit, Remaining: l.limit - 1,
		Meters: map[string]client.MeterState{"tokens": {Limit: l.limit, Remaining: l.limit - 1}},
	}, nil
}

var (
	enforced = fixedLimit{limit: 100}
	shadow   = fixedLimit{limit: 3, shadow: true}
)

func withTokens(units uint32) httplimit.Config {
	cfg := config()
	cfg.Meters = func(*http.Request) client.Meters { return client.Meter("tokens", units) }
	return cfg
}

// nested wraps next in a middleware for each limit, of which the first is the outermost.
func nested(t *testing.T, next http.HandlerFunc, limits ...fixedLimit) http.HandlerFunc {
	for _, l := range slices.Backward(limits) {
		next = limited(t, l, withTokens(1), next).ServeHTTP
	}
	return next
}

// shown returns the remaining requests and tokens with their limits, and whether h has X-RateLimit-Reset.
func shown(h http.Header) string {
	get := func(name string) string { return strings.Join(h.Values("X-RateLimit-"+name), "+") }
	text := get("Remaining") + "/" + get("Limit") + ", tokens " + get("Remaining-Tokens") + "/" + get("Limit-Tokens")
	if h.Get(contract.HeaderReset) != "" {
		text += ", reset"
	}
	return text
}

func wantShown(t *testing.T, api http.Handler, want string) {
	t.Helper()
	if got := shown(served(t, api).Header); got != want {
		t.Errorf("the headers show %q, want %q", got, want)
	}
}

func TestNestedMiddlewaresPreferAnEnforcedLimit(t *testing.T) {
	wantShown(t, nested(t, nil, enforced, shadow), "99/100, tokens 99/100, reset")
	wantShown(t, nested(t, nil, shadow, enforced), "99/100, tokens 99/100, reset")
	wantShown(t, nested(t, nil, shadow, fixedLimit{limit: 100}, fixedLimit{limit: 50}), "49/50, tokens 49/50, reset")
	wantShown(t, nested(t, nil, fixedLimit{limit: 9, shadow: true}, shadow), "2/3, tokens 2/3, reset")
}

func TestTheCallersRequestIsUnchanged(t *testing.T) {
	unchanged := func(next http.Handler) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			ctx, header := r.Context(), r.Header.Clone()
			if next.ServeHTTP(w, r); r.Context() != ctx || !maps.EqualFunc(r.Header, header, slices.Equal) {
				t.Errorf("the request now has the context %v and the headers %v", r.Context(), r.Header)
			}
		}
	}
	api := unchanged(nested(t, unchanged(reservingAPI(t, 1000, nil)), enforced))
	for _, id := range []string{"", apiKey} { // an ID that reveals the key is replaced
		r := request(http.MethodGet)
		r.Header.Set(contract.HeaderRequestID, id)
		if w := serve(api, r); w.Code != http.StatusNoContent {
			t.Errorf("got %d %s", w.Code, w.Body)
		}
	}
}

// applications returns the ways in which an application behind the limits can respond with a status and headers.
func applications(t *testing.T, status int, own map[string]string, limits ...fixedLimit) map[string]http.HandlerFunc {
	setOwn := func(w http.ResponseWriter) {
		for name, value := range own {
			w.Header().Set(name, value)
		}
	}
	respond := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hints/" {
			w.WriteHeader(http.StatusEarlyHints)
		}
		setOwn(w)
		w.WriteHeader(status)
	}
	upstream := httptest.NewServer(http.HandlerFunc(respond))
	t.Cleanup(upstream.Close)
	proxy := func(path string) http.HandlerFunc {
		to := &url.URL{Scheme: "http", Host: upstream.Listener.Addr().String(), Path: path}
		return (&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }}).ServeHTTP
	}
	onlyStatus := nested(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }, limits...)
	return map[string]http.HandlerFunc{
		"handler":           nested(t, respond, limits...),
		"proxy":             nested(t, proxy(""), limits...),
		"proxy after hints": nested(t, proxy("/hints"), limits...),
		"earlier middleware": func(w http.ResponseWriter, r *http.Request) {
			setOwn(w)
			onlyStatus(w, r)
		},
	}
}

func TestTheApplicationsHeadersStay(t *testing.T) {
	// The application's limit is the same as the middleware's.
	of100 := map[string]string{contract.HeaderLimit: "100", "X-RateLimit-Remaining-Tokens": "500"}
	of3 := map[string]string{contract.HeaderLimit: "3", contract.HeaderRemaining: "3"}
	for name, c := range map[string]struct {
		status int
		own    map[string]string
		limits []fixedLimit
		want   string
	}{
		"a bare 429":            {429, nil, []fixedLimit{enforced}, "/, tokens 99/100"},
		"a 429":                 {429, of100, []fixedLimit{enforced}, "/100, tokens 500/100"},
		"a 429, nested":         {429, of100, []fixedLimit{{limit: 200}, shadow, enforced}, "/100, tokens 500/100"},
		"a dry run":             {200, of3, []fixedLimit{shadow}, "3/3, tokens 2/3"},
		"a dry run, nested":     {200, of3, []fixedLimit{shadow, shadow}, "3/3, tokens 2/3"},
		"no limiter of its own": {200, nil, []fixedLimit{shadow}, "2/3, tokens 2/3, reset"},
	} {
		for way, api := range applications(t, c.status, c.own, c.limits...) {
			t.Run(name+"/"+way, func(t *testing.T) { wantShown(t, api, c.want) })
		}
	}
}

// reservingAPI returns an API whose requests reserve a cost of 10 out of 100, and 200 tokens out of so many.
func reservingAPI(t *testing.T, tokens uint32, next http.HandlerFunc) http.Handler {
	l := clienttest.New(t)
	l.Limit(apiKey, 100)
	l.LimitMeter(apiKey, "tokens", tokens)
	cfg := withTokens(200)
	cfg.Cost = func(*http.Request) uint32 { return 10 }
	cfg.Reserve = func(*http.Request) bool { return true }
	cfg.Charge = httplimit.Charge{Meters: []string{"tokens"}, Except: []string{"5xx"}}
	return limited(t, l.Client(), cfg, next)
}

func reports(cost, tokens uint32) http.HandlerFunc {
	return func(_ http.ResponseWriter, r *http.Request) {
		httplimit.SetCost(r.Context(), cost)
		httplimit.SetMeter(r.Context(), "tokens", tokens)
	}
}

func TestTheHeadersIncludeWhatIsReported(t *testing.T) {
	modelSays := func(kind, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			res := &http.Response{StatusCode: 200, Header: http.Header{"Content-Type": {kind}}, Body: io.NopCloser(strings.NewReader(body))}
			httplimit.SettleUsage(r.Context(), "tokens", res)
			read := make([]byte, len(body))
			io.ReadFull(res.Body, read)
			w.Write(read)
		}
	}
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		want    string
	}{
		"nothing":        {nil, "90/100, tokens 800/1000, reset"},
		"less":           {reports(1, 42), "99/100, tokens 958/1000, reset"},
		"over the limit": {reports(500, 5000), "0/100, tokens 0/1000, reset"},
		"before the body": {func(w http.ResponseWriter, r *http.Request) {
			reports(1, 42)(w, r)
			io.WriteString(w, "done")
		}, "99/100, tokens 958/1000, reset"},
		"after early hints": {func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusEarlyHints)
			clear(w.Header())
			reports(1, 42)(w, r)
		}, "99/100, tokens 958/1000, reset"},
		"the handler's own header": {func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(contract.HeaderRemaining, "90")
			reports(1, 42)(w, r)
		}, "90/100, tokens 958/1000, reset"},
		"a free status":      {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(502) }, "90/100, tokens 1000/1000, reset"},
		"a model's response": {modelSays("application/json", `{"usage":{"total_tokens":42}}`), "90/100, tokens 958/1000, reset"},
		"an open stream":     {modelSays("text/event-stream", textEvent), "90/100, tokens 800/1000, reset"},
	} {
		t.Run(name, func(t *testing.T) { wantShown(t, reservingAPI(t, 1000, c.handler), c.want) })
	}
}

func TestNestedMiddlewaresShowTheTightestAfterAReport(t *testing.T) {
	for _, tokens := range [][2]uint32{{1000, 600}, {600, 1000}} {
		inner := reservingAPI(t, tokens[1], reports(1, 42))
		wantShown(t, reservingAPI(t, tokens[0], inner.ServeHTTP), "99/100, tokens 558/600, reset")
	}
	// The reservation is the tightest limit only until it is given back.
	other := fixedLimit{limit: 95}
	wantShown(t, nested(t, reservingAPI(t, 250, reports(1, 42)).ServeHTTP, other), "94/95, tokens 94/95, reset")
	wantShown(t, reservingAPI(t, 250, nested(t, reports(1, 42), other)), "94/95, tokens 94/95, reset")
}
