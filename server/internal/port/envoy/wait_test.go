package envoy_test

import (
	"strings"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
)

// header returns the value of a header of the answer, "" if there is none.
func header(resp *ratelimitv3.RateLimitResponse, name string) string {
	for _, h := range resp.GetResponseHeadersToAdd() {
		if strings.EqualFold(h.GetKey(), name) {
			return h.GetValue()
		}
	}
	return ""
}

func TestRulesGiveTheLongestWait(t *testing.T) {
	const rules = `
  - {key: second, rate_limit: {unit: second, requests_per_unit: 1}}
  - {key: hour, rate_limit: {unit: hour, requests_per_unit: 1}}
  - {key: never, rate_limit: {unit: second, requests_per_unit: 0}}
  - {key: shadow, shadow_mode: true, rate_limit: {unit: day, requests_per_unit: 1}}
  - {key: small, quota_mode: true, rate_limit: {unit: minute, requests_per_unit: 1}}
  - {key: large, quota_mode: true, rate_limit: {unit: day, requests_per_unit: 1}}
`
	for _, together := range []string{"false", "true"} {
		for _, c := range []struct{ used, asked, want string }{
			{"second hour", "second hour", "3600"},
			{"second hour", "hour second", "3600"},
			{"second hour", "never hour", ""},
			{"second shadow", "shadow second", "1"},
			{"small large", "large small", "60"},
			{"second small large", "large small second", "60"},
			{"hour small large", "hour large small", "3600"},
			// Without together the refused request takes the last unit of the hour.
			{"second", "hour second", map[string]string{"false": "3600", "true": "1"}[together]},
			{"second large", "large small second", "1"},
		} {
			r := startWithRules(t, rules, "{together: "+together+"}")
			ask := func(keys string) *ratelimitv3.RateLimitResponse {
				var all []*commonv3.RateLimitDescriptor
				for key := range strings.FieldsSeq(keys) {
					all = append(all, descriptor(key, "a"))
				}
				return r.limit(t, 0, all...)
			}
			ask(c.used)
			if resp := ask(c.asked); header(resp, "Retry-After") != c.want || resp.GetOverallCode() != ratelimitv3.RateLimitResponse_OVER_LIMIT {
				t.Errorf("together: %s, %v: %s", together, c, brief(resp))
			}
		}
	}
}

// A charge refuses until no more than its limit is used, which may be long after its oldest units have left.
func TestTheWaitOfACharge(t *testing.T) {
	r := startWithRules(t, "  - {key: tokens, rate_limit: {unit: minute, requests_per_unit: 100}}\n", "{charges: [{domain: api, rule: tokens}]}")
	r.limit(t, 0, hits(10, "tokens", "a"))
	r.wait(40 * time.Second)
	r.limit(t, 0, hits(200, "tokens", "a"))
	resp := r.rules(t, "OVER: OVER 0/100", hits(0, "tokens", "a"))
	if header(resp, "Retry-After") != "60" || resp.GetStatuses()[0].GetDurationUntilReset().AsDuration() != time.Minute {
		t.Error(brief(resp))
	}
}

func TestKeysGiveTheLongestWait(t *testing.T) {
	r := start(t, nil)
	pro, free := descriptor("api_key", "a", "tier", "pro"), descriptor("api_key", "b")
	r.limit(t, 10, pro)
	for i, want := range []string{"1", "60", "60"} { // the second request takes the last unit of free
		if resp := r.limit(t, 0, free, pro); header(resp, "Retry-After") != want {
			t.Errorf("request %d: %s", i+1, brief(resp))
		}
	}
}
