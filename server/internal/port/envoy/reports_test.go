package envoy_test

import (
	"fmt"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

func TestAReportAfterACostOfOneTakesWhatIsLeft(t *testing.T) {
	r := startWithRules(t, budgets, "")
	r.rules(t, "ok: ok 99/100", descriptor("user", "a"))
	r.rules(t, "ok: ok 39/100", hits(60, "user", "a"))
	r.rules(t, "ok: ok 38/100", descriptor("user", "a"))
	r.limit(t, 60, descriptor("user", "a")) // the cost is in the request
	r.rules(t, "OVER: OVER 0/100", descriptor("user", "a"))

	// Another value of the same rule has had no cost of 1.
	r.rules(t, "ok: ok 40/100", hits(60, "user", "b"))
	r.rules(t, "OVER: OVER 0/100", hits(60, "user", "b"))
	r.rules(t, "ok: ok 0/100", hits(40, "user", "b"))

	r.rules(t, "ok: ok 99/100", descriptor("trial", "a"))
	r.rules(t, "ok: ok 0/100", hits(500, "trial", "a"))
	r.rules(t, "ok: ok 0/100", descriptor("trial", "a"))

	withLimit := func(n int) *commonv3.RateLimitDescriptor {
		d := hits(n, "tokens", "a")
		d.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 10, Unit: typev3.RateLimitUnit_HOUR}
		return d
	}
	r.rules(t, "ok: ok 9/10", withLimit(1))
	r.rules(t, "OVER: OVER 0/10", withLimit(11))
	r.rules(t, "OVER: OVER 0/10", withLimit(1))
}

func TestAReportMayComeLongAfterItsRequest(t *testing.T) {
	for delay, want := range map[time.Duration]string{59 * time.Minute: "OVER: OVER 0/100", time.Hour: "ok: ok 99/100"} {
		r := startWithRules(t, budgets, "")
		r.rules(t, "ok: ok 99/100", descriptor("user", "a"))
		r.wait(delay)
		r.rules(t, "OVER: OVER 0/100", hits(500, "user", "a"))
		r.rules(t, want, descriptor("user", "a"))
	}
}

func TestOneRequestDoesNotStarveRetries(t *testing.T) {
	r := startWithRules(t, budgets, "")
	r.rules(t, "ok: ok 99/100", descriptor("user", "a"))
	r.rules(t, "ok: ok 59/100", hits(40, "user", "a"))
	for range 60 { // only the first one takes what is left
		r.rules(t, "OVER: OVER 0/100", hits(70, "user", "a"))
		r.wait(time.Second)
	}
	r.rules(t, "ok: ok 60/100", hits(40, "user", "a"))
	r.rules(t, "OVER: OVER 0/100", hits(70, "user", "a"))
	r.rules(t, "ok: ok 0/100", hits(60, "user", "a"))
}

func TestAReportAfterACostOfOneCountsOnAllItsRules(t *testing.T) {
	for together, plain := range map[string]string{"false": "94", "true": "99"} {
		r := startWithRules(t, budgets, "{together: "+together+"}")
		r.rules(t, "ok: ok 99/100 ok 999/1000", descriptor("user", "a"), descriptor("team", "a"))
		r.limit(t, 0, hits(300, "user", "a"), hits(300, "team", "a"), hits(5, "plain", "a"))
		r.rules(t, "OVER: OVER 0/100", descriptor("user", "a"))
		r.rules(t, "ok: ok 698/1000", descriptor("team", "a"))
		r.rules(t, "ok: ok "+plain+"/100", descriptor("plain", "a"))
	}
}

