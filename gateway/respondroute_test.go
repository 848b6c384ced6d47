package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/limiter/contract"
)

const respondRoutes = `
  - pattern: /balance
    respond:
      - headers: {Source: balance}
        body: '{"plan": ${tier}, "used": ${credits.used}, "left": ${remaining}, "quota": ${also:quota.requests.used}, "on": ${date}}'
      - {when: {tier: pro}, status: 203, body: "${requests.1s.limit} at ${time}"}
  - {pattern: /ping, cost: 5, respond: {body: "${requests.1m.used}"}}
  - {pattern: GET /usage, show: usage}
  - {pattern: /, meters: {credits: 1}}
`

func TestRespondShowsUsageInAnyFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, creditPolicy, creditRoutes+respondRoutes+`
on_denial: {lockout: 1}
responses: [{headers: {Source: all, Left: "${credits.remaining}"}, status: 418}]`)
		last := recording(&s)
		r := newRig(t, s)
		r.wantStatus(t, 200, "/port?p=1", free)
		for _, method := range []string{"GET", "POST", "DELETE"} {
			res := r.request(t, method, "/balance", free, nil)
			if want := `{"plan": "free", "used": 1, "left": 2, "quota": 1, "on": "2000-01-01"}`; res.status != 200 || string(res.body) != want {
				t.Errorf("%s: status %d, %s", method, res.status, res.body)
			}
			res.wantValues(t, "Source", "balance", "Left", "2", "Cache-Control", "no-store", "Content-Type", "application/json")
		}
		r.wantText(t, "/balance", pro, 203, "4 at 00:00:00").wantValues(t, "Left", "", "Content-Type", "text/plain; charset=utf-8")
		r.wantStatus(t, 418, "/balance", "").wantValues(t, "Source", "all") // errors use responses alone
		if last.URL.Path != "/port" || r.left(t, free) != 7 {
			t.Errorf("the upstream has got %s, and %d requests are left", last.URL, r.left(t, free))
		}
	})
}

func TestRespondCountsOnlyItsOwnCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, creditPolicy, creditRoutes+respondRoutes)
		s.at = nowhere
		r := newRig(t, s)
		r.wantStatus(t, 502, "/", pro) // from now on, forwarded requests are refunded
		r.wantText(t, "/ping", free, 200, "5")
		r.wantStatus(t, 429, "/ping", free)
		synctest.Wait()
		r.wantUsed(t, free, "credits", 0)
		if left := r.left(t, free); left != 3 {
			t.Errorf("%d requests are left", left)
		}
	})
}

func TestRespondIsLimitedAndNeedsTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cut := withOutage(t, plainRig, files(t, creditPolicy, "fail: open"+creditRoutes+respondRoutes))
		for range 10 {
			r.wantStatus(t, 200, "/balance", free)
		}
		r.wantStatus(t, 429, "/balance", free).wantErrorBody(t, contract.RateLimitExceeded)
		cut()
		r.wantStatus(t, 503, "/balance", pro)
		r.wantStatus(t, 503, "/ping", member)
	})
}

func TestPagesMayCallRespondWithAnyMethod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, respondRoutes+"cors: {origins: ['*']}")
		res := r.request(t, http.MethodOptions, "/balance", "", nil, header{"Origin", "https://a.example"}, header{"Access-Control-Request-Method", "PUT"})
		if res.wantValues(t, "Access-Control-Allow-Methods", "PUT", "Source", ""); res.status != 204 {
			t.Errorf("status %d", res.status)
		}
	})
}

func TestUsageDocumentHasTheAlsoLimitsOfTheCustomer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, respondRoutes+`
  - {pattern: /again, also: [{tier: quota, by: [customer]}, {tier: quota, by: [key]}]}
  - {pattern: /closed, tiers: [pro], also: [{tier: per-port, by: [customer]}]}
  - {pattern: /other, also: [{tier: per-port, by: [key], tiers: [pro]}]}`)
		entry := func(by string, used int) string {
			return fmt.Sprintf(`{"tier":"quota","by":["%s"],"windows":[{"limit":5,"period":"1h","used":%d,"remaining":%d,`+
				`"reset_seconds":3600,"reset_at":"2000-01-01T01:00:00Z"}],"meters":{}}`, by, used, 5-used)
		}
		// Without an organization, the customer is the key.
		for key, want := range map[string]string{free: entry("customer", 2), member: entry("customer", 2) + "," + entry("key", 1)} {
			r.wantStatus(t, 200, "/port?p="+key[13:], key)
			r.wantStatus(t, 200, "/again", key)
			if res := r.wantStatus(t, 200, "/usage", key); !strings.Contains(string(res.body), `"also":[`+want+`],"exact":`) {
				t.Errorf("%s: %s", key, res.body)
			}
		}
	})
}
