package envoy_test

import (
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

func startWithDryRun(t *testing.T) *rig {
	p, err := policy.Parse([]byte(`
tiers:
  pro: {windows: [{limit: 100, per: 1h}], concurrent: 5, meters: {search: [{limit: 2, per: 1h}]}}
  trial: {shadow: true, windows: [{limit: 1, per: 1h}], concurrent: 5, meters: {search: unlimited}}
default_tier: pro
`))
	if err != nil {
		t.Fatal(err)
	}
	return start(t, func(c *server.Config) { c.Policy, c.HTTPFields = p, true })
}

// valueOf returns the value of a header, whose name is in lower case.
func valueOf(headers []*corev3.HeaderValue, name string) string {
	for _, h := range headers {
		if strings.ToLower(h.GetKey()) == name {
			return h.GetValue()
		}
	}
	return ""
}

func TestShadowDescriptorHidesNoEnforcedLimit(t *testing.T) {
	r, trial := startWithDryRun(t), descriptor("api_key", "b", "tier", "trial")
	for _, want := range []string{`"3600s";a=99;w=3600`, `"3600s";a=98;w=3600`} {
		resp := r.limit(t, 1, trial, descriptor("api_key", "a"))
		headers := resp.GetResponseHeadersToAdd()
		if valueOf(headers, "x-ratelimit-limit") != "100" || valueOf(headers, "ratelimit") != want || resp.GetStatuses()[0].GetCurrentLimit() != nil {
			t.Errorf("got %v, want only the enforced limit, with %s", resp, want)
		}
	}
	if resp := r.limit(t, 1, trial); valueOf(resp.GetResponseHeadersToAdd(), "x-ratelimit-limit") != "1" || resp.GetStatuses()[0].GetCurrentLimit() == nil {
		t.Errorf("by itself: %v", resp)
	}
}

func TestShadowRuleHidesNoEnforcedRule(t *testing.T) {
	r := startWithRules(t, `
  - {key: enforced, rate_limit: {unit: hour, requests_per_unit: 100}}
  - {key: trial, shadow_mode: true, rate_limit: {unit: hour, requests_per_unit: 3}}
`, "")
	trial := descriptor("trial", "a")
	if resp := r.limit(t, 1, trial, descriptor("enforced", "a")); valueOf(resp.GetResponseHeadersToAdd(), "x-ratelimit-limit") != "100" {
		t.Errorf("with an enforced rule: %v", resp)
	}
	if resp := r.limit(t, 1, trial); valueOf(resp.GetResponseHeadersToAdd(), "x-ratelimit-limit") != "3" {
		t.Errorf("by itself: %v", resp)
	}
}

func TestDryRunLeavesTheAPIsHeadersAlone(t *testing.T) {
	r := startWithDryRun(t)
	for tier, want := range map[string]corev3.HeaderValueOption_HeaderAppendAction{
		"trial": corev3.HeaderValueOption_ADD_IF_ABSENT, "pro": corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
	} {
		actions := map[string]corev3.HeaderValueOption_HeaderAppendAction{}
		for _, h := range r.authorize(t, map[string]string{"tier": tier}, "x-api-key", tier).GetOkResponse().GetResponseHeadersToAdd() {
			actions[strings.ToLower(h.GetHeader().GetKey())] = h.GetAppendAction()
		}
		if actions["x-ratelimit-limit"] != want || actions["ratelimit"] != want || actions["x-request-id"] != corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD {
			t.Errorf("%s: got %v, want %v for the limits", tier, actions, want)
		}
	}
}

func TestMetadataSaysWhetherAllLimitsAreADryRun(t *testing.T) {
	r, trial := startWithDryRun(t), descriptor("api_key", "b", "tier", "trial")
	for name, c := range map[string]struct {
		metadata *structpb.Struct
		want     bool
	}{
		"ext_authz, dry run":  {r.authorize(t, map[string]string{"tier": "trial"}, "x-api-key", "c").GetDynamicMetadata(), true},
		"ext_authz, enforced": {r.authorize(t, nil, "x-api-key", "d").GetDynamicMetadata(), false},
		"ratelimit, dry run":  {r.limit(t, 1, trial).GetDynamicMetadata(), true},
		"ratelimit, both":     {r.limit(t, 1, trial, descriptor("api_key", "a")).GetDynamicMetadata(), false},
	} {
		if c.metadata.GetFields()["dry_run"].GetBoolValue() != c.want {
			t.Errorf("%s: got %v, want dry_run to be %t", name, c.metadata, c.want)
		}
	}
}

func TestIETFHeadersListMeters(t *testing.T) {
	r := startWithDryRun(t)
	const want = `ratelimit="3600s";a=99, "search.3600s";a=0 ratelimit-policy="3600s";q=100, "search.3600s";q=2 `
	for _, lease := range []string{"0", "1"} {
		route := map[string]string{"cost": "1;search=2", "lease": lease}
		allowed := r.authorize(t, route, "x-api-key", "key"+lease).GetOkResponse().GetResponseHeadersToAdd()
		denied := r.authorize(t, route, "x-api-key", "key"+lease).GetDeniedResponse().GetHeaders()
		for _, got := range []string{headerLine(allowed), headerLine(denied)} {
			got = strings.ReplaceAll(got, ";w=3600", "") // a denial by a reservation has a shorter Retry-After, and so no w
			if !strings.Contains(got, want) {
				t.Errorf("with lease=%s: %s", lease, got)
			}
		}
	}
}
