package envoy_test

import (
	"strings"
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
	r.authorize(t, nil, "x-api-key", "a")
	rules := startWithRules(t, "  - {key: a, rate_limit: {unit: hour, requests_per_unit: 1}}\n", "")
	rules.limit(t, 1, descriptor("a", ""))
	rules.wait(time.Hour - 121*time.Second)
	for _, wait := range []string{"121", "120"} {
		for name, got := range map[string]string{
			"ext_authz": headerLine(r.authorize(t, nil, "x-api-key", "a").GetDeniedResponse().GetHeaders()),
			"by key":    brief(r.limit(t, 1, descriptor("api_key", "a"))),
			"by rule":   brief(rules.limit(t, 1, descriptor("a", ""))),
		} {
			got = strings.ReplaceAll(got, ": ", "=")
			if !strings.Contains(got, "retry-after="+wait) || strings.Contains(got, "x-should-retry=false") != (wait == "121") {
				t.Errorf("%s with a wait of %s s: %s", name, wait, got)
			}
		}
		r.wait(time.Second)
		rules.wait(time.Second)
	}
}
