package gateway_test

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// lastDenial returns the object called field in the last of lines, without its quotes.
func lastDenial(lines []accessLine, field string) string {
	found := regexp.MustCompile(`"` + field + `":\{(.*?)\}`).FindStringSubmatch(lines[len(lines)-1].text)
	if found == nil {
		return ""
	}
	return strings.ReplaceAll(found[1], `"`, "")
}

func TestTheAccessLogNamesTheLimit(t *testing.T) {
	const roomy = "windows: [{limit: 99}], concurrent: 9"
	for _, c := range []struct {
		key, organization, path string
		requests                int
		want, wait              string
	}{
		{"windows: [{limit: 9}, {limit: 1, per: 1h}]", "", "/", 2, "rate_limited,subject:key,meter:requests,limit:1,window:1h", "3600"},
		{"windows: [{limit: 1, per: calendar_day}]", "", "/", 2, "rate_limited,subject:key,meter:requests,limit:1,window:calendar_day", "86400"},
		{"windows: [{limit: 1, per: 10s, burst: 2}]", "", "/", 3, "rate_limited,subject:key,meter:requests,limit:2,window:20s,kind:token_bucket", "10"},
		{roomy + ", meters: {search: [{limit: 3, per: 1h, fixed: true}]}", "", "/search", 2, "rate_limited,subject:key,meter:search,limit:3,window:1h,kind:fixed", "3600"},
		{roomy, "windows: [{limit: 2}]", "/", 3, "rate_limited,subject:organization,meter:requests,limit:2,window:1m", "60"},
		{roomy + ", meters: {search: [{limit: 9}, {limit: 3, per: 1h}]}", "", "/search", 2, "rate_limited,subject:key,meter:search,limit:3,window:1h", "3600"},
		{roomy, roomy + ", meters: {search: [{limit: 2}]}", "/search", 2, "rate_limited,subject:organization,meter:search,limit:2,window:1m", "60"},
		{roomy + ", meters: {search: [{limit: 1}]}", "", "/search", 1, "cost_exceeds_limit,subject:key,meter:search,limit:1,window:1m", ""},
		{"windows: [{limit: 4}]", "", "/costly", 1, "cost_exceeds_limit,subject:key,meter:requests,limit:4,window:1m", ""},
		{"windows: [{limit: 9}], concurrent: 2", "", "/run", 3, "concurrency_limited,subject:key,limit:2", "[0-9]+"},
		{roomy, "windows: [{limit: 9}], concurrent: 1", "/run", 2, "concurrency_limited,subject:organization,limit:1", "[0-9]+"},
		{roomy + ", meters: {tokens: [{limit: 115, per: calendar_month}]}", "", chatPath, 2, "rate_limited,subject:key,meter:tokens,limit:115,window:calendar_month", "[0-9]+"},
	} {
		for _, shadow := range []bool{false, true} {
			runInBubble(t, fmt.Sprint(c.want, shadow), func(t *testing.T) {
				organization := ""
				if c.organization != "" {
					organization = ", organization: acme"
				}
				p := mustParse(t, fmt.Sprintf("tiers: {own: {%s, shadow: %t}, team: {%s, shadow: %[2]t}, anonymous: {any_key: true, windows: [{limit: 1}]}}\n"+
					"default_tier: anonymous\norganizations: {acme: {tier: team}}\nkeys: [{sha256: %[4]q, tier: own%[5]s}]",
					wholePlan(c.key, "search", "tokens"), shadow, wholePlan(cmp.Or(c.organization, roomy), "search", "tokens"),
					policy.HashKey(pro), organization))
				r := newRig(t, setup{upstream: replying(http.StatusAccepted, "{}"), config: func(cfg *config.Config) {
					cfg.Policy, cfg.Routes = p, []route.Rule{
						{Pattern: "/search", Meters: map[string]uint32{"search": 2}}, {Pattern: "/costly", Cost: 5}, {Pattern: "/run", Run: true},
						{Pattern: chatPath, API: modelapi.OpenAI, Usage: "tokens"},
					}
				}})
				lines := r.logAccess(t)
				for range c.requests {
					r.post(t, c.path, pro, chat)
				}
				all, field, other, want := lines(), "denied_by", "would_deny_by", "^reason:"+c.want
				switch {
				case shadow:
					field, other, want = other, field, want+"(,retry_after_seconds:[0-9]+)?"
				case c.wait != "":
					want += ",retry_after_seconds:" + c.wait
				}
				if got := lastDenial(all, field); !regexp.MustCompile(want+"$").MatchString(got) || lastDenial(all, other) != "" {
					t.Errorf("got %s, want %s", all[len(all)-1].text, want)
				}
				if len(all) > 1 && lastDenial(all[:1], field) != "" {
					t.Errorf("an allowed request has %s", all[0].text)
				}
			})
		}
	}
}

func TestTheAccessLogNamesTheGatewaysOwnLimits(t *testing.T) {
	preflight := []header{{"Origin", "https://a.example"}, {"Access-Control-Request-Method", "GET"}}
	for _, c := range []struct {
		method, path, key, body string
		headers                 []header
		requests                int
		want                    string
	}{
		{"GET", "/public", "", "", nil, 6, "reason:rate_limited,subject:address,meter:requests,limit:5,window:1m,retry_after_seconds:60"},
		{"OPTIONS", "/", "", "", preflight, 601, "reason:preflights_limited,subject:address,limit:600,window:1m,retry_after_seconds:60"},
		{"GET", usagePath, free, "", nil, 11, "reason:usage_reads_limited,subject:key,limit:10,window:1s,retry_after_seconds:1"},
		{"POST", "/", free, strings.Repeat("x", 1025), nil, 1, "reason:body_too_large,subject:key,limit:1024"},
		{"GET", "/", suspended, "", nil, 1, "reason:key_suspended,subject:key"},
		{"GET", "/", revoked, "", nil, 1, "reason:key_revoked,subject:key"},
		{"GET", "/busy", free, "", nil, 1, ""}, // the upstream's own 429
	} {
		runInBubble(t, c.want, func(t *testing.T) {
			r := newRig(t, setup{
				config: func(c *config.Config) { addUsageRoute(c); c.CORS.Origins = []string{"*"} },
				upstream: func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/busy" {
						w.WriteHeader(http.StatusTooManyRequests)
					}
				},
			})
			lines := r.logAccess(t)
			for range c.requests {
				r.request(t, c.method, c.path, c.key, strings.NewReader(c.body), c.headers...)
			}
			if got := lastDenial(lines(), "denied_by"); got != c.want {
				t.Errorf("got %s", got)
			}
		})
	}
}

func TestTheAccessLogNamesTheAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cut := outageRig(t, &client.Allowance{PerKey: 1, Total: 9})
		lines := r.logAccess(t)
		cut()
		for range 3 {
			r.post(t, "/other", free, "")
		}
		if got := lastDenial(lines(), "denied_by"); !strings.HasPrefix(got, "reason:allowance_used_up,retry_after_seconds:") {
			t.Errorf("got %s", got)
		}
	})
}
