package httpauth_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

func TestShouldRetry(t *testing.T) {
	p, err := policy.Parse([]byte("{tiers: {pro: {windows: [{limit: 1, per: 121s}], concurrent: 1}}, default_tier: pro}"))
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, func(c *server.Config) { c.Policy = p })
	r.auth("", "X-Api-Key", "a").wants(t, 200, "", "X-Should-Retry", "")
	const check, run = `{"key": "a"}`, `{"key": "a", "run_id": "r", "ttl_ms": 1000, "request_cost": 1}`
	for _, want := range []struct{ wait, retry string }{{"121", "false"}, {"120", ""}} {
		answers := map[string]answer{}
		for _, path := range []string{"/v1/auth", "/v1/auth?deny_status=403", "/v1/auth?lease=1"} {
			answers[path] = r.do("GET", path, "", "X-Api-Key", "a")
		}
		for path, body := range map[string]string{
			"/v1/check": check, "/v1/check/all": `{"checks": [` + check + `]}`,
			"/v1/acquire": run, "/v1/acquire/all": `{"runs": [` + run + `]}`,
		} {
			answers[path], _ = r.post(path, body)
		}
		for path, a := range answers {
			if a.header.Get("Retry-After") != want.wait || a.header.Get("X-Should-Retry") != want.retry {
				t.Errorf("%s: got %+v, want %+v", path, a, want)
			}
		}
		r.wait(time.Second)
	}
}
