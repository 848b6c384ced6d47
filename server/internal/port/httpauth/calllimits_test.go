package httpauth_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

// Limits may stand wherever a tier may, if the policy allows them.
func TestLimitsInTheCall(t *testing.T) {
	r := start(t, func(c *server.Config) {
		p, err := policy.Parse(fmt.Appendf(nil, policyFile+"call_limits: {limit: 100}\n", policy.HashKey(revoked), policy.HashKey(banned)))
		if err != nil {
			t.Fatal(err)
		}
		c.Policy = p
	})
	a, m := r.post("/v1/check", `{"key": "`+key+`", "tier": "=7/1m"}`)
	if d, _ := m["decision"].(map[string]any); a.status != 200 || d["limit"] != 7.0 || d["remaining"] != 6.0 {
		t.Errorf("check: %+v", a)
	}
	if a, _ := r.post("/v1/check", `{"key": "`+key+`", "tier": "=101/1m"}`); a.status != 422 || !strings.Contains(a.body, "call_limits allow up to 100") {
		t.Errorf("above the policy's: %+v", a)
	}
	a = r.auth("", "Authorization", "Bearer "+key, "X-Sluice-Token", token, "X-Sluice-Tier", "=7/1m")
	a.wants(t, 200, "", "X-Ratelimit-Limit", "7", "X-Ratelimit-Remaining", "5")
	a = r.auth("", "Authorization", "Bearer "+key, "X-Sluice-Token", "", "X-Sluice-Tier", "=7/1m")
	if a.header.Get("X-Ratelimit-Limit") == "7" {
		t.Error("a caller without a token chose its own limits")
	}
}
