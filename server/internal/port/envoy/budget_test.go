package envoy_test

import (
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
)

const budgets = `
  - {key: user, rate_limit: {unit: minute, requests_per_unit: 100}}
  - {key: team, rate_limit: {unit: minute, requests_per_unit: 1000}}
  - {key: plain, rate_limit: {unit: minute, requests_per_unit: 100}}
  - {key: none, rate_limit: {unit: minute, requests_per_unit: 0}}
  - {key: trial, shadow_mode: true, rate_limit: {unit: minute, requests_per_unit: 100}}
`

func TestAReportTakesWhatIsLeftOfABudget(t *testing.T) {
	r := startWithRules(t, budgets, "")
	r.rules(t, "ok: ok 100/100", hits(0, "user", "a"))
	r.rules(t, "ok: ok 30/100", hits(70, "user", "a"))
	r.wait(20 * time.Second)
	r.rules(t, "OVER: OVER 0/100", hits(50, "user", "a"))
	if wait := header(r.rules(t, "OVER: OVER 0/100", hits(0, "user", "a")), "Retry-After"); wait != "40" {
		t.Errorf("the next request waits %s s, want 40", wait)
	}
	r.wait(40 * time.Second)
	r.rules(t, "ok: ok 70/100", hits(0, "user", "a")) // the report took 30, and no more

	r.limit(t, 4_000_000_000, descriptor("user", "b"), descriptor("plain", "b")) // hits of the request, above the whole limit
	r.rules(t, "OVER: OVER 0/100 ok 99/100", hits(0, "user", "b"), descriptor("plain", "b"))
	r.rules(t, "OVER: OVER 0/0", hits(0, "none", "a"))

	r.rules(t, "ok: ok 100/100", hits(0, "trial", "a"))
	r.rules(t, "ok: ok 0/100", hits(500, "trial", "a"))
	r.rules(t, "ok: ok 0/100", hits(0, "trial", "a"))

	r.wait(25 * time.Hour) // without a look the rule is no budget any more
	r.rules(t, "OVER: OVER 0/100", hits(500, "user", "a"))
	r.rules(t, "ok: ok 99/100", hits(1, "user", "a"))
}

func TestABudgetInTheRequest(t *testing.T) {
	r := startWithRules(t, budgets, "")
	brought := func(n int, key string) *commonv3.RateLimitDescriptor {
		d := hits(n, key, "a")
		d.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 10, Unit: typev3.RateLimitUnit_HOUR}
		return d
	}
	r.rules(t, "ok: ok 10/10", brought(0, "tokens"))
	r.rules(t, "OVER: OVER 0/10 OVER 0/10", brought(11, "tokens"), brought(11, "calls"))
	r.rules(t, "OVER: OVER 0/10 ok 9/10", brought(0, "tokens"), brought(1, "calls"))
}

func TestAReportCountsOnAllItsBudgets(t *testing.T) {
	for together, plain := range map[string]string{"false": "94", "true": "99"} {
		r := startWithRules(t, budgets, "{together: "+together+"}")
		r.rules(t, "ok: ok 100/100 ok 1000/1000", hits(0, "user", "a"), hits(0, "team", "a"))
		r.limit(t, 0, hits(300, "user", "a"), hits(300, "team", "a"), hits(5, "plain", "a"))
		r.rules(t, "OVER: OVER 0/100 ok 700/1000", hits(0, "user", "a"), hits(0, "team", "a"))
		r.rules(t, "ok: ok "+plain+"/100", hits(1, "plain", "a"))
	}
}

func TestRetriesPassOnRulesThatAreNoBudgets(t *testing.T) {
	r := startWithRules(t, budgets+"  - {key: retry, rate_limit: {unit: second, unit_multiplier: 6, requests_per_unit: 60}}\n", "")
	r.limit(t, 0, hits(0, "user", "a"))
	r.rules(t, "ok: ok 40/60", hits(20, "retry", "a"))
	refused := 0
	for refused < 80 && r.limit(t, 0, hits(50, "retry", "a")).GetOverallCode() != ratelimitv3.RateLimitResponse_OK {
		refused++
		r.wait(100 * time.Millisecond)
	}
	if refused != 60 {
		t.Errorf("refused %d times, want 60", refused)
	}
}
