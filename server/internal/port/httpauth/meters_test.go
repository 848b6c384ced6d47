package httpauth_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/decide"
)

func startWithMeters(t *testing.T, changes ...func(*server.Config)) *rig {
	t.Helper()
	p, err := policy.Parse([]byte("tiers: {std: {windows: [{limit: 5}], concurrent: 1, meters: {tokens: [{limit: 100, per: 1h}], web-search: [{limit: 1}]}}}\ncall_limits: {}"))
	if err != nil {
		t.Fatal(err)
	}
	return start(t, func(c *server.Config) {
		c.Policy, c.HTTPFields = p, true
		for _, change := range changes {
			change(c)
		}
	})
}

func (r *rig) authWithCost(query, cost string) answer {
	r.t.Helper()
	return r.auth(query, "Authorization", "Bearer "+key, "X-Sluice-Token", token, "X-Sluice-Cost", cost)
}

func TestACostNamesMeters(t *testing.T) {
	r := startWithMeters(t)
	r.authWithCost("", "2;tokens=60").wants(t, 200, "", "X-RateLimit-Remaining", "3", "X-RateLimit-Limit-Web-Search", "",
		"X-RateLimit-Limit-Tokens", "100", "X-RateLimit-Remaining-Tokens", "40", "X-RateLimit-Reset-Tokens", "1800003600",
		"RateLimit-Policy", `"60s";q=5;w=60, "tokens.3600s";q=100;w=3600`, "RateLimit", `"60s";a=3;w=60, "tokens.3600s";a=40;w=3600`)
	r.authWithCost("", "0;web-search=1").wants(t, 200, "", "X-RateLimit-Remaining", "3", "X-RateLimit-Remaining-Web-Search", "0")
	r.authWithCost("?deny_status=403", "tokens=41").wants(t, 403, "",
		"X-RateLimit-Status", "429", "Retry-After", "3600", "X-RateLimit-Remaining", "40", "X-RateLimit-Remaining-Tokens", "40")
	r.auth("?deny_status=403", "Authorization", "Bearer "+key, "X-Sluice-Cost", "1;tokens=40", "X-Sluice-Token", "").wants(t, 403, "", "X-RateLimit-Status", "503")

	for cost, want := range map[string]string{
		"1;tokens":            "X-Sluice-Cost: must be 0 or a positive number, which meters may follow",
		"1;" + key + "=1":     "X-Sluice-Cost: a meter's name must be",
		"1;tokens=1,a=1":      "as in 1;tokens=2000;search=1",
		"1;tokens=101":        "costs more than the tier's tokens limit",
		"1;token=1":           "meter token is not known: the policy has tokens, web-search",
		"1;tokens=1000000001": "must be from 0 to 1000000000",
	} {
		if a := r.authWithCost("", cost); a.status != 400 && a.status != 422 || !strings.Contains(a.body, want) || strings.Contains(a.body, key) {
			t.Errorf("%s: %d %s, want %q", cost, a.status, a.body, want)
		}
	}
}

// The node has no cluster, and the lease is settled after its first time to live.
func TestARunOfAGatewayReservesMeters(t *testing.T) {
	r := startWithMeters(t)
	run := r.authWithCost("?lease=1&ttl=10s", "1;tokens=60")
	run.wants(t, 200, "", "X-RateLimit-Remaining-Tokens", "40", "RateLimit", `"60s";a=4;w=60, "tokens.3600s";a=40;w=3600`)
	denial := r.authWithCost("?lease=1&deny_status=403", "1;tokens=60")
	denial.wants(t, 403, "", "RateLimit", `"60s";a=4, "tokens.3600s";a=40`)
	if wait, _ := strconv.Atoi(denial.header.Get("Retry-After")); wait < 10 || wait > 20 {
		t.Errorf("Retry-After is %d, although only a reservation is in the way", wait)
	}
	lease := run.header.Get("X-RateLimit-Lease")
	r.post("/v1/renew", `{"leases": [{"lease_id": "`+lease+`", "ttl_ms": 60000}]}`)
	r.wait(30 * time.Second)
	if a, m := r.post("/v1/release", `{"lease_id": "`+lease+`", "meters": {"tokens": 10}}`); m["meters_settled"] != true || m["settled"] != false {
		t.Errorf("release: %s", a.body)
	}
	for path, more := range map[string]string{"/v1/check": "", "/v1/acquire": `, "run_id": "r", "ttl_ms": 1000`} {
		a, _ := r.post(path, `{"key": "`+key+`", "meters": {"tokens": 0}`+more+`}`)
		a.wants(t, 200, a.body, "X-RateLimit-Limit", "5", "X-RateLimit-Limit-Tokens", "100", "X-RateLimit-Remaining-Tokens", "90")
	}
}

func TestMetersOfLimitsInTheCallAreRenewed(t *testing.T) {
	const limits = "=60/1m,1000/1h;5;frames=100000/1m,2000000/1d;images=100/1h,1000/1d;pages=7/1m" // longer than a tier's name may be
	r := startWithMeters(t)
	a, run := r.post("/v1/acquire", `{"key": "a", "tier": "`+limits+`", "run_id": "r", "ttl_ms": 1000, "meters": {"images": 60}}`)
	a.wants(t, 200, a.body, "X-RateLimit-Remaining-Images", "40")
	lease := fmt.Sprintf(`"lease_id": %q`, run["lease_id"])
	for range 3 {
		r.wait(900 * time.Millisecond)
		r.post("/v1/renew", `{"leases": [{`+lease+`, "ttl_ms": 1000}]}`)
	}
	r.post("/v1/release", `{`+lease+`, "meters": {"images": 10, "pages": 2}}`)
	a, _ = r.post("/v1/check", `{"key": "a", "tier": "`+limits+`", "meters": {"images": 0, "pages": 0}}`)
	a.wants(t, 200, a.body, "X-RateLimit-Remaining-Images", "90", "X-RateLimit-Remaining-Pages", "5")
}

// The clock is virtual, because a slow machine can take longer than a call's deadline to parse this body.
func TestJSONWithTooManyMeters(t *testing.T) {
	var meters strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&meters, `"m%d":1,`, i)
	}
	body := `{"key": "a", "meters": {` + meters.String() + `"tokens":1}}`
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, io.Discard, func(alone cluster.Alone) decide.Cluster { return alone })
		conn := serveInMemory(t, s)()
		defer conn.Close()
		fmt.Fprintf(conn, "POST /v1/check HTTP/1.1\r\nHost: n\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		if resp.StatusCode != http.StatusUnprocessableEntity || !strings.Contains(string(text), "/meters: must have at most 8 meters") {
			t.Errorf("%d %s", resp.StatusCode, text)
		}
	})
}

func TestMetersCountWithoutTokens(t *testing.T) {
	r := startWithMeters(t, func(c *server.Config) { c.HTTPTokenFile = "" })
	r.auth("", "X-Api-Key", key, "X-Sluice-Cost", "1;tokens=40").wants(t, 200, "", "X-RateLimit-Remaining-Tokens", "60")
	if a := r.auth("", "X-Api-Key", key, "X-Sluice-Cost", "0;tokens=40"); a.status != 400 {
		t.Errorf("a cost of 0: %+v", a)
	}
}
