package httpauth_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	key     = "sk_live_0123456789abcdef"
	revoked = "sk_live_revoked"
	banned  = "sk_live_suspended"
	token   = "0123456789abcdef0123456789abcdef"
)

// The SHA-256 hashes of the keys above.
const policyFile = `
tiers:
  free: {windows: [{limit: 2, per: 1m}], concurrent: 1}
  pro:  {windows: [{limit: 60, per: 1m}], concurrent: 2}
  none: {windows: [{limit: 60, per: 1m}], concurrent: none}
default_tier: free
keys:
  - {sha256: "%s", status: revoked}
  - {sha256: "%s", status: suspended}
`

const (
	limited   = `{"success":false,"error":"rate_limit_exceeded","message":"` + limitedMessage + "\"}\n"
	noSuchKey = `{"success":false,"error":"invalid_api_key","message":"` + invalidMessage + "\"}\n"
)

func TestAuth(t *testing.T) {
	r := start(t, nil)
	bearer := "Bearer " + key
	r.auth("", "Authorization", bearer).wants(t, 200, "", "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1", "X-RateLimit-Reset", "1800000060", "Retry-After", "",
		"Date", "Fri, 15 Jan 2027 08:00:00 GMT")
	r.wait(10 * time.Second)
	r.do(http.MethodPost, "/v1/auth", "", "X-Api-Key", key, "X-Request-Id", "req-7").wants(t, 200, "", "X-RateLimit-Remaining", "0", "X-Request-Id", "req-7",
		"Date", "Fri, 15 Jan 2027 08:00:10 GMT")
	r.wait(10 * time.Second)
	r.auth("", "Authorization", bearer).wants(t, 429, limited,
		"X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "0", "Retry-After", "40", "Content-Type", "application/json")
	r.wait(40 * time.Second)
	r.auth("", "authorization", "bearer "+key).wants(t, 200, "")

	r.auth("").wants(t, 401, noSuchKey,
		"X-RateLimit-Limit", "", "X-RateLimit-Remaining", "", "X-RateLimit-Reset", "", "WWW-Authenticate", `Bearer realm="api"`)
	r.auth("", "Authorization", "Basic dXNlcg==").wants(t, 401, noSuchKey)
	r.auth("", "X-Api-Key", strings.Repeat("k", 257)).wants(t, 401, noSuchKey)
	r.auth("", "X-Api-Key", "caf\xe9").wants(t, 401, noSuchKey)
	r.auth("?lease=1", "Authorization", "Bearer caf\xe9").wants(t, 401, noSuchKey)
	r.auth("", "Authorization", bearer, "X-Api-Key", "another").wants(t, 401, noSuchKey)
	r.auth("", "X-Api-Key", "one,two").wants(t, 401, noSuchKey)
	r.auth("", "X-Api-Key", revoked).wants(t, 401, noSuchKey)
	if a := r.auth("", "X-Api-Key", banned); a.status != 403 {
		t.Errorf("a suspended key: %+v", a)
	}
	for _, path := range []string{"/v1/nothing", "/v1%2Fauth"} {
		if a := r.do(http.MethodGet, path, "", "X-Api-Key", key); a.status != 404 || !strings.Contains(a.body, "not_found") {
			t.Errorf("%s is no path: %+v", path, a)
		}
	}
}

// For CGI applications X_Api_Key and X-Api-Key are the same header. A client once sent both, and the node counted one
// key while the API used the other.
func TestUnderscoresMakeNoOtherHeader(t *testing.T) {
	r := start(t, nil)
	for _, name := range []string{"X_Api_Key", "X-Api_key", "x_api-key"} {
		r.auth("", "X-Api-Key", "throwaway", name, key).wants(t, 401, noSuchKey)
		r.auth("", "Authorization", "Bearer throwaway", name, key).wants(t, 401, noSuchKey)
		r.auth("", "Authorization", "Bearer one"+name, name, "one"+name).wants(t, 200, "")
	}
	r.auth("", "X-Api-Key", "throwaway").wants(t, 200, "", "X-RateLimit-Remaining", "1")
}

// Request ids are logged. If a client sends its key as the request id, the log must not have it.
func TestNoLogTellsAKeyThatIsSentAsRequestID(t *testing.T) {
	log := new(logText)
	r := start(t, func(c *server.Config) {
		c.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	for _, id := range []string{key, "request-of-" + key + ".1"} {
		for range 3 {
			if a := r.auth("", "X-Api-Key", key, "X-Request-Id", id); strings.Contains(a.header.Get("X-Request-Id"), key) {
				t.Errorf("%s: the id is %q", id, a.header.Get("X-Request-Id"))
			}
			if a, _ := r.post("/v1/check", `{"key": "`+key+`"}`, "X-Request-Id", id); strings.Contains(a.header.Get("X-Request-Id"), key) {
				t.Errorf("%s: the id of JSON is %q", id, a.header.Get("X-Request-Id"))
			}
			if a, _ := r.post("/v1/check", `{"key": "`+key+`"}`, "X-Api-Key", key, "X-Request-Id", id); strings.Contains(a.header.Get("X-Request-Id"), key) {
				t.Errorf("%s: the id of JSON about it is %q", id, a.header.Get("X-Request-Id"))
			}
			if a, _ := r.post("/v1/check", `{"key": "a-tenant"}`, "X-Api-Key", key, "X-Request-Id", id); strings.Contains(a.header.Get("X-Request-Id"), key) {
				t.Errorf("%s: the id of JSON about something else is %q", id, a.header.Get("X-Request-Id"))
			}
			r.wait(2 * time.Second) // each denial is due to be logged
		}
		r.auth("?lease=1", "X-Api-Key", key, "X-Request-Id", id)
		r.post("/v1/acquire", `{"key": "`+key+`", "run_id": "r", "ttl_ms": 30000}`, "X-Request-Id", id)
	}
	r.wait(2 * time.Second)
	r.post("/v1/check", `{"key": "`+key+`"}`, "X-Request-Id", "req-9")
	if text := log.String(); strings.Contains(text, key) || !strings.Contains(text, "msg=denied") || !strings.Contains(text, "request_id=req-9") {
		t.Errorf("the log has the key, or no denials: %s", text)
	}
}

func TestCallersWithATokenSetTierAndCost(t *testing.T) {
	r := start(t, nil)
	r.auth("", "X-Api-Key", key).wants(t, 200, "", "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1")
	r.auth("", "X-Api-Key", key).wants(t, 200, "", "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "0")
	r.auth("", "X-Api-Key", key, "X-Sluice-Tier", "pro", "X-Sluice-Cost", "8", "X-Sluice-Token", token).
		wants(t, 200, "", "X-RateLimit-Limit", "60", "X-RateLimit-Remaining", "50")
	if a := r.auth("", "X-Api-Key", key, "X-Sluice-Tier", "gold", "X-Sluice-Token", token); a.status != 400 || !strings.Contains(a.body, "/tier") {
		t.Errorf("an unknown tier: %+v", a)
	}
	if a := r.auth("", "X-Api-Key", key, "X-Sluice-Cost", "-1", "X-Sluice-Token", token); a.status != 400 || !strings.Contains(a.body, "X-Sluice-Cost") {
		t.Errorf("a cost that is none: %+v", a)
	}
	if a := r.auth("", "X-Api-Key", key, "X-Sluice-Cost", "61", "X-Sluice-Tier", "pro", "X-Sluice-Token", token); a.status != 422 {
		t.Errorf("a cost above the limit: %+v", a)
	}
}

// Without tokens, a caller can only raise its own cost.
func TestCostCountsWithoutTokens(t *testing.T) {
	r := start(t, func(c *server.Config) { c.HTTPTokenFile = "" })
	for _, header := range [][2]string{{"X-Sluice-Tier", "pro"}, {"X-Sluice-Cost", "0"}} {
		for _, path := range []string{"", "?lease=1"} {
			if a := r.auth(path, "X-Api-Key", key, header[0], header[1], "X-Sluice-Token", token); a.status != 400 ||
				!strings.Contains(a.body, header[0]) || !strings.Contains(a.body, "--http-token-file") {
				t.Errorf("%s: %+v", header, a)
			}
		}
		r.auth("?deny_status=403", "X-Api-Key", key, header[0], header[1]).wants(t, 403, "", "X-RateLimit-Status", "400")
	}
	r.auth("", "X-Api-Key", key, "X-Sluice-Cost", "2").wants(t, 200, "", "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "0")
}

// A gateway that adds its cost to the client's header would otherwise lose it.
func TestRepeatedCostIsRejected(t *testing.T) {
	r := start(t, nil)
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, r.url+"/v1/auth", nil)
	req.Header = http.Header{"X-Api-Key": {key}, "X-Sluice-Token": {token}, "X-Sluice-Cost": {"1", "2"}}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	if resp.Body.Close(); resp.StatusCode != http.StatusBadRequest {
		t.Errorf("status %d", resp.StatusCode)
	}
}

// nginx passes on only 401 and 403, without a body. Headers have the status and body for the client.
func TestDenialsAreMirrored(t *testing.T) {
	r := start(t, nil)
	const query = "?deny_status=403"
	r.auth(query, "X-Api-Key", key).wants(t, 200, "", "X-RateLimit-Body", "", "X-RateLimit-Status", "")
	r.auth(query, "X-Api-Key", key).wants(t, 200, "")
	r.auth(query, "X-Api-Key", key).wants(t, 403, "",
		"X-RateLimit-Status", "429", "X-RateLimit-Body", strings.TrimSpace(limited), "Retry-After", "60", "X-RateLimit-Remaining", "0")
	r.auth(query).wants(t, 403, "", "X-RateLimit-Status", "401", "X-RateLimit-Body", strings.TrimSpace(noSuchKey),
		"WWW-Authenticate", `Bearer realm="api"`, "X-RateLimit-Limit", "")
	r.auth("?deny_status=401", "X-Api-Key", key).wants(t, 401, "", "X-RateLimit-Status", "429", "WWW-Authenticate", `Bearer realm="api"`)
	r.auth(query, "X-Api-Key", banned).wants(t, 403, "", "X-RateLimit-Status", "403")
	r.auth(query, "X-Api-Key", "caf\xe9").wants(t, 403, "", "X-RateLimit-Status", "401")
	r.auth(query, "X-Api-Key", key, "X-Sluice-Cost", "61", "X-Sluice-Tier", "pro", "X-Sluice-Token", token).wants(t, 403, "", "X-RateLimit-Status", "422")
	r.auth(query, "X-Api-Key", key, "X-Sluice-Cost", "many", "X-Sluice-Token", token).wants(t, 403, "", "X-RateLimit-Status", "400")
	r.auth(query, "X-Api-Key", key, "X-Sluice-Tier", "gold", "X-Sluice-Token", token).wants(t, 403, "", "X-RateLimit-Status", "400")
	if a := r.auth("?deny_status=429", "X-Api-Key", key); a.status != 400 {
		t.Errorf("a status that nginx does not pass on: %+v", a)
	}
}

func TestFullTableIsDeniedWithAWait(t *testing.T) {
	r := start(t, func(c *server.Config) { c.MaxKeys = 1 })
	r.auth("", "X-Api-Key", "first").wants(t, 200, "")
	a := r.auth("?deny_status=403", "X-Api-Key", "second")
	if wait := a.header.Get("Retry-After"); a.status != 403 || a.header.Get("X-RateLimit-Status") != "503" || wait < "30" || wait > "60" {
		t.Errorf("got %+v", a)
	}
}

func TestIETFHeaders(t *testing.T) {
	r := start(t, func(c *server.Config) { c.HTTPFields = true })
	r.auth("", "X-Api-Key", key).wants(t, 200, "", "RateLimit-Policy", `"60s";q=2;w=60`, "RateLimit", `"60s";a=1;w=60`)
}

// The IETF headers have whole seconds only. A window of 500 ms must not look like another of one second.
func TestIETFHeadersOfWindowsThatAreNoWholeSeconds(t *testing.T) {
	for windows, want := range map[string][2]string{
		"{limit: 5, per: 500ms}, {limit: 8, per: 1s}":    {`"500ms";q=5, "1s";q=8;w=1`, `"500ms";a=4;w=1, "1s";a=7;w=1`},
		"{limit: 5, per: 1500ms}, {limit: 8, per: 2s}":   {`"1500ms";q=5, "2s";q=8;w=2`, `"1500ms";a=4;w=2, "2s";a=7;w=2`},
		"{limit: 5, per: 10s}, {limit: 8, per: 10500ms}": {`"10s";q=5;w=10, "10500ms";q=8`, `"10s";a=4;w=10, "10500ms";a=7;w=11`},
	} {
		r := start(t, func(c *server.Config) {
			p, err := policy.Parse([]byte("tiers: {free: {windows: [" + windows + "], concurrent: 1}}"))
			if err != nil {
				t.Fatal(err)
			}
			c.HTTPFields, c.Policy = true, p
		})
		r.auth("", "X-Api-Key", key).wants(t, 200, "", "RateLimit-Policy", want[0], "RateLimit", want[1])
	}
}

func TestLeaseOverForwardAuth(t *testing.T) {
	r := start(t, nil)
	first := r.auth("?lease=1&ttl=10s", "X-Api-Key", key)
	lease := first.header.Get("X-RateLimit-Lease")
	first.wants(t, 200, "", "X-RateLimit-Remaining", "1")
	if lease == "" {
		t.Fatal("no lease")
	}
	if a := r.auth("?lease=1", "X-Api-Key", key); a.status != 429 || !strings.Contains(a.body, "concurrent runs") || a.header.Get("Retry-After") == "" || a.header.Get("X-RateLimit-Lease") != "" {
		t.Errorf("a run beyond the tier's: %+v", a)
	}
	r.do(http.MethodDelete, "/v1/leases/"+lease, "").wants(t, 204, "")
	second := r.auth("?lease=1&ttl=10s", "X-Api-Key", key)
	second.wants(t, 200, "", "X-RateLimit-Remaining", "0") // the denied run took no unit
	r.wait(70 * time.Second)
	third := r.auth("?lease=1&ttl=10s", "X-Api-Key", key)
	third.wants(t, 200, "")
	r.do(http.MethodDelete, "/v1/leases/"+second.header.Get("X-RateLimit-Lease"), "").wants(t, 204, "") // it was over: no error
	if a := r.do(http.MethodDelete, "/v1/leases/made-up", ""); a.status != 404 {
		t.Errorf("a made-up lease: %+v", a)
	}
	if a := r.auth("?lease=1&ttl=1h", "X-Api-Key", key); a.status != 400 || !strings.Contains(a.body, "ttl") {
		t.Errorf("a ttl out of range: %+v", a)
	}
}

func TestUndecidedIsNeverMirrored(t *testing.T) {
	h := newUndecided(t)
	for _, query := range []string{"", "?deny_status=403", "?lease=1"} {
		a := h.get(t, "/v1/auth"+query)
		if got := a.header.Get("X-RateLimit-Limit"); got != "" {
			t.Errorf("%q: the limit is %q, want none", query, got)
		}
		if wait := a.header.Get("Retry-After"); a.status != 503 || wait < "30" || wait > "60" || a.header.Get("X-RateLimit-Body") != "" {
			t.Errorf("%q: %+v", query, a)
		}
	}
}

// Waiting cannot help here, so the answer must not ask the client to retry.
func TestRunOfATierWithoutRunsIsForbidden(t *testing.T) {
	r := start(t, nil)
	r.auth("?lease=1", "X-Api-Key", key, "X-Sluice-Token", token, "X-Sluice-Tier", "none").wants(t, 403,
		`{"success":false,"error":"forbidden","message":"The tier of this API key has no concurrent runs."}`+"\n", "Retry-After", "")
}

// Only the gateway's clients see the error, so the log must have it too.
func TestRejectedTierIsLogged(t *testing.T) {
	var log logText
	r := start(t, func(c *server.Config) { c.Log, c.HTTPTokenFile = slog.New(slog.NewTextHandler(&log, nil)), "" })
	lines := func() int { return strings.Count(log.String(), "needs a token") }
	if r.auth("", "X-Api-Key", key); lines() != 0 {
		t.Errorf("nothing was rejected:\n%s", &log)
	}
	for range 3 {
		r.auth("", "X-Api-Key", key, "X-Sluice-Tier", "pro")
	}
	if lines() != 1 || !strings.Contains(log.String(), "start the nodes with --http-token-file") {
		t.Errorf("the log of three requests with a tier:\n%s", &log)
	}
	if strings.Contains(log.String(), token) || strings.Contains(log.String(), key) {
		t.Errorf("the log has a token or a key:\n%s", &log)
	}
}