// startWithKeys starts a node whose tiers allow 100 units a minute, and its organization 250.
func startWithKeys(t *testing.T) *rig {
	t.Helper()
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers:
  free: {windows: [{limit: 100, per: 1m}]}
  trial: {windows: [{limit: 100, per: 1m}], shadow: true}
  company: {windows: [{limit: 250, per: 1m}]}
default_tier: free
organizations: {acme: {tier: company}}
keys:
  - {sha256: '%s', tier: free, organization: acme}
  - {sha256: '%s', tier: free, organization: acme}
  - {sha256: '%s', tier: trial, organization: acme}
`, policy.HashKey("ann"), policy.HashKey("bob"), policy.HashKey("tim")))
	if err != nil {
		t.Fatal(err)
	}
	return start(t, func(c *server.Config) { c.Policy = p })
}

func acme(cost int) *commonv3.RateLimitDescriptor {
	return hits(cost, "api_key", "acme", "tier", "@organization")
}

func TestAKeyAndItsOrganizationEachTakeWhatTheyHaveLeft(t *testing.T) {
	r := startWithKeys(t)
	r.rules(t, "ok: ok 99/100", hits(1, "api_key", "ann"))
	r.rules(t, "ok: ok 98/100", hits(1, "api_key", "ann"))
	r.rules(t, "OVER: OVER 0/100", hits(150, "api_key", "ann"))
	r.rules(t, "ok: ok 98/250", acme(0))
	r.rules(t, "OVER: OVER 0/100", hits(50, "api_key", "ann")) // the key has nothing left
	r.rules(t, "ok: ok 48/250", acme(0))
	r.rules(t, "OVER: OVER 0/100", hits(10, "api_key", "ann")) // no request is waiting for its report
	r.rules(t, "ok: ok 47/250", hits(1, "api_key", "bob"))
	r.rules(t, "OVER: OVER 0/250", hits(60, "api_key", "bob"))
	r.rules(t, "OVER: OVER 0/250", acme(0))
}

func TestAReportCountsOnceForAnOrganization(t *testing.T) {
	r := startWithKeys(t)
	r.rules(t, "ok: ok 99/100 ok 99/100", hits(1, "api_key", "ann"), acme(1))
	r.limit(t, 0, hits(120, "api_key", "ann"), acme(120))
	r.rules(t, "ok: ok 129/250", acme(0))

	r.limit(t, 0, hits(1, "api_key", "tim")) // a dry run, which lets the organization count the report
	r.limit(t, 0, hits(110, "api_key", "tim"))
	r.rules(t, "ok: ok 18/250", acme(0))
}

func TestAnOrganizationCountsOnceAmongManyDescriptors(t *testing.T) {
	r := startWithKeys(t)
	all := []*commonv3.RateLimitDescriptor{acme(1), hits(1, "api_key", "ann")}
	for i := range 20 {
		all = append(all, hits(1, "api_key", fmt.Sprint("other", i)))
	}
	r.limit(t, 0, all...)
	r.rules(t, "ok: ok 249/250", acme(0))
	r.limit(t, 0, hits(1, "api_key", "ann"), hits(2, "api_key", "bob"), acme(10))
	r.rules(t, "ok: ok 239/250 ok 1/100", acme(0), hits(99, "api_key", "other"))
	r.rules(t, "ok: ok 98/100", hits(0, "api_key", "ann"))
}

func TestReportsOfAPIKeysTakeWhatIsLeft(t *testing.T) {
	r := startWithKeys(t)
	for cost, key := range []string{"a", "b"} {
		r.limit(t, 0, hits(cost, "api_key", key))
		r.rules(t, "OVER: ok OVER 0/100", descriptor("path", "/"), hits(500, "api_key", key))
		r.rules(t, "OVER: OVER 0/100", hits(cost, "api_key", key))
	}

	r.rules(t, "ok: ok 99/100", descriptor("api_key", "c", "tier", "trial"))
	r.rules(t, "ok: ok 0/100", hits(500, "api_key", "c", "tier", "trial"))
	r.rules(t, "ok: ok 0/100", descriptor("api_key", "c", "tier", "trial"))

	r.authorize(t, nil, "x-api-key", "d") // no report follows a request of another service
	r.rules(t, "OVER: OVER 99/100", hits(500, "api_key", "d"))
	r.rules(t, "ok: ok 98/100", descriptor("api_key", "d"))
}
