package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/limiter/contract"
)

var absentLimits = `
tiers:
  free: {meters: {search: [{limit: 2}], exports: none, tokens: none}, concurrent: none}
  pro: {windows: unlimited, meters: {search: unlimited, exports: unlimited, tokens: unlimited}, concurrent: unlimited}
  old: {windows: [{limit: 1000000000, per: 1s}], meters: {search: [{limit: 1000000000}], exports: none, tokens: none}, concurrent: 0}
  anonymous: {any_key: true, meters: {exports: none}}
  open: {any_key: true, windows: [{limit: 9}]}
  tenant: {any_key: true, concurrent: 1}
require_known_keys: true
organizations: {acme: {tier: free}}
keys:
` + listing(free, "tier: free") + listing(pro, "tier: pro") + listing(enterprise, "tier: old") +
	listing(member, "tier: pro, organization: acme") + listing(daily, "tier: free, meters: {exports: [{limit: 5}]}") +
	listing("ip:192.0.2.7", "tier: pro")

const absentRoutes = `
fail: open
anonymous: {tier: anonymous}
trusted_proxies: [127.0.0.1]
cors: {origins: ["*"]}
routes:
  - {pattern: GET /v1/usage, show: usage}
  - {pattern: /search, meters: {search: 1}}
  - {pattern: /export, meters: {exports: 1}, public: true}
  - {pattern: /run, run: true, also: [{tier: open, by: [customer]}]}
  - {pattern: /tenant, run: true, also: [{tier: tenant, by: [customer]}]}
  - {pattern: POST /v1/chat/completions, api: openai, usage: tokens}
  - {pattern: /}
`

func plainRig(t *testing.T, s setup) *rig {
	t.Helper()
	return newRig(t, s)
}

func TestWhatAPlanDoesNotIncludeIsForbidden(t *testing.T) {
	for _, nodesDown := range []bool{false, true} {
		t.Run(fmt.Sprint("nodes down: ", nodesDown), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var forwarded atomic.Int64
				s := files(t, absentLimits, absentRoutes)
				s.upstream = func(http.ResponseWriter, *http.Request) { forwarded.Add(1) }
				r, cut := withOutage(t, plainRig, s)
				if nodesDown {
					cut()
				}
				lines := r.logAccess(t)
				for _, c := range [][3]string{
					{"/export", free, "exports"}, {"/export", "", "exports"}, {"/export", member, "organization"},
					{"/run", free, "runs"}, {"/run", member, "organization"},
				} {
					res := r.wantStatus(t, http.StatusForbidden, c[0], c[1])
					if !strings.Contains(string(res.body), c[2]) || res.header.Get("Retry-After") != "" {
						t.Errorf("%v: %s %v", c, res.body, res.header)
					}
				}
				neverEnds, unblock := io.Pipe()
				defer unblock.Close()
				if res := r.request(t, "POST", chatPath, free, neverEnds); res.status != http.StatusForbidden || forwarded.Load() > 0 {
					t.Errorf("status %d, %d requests forwarded", res.status, forwarded.Load())
				}
				r.wantStatus(t, 200, "/export", pro)
				r.wantStatus(t, 200, "/export", daily)
				r.wantStatus(t, 200, "/export", "", header{"X-Forwarded-For", "192.0.2.7"})
				const want = `"denied_by":{"reason":"not_in_plan","subject":"organization","meter":"exports"}`
				if got := lines()[2].text; !strings.Contains(got, want) {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		})
	}
}

func TestAModelsMeterThatAPlanDoesNotInclude(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, absentLimits, absentRoutes+`
models:
  gratis: {input: 0, output: 0}
  paid: {input: 1, output: 1}
  rare: {input: 0, output: 0, meters: {requests: exports}}
`)
		s.upstream = replying(200, cachedUsage)
		r, cut := withOutage(t, plainRig, s)
		for range 2 {
			for model, want := range map[string]int{"gratis": 200, "paid": 403, "rare": 403} {
				if res := r.post(t, chatPath, free, chatWith(model)); res.status != want {
					t.Errorf("%s: status %d, want %d: %s", model, res.status, want, res.body)
				}
				if res := r.post(t, chatPath, pro, chatWith(model)); res.status != 200 {
					t.Errorf("%s without a limit: status %d: %s", model, res.status, res.body)
				}
			}
			cut()
		}
	})
}

func TestAbsentLimitsShowNoNumbers(t *testing.T) {
	const open = `{"tier":"open","by":["customer"],"windows":[` +
		`{"limit":9,"period":"1m","used":0,"remaining":9,"reset_seconds":0,"reset_at":"2000-01-01T00:00:00Z"}],"meters":{}}`
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, absentLimits, absentRoutes))
		for _, key := range []string{pro, enterprise} {
			for _, path := range []string{"/", "/search", usagePath} {
				res := r.wantStatus(t, 200, path, key)
				if text := fmt.Sprint(res.header); strings.Contains(text, "Ratelimit") {
					t.Errorf("%s %s: %s", key, path, text)
				}
				if want := `{"windows":[],"meters":{},"also":[` + open + `],"exact":true}` + "\n"; path == usagePath && string(res.body) != want {
					t.Errorf("%s: %s", key, res.body)
				}
			}
		}
		r.wantStatus(t, 200, "/search", free)
		if u := r.usage(t, free); len(u.Windows) != 0 || len(u.Meters) != 1 || u.Meters["search"][0].Used != 1 {
			t.Errorf("%+v", u)
		}
	})
}

func TestWrongKeysAndPreflightsStayLimitedWithoutWindows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, absentLimits, absentRoutes))
		for range 60 {
			r.wantStatus(t, http.StatusUnauthorized, "/", "sk_live_wrong")
		}
		r.wantStatus(t, http.StatusTooManyRequests, "/", "sk_live_wrong")
		r.wantStatus(t, 200, "/", pro)
		res := r.request(t, "OPTIONS", "/", "", nil, header{"Origin", "https://a.example"}, header{"Access-Control-Request-Method", "GET"})
		if limit := res.number(t, "X-RateLimit-Limit"); limit != 6000 {
			t.Errorf("preflights have the limit %d", limit)
		}
	})
}

func TestOnlyAnItemWithANumberTakesASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, absentLimits, absentRoutes)
		s.upstream = func(http.ResponseWriter, *http.Request) { time.Sleep(time.Second) }
		r := newRig(t, s)
		for path, want := range map[string]int{"/run": 200, "/tenant": http.StatusTooManyRequests} {
			first := make(chan int)
			go func() { first <- r.request(t, "GET", path, pro, nil).status }()
			time.Sleep(time.Second / 2)
			if second := r.request(t, "GET", path, pro, nil).status; <-first != 200 || second != want {
				t.Errorf("%s: the second run has status %d, want %d", path, second, want)
			}
		}
	})
}

// resetDay returns the day of the month in X-RateLimit-Reset.
func (r result) resetDay(t *testing.T) int {
	t.Helper()
	return time.Unix(r.number(t, "X-RateLimit-Reset"), 0).UTC().Day()
}

// lookupFiles returns a rig whose policy looks keys up in the result. If nodeIsLate is set, the node's
// lookups never end.
func lookupFiles(t *testing.T, policyText, gatewayText string, nodeIsLate bool) (*rig, *lookuptest.App) {
	t.Helper()
	app, network := new(lookuptest.App), newMemoryNetwork(t)
	with := func(app *lookuptest.App) string {
		return policyText + "key_lookup: {url: '" + app.Serve(t, listen(t, network)) + "'}\n"
	}
	s := files(t, with(app), gatewayText)
	if s.network = network; nodeIsLate {
		late := new(lookuptest.App)
		late.Override(lookuptest.Hang)
		s.node = mustParse(t, with(late))
	}
	return newRig(t, s), app
}

func TestAQuotaInAlsoFollowsTheBillingDay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, app := lookupFiles(t, `
tiers:
  pro: {windows: [{limit: 1000}]}
  quota: {any_key: true, windows: [{limit: 50, per: calendar_month}]}
organizations: {acme: {tier: pro, renews_on: 17}, plain: {tier: pro}}
default_tier: pro
keys:
`+listing(pro, "tier: pro, renews_on: 9")+listing(member, "tier: pro, organization: acme, renews_on: 5")+
			listing(daily, "organization: acme")+listing(free, "tier: pro, organization: plain, renews_on: 5"), `
routes:
  - {pattern: /customer, also: [{tier: quota, by: [customer, route]}]}
  - {pattern: /key, also: [{tier: quota, by: [customer, key]}]}
  - {pattern: /user, also: [{tier: quota, by: [{query: user}]}]}
  - {pattern: /all, also: [{tier: quota, by: [route]}]}
`, false)
		app.Set(customer, `{"tier": "pro", "renews_on": 12}`)
		app.Set(colleague, `{"tier": "pro", "renews_on": 3, "organization": {"id": "o1", "tier": "pro", "renews_on": 21}}`)
		for key, days := range map[string][2]int{pro: {9, 9}, member: {17, 5}, daily: {17, 17}, free: {1, 5}, customer: {12, 12}, colleague: {21, 3}} {
			for path, want := range map[string]int{"/customer": days[0], "/key": days[1], "/user": days[0], "/user?user=ann": 1, "/all": 1} {
				if got := r.wantStatus(t, 200, path, key).resetDay(t); got != want {
					t.Errorf("%s on %s renews on day %d, want %d", key, path, got, want)
				}
			}
		}
	})
}

func TestAListedKeyGetsFromItsLookupWhatItsEntryLeavesOut(t *testing.T) {
	const text = `
tiers:
  free: {windows: [{limit: 10}], max_body: 100}
  pro: {windows: [{limit: 600}, {limit: 50, per: calendar_month}], max_body: 10}
  team: {windows: [{limit: 3, per: calendar_month}]}
default_tier: free
call_limits: {limit: 1000}
keys:
`
	for name, c := range map[string]struct {
		entry, answer string
		limit         int64
		day           int // 0: the limit is no quota
	}{
		"a tier":                 {"name: A", `{"tier": "pro", "renews_on": 17, "quota": {"requests": 40}}`, 40, 17},
		"a tier below own":       {"windows: [{limit: 900}]", `{"tier": "pro", "renews_on": 17, "quota": {"requests": 40}}`, 40, 17},
		"only the day":           {"tier: pro", `{"tier": "free", "renews_on": 17}`, 50, 17},
		"a tier and limits":      {"name: A", `{"tier": "pro", "limits": "=7/1m"}`, 7, 0},
		"its organization":       {"name: A", `{"organization": {"id": "o", "tier": "pro", "renews_on": 9, "quota": {"requests": 30}}}`, 30, 9},
		"an organization on top": {"tier: pro", `{"organization": {"id": "o", "tier": "team", "renews_on": 9}}`, 3, 9},
		"not listed":             {"", `{"tier": "pro", "limits": "=900/1m", "renews_on": 4}`, 50, 4},
	} {
		for _, nodeIsLate := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, late node %t", name, nodeIsLate), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					keys := listing(free, "tier: free")
					if c.entry != "" {
						keys += listing(customer, c.entry)
					}
					r, app := lookupFiles(t, text+keys, "routes: [{pattern: /, tiers: [pro]}]", nodeIsLate)
					app.Set(customer, c.answer)
					for used := range int64(2) {
						res := r.request(t, "GET", "/", customer, nil)
						if res.wantPassed(t, c.limit, c.limit-used-1); c.day > 0 && res.resetDay(t) != c.day {
							t.Errorf("it renews on day %d, want %d", res.resetDay(t), c.day)
						}
					}
					if res := r.post(t, "/", customer, "more than ten bytes"); res.status != http.StatusRequestEntityTooLarge {
						t.Errorf("a large body gets %d", res.status)
					}
				})
			})
		}
	}
}

func TestCustomLimitsKeepAMaxBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, app := lookupFiles(t, "tiers: {free: {windows: [{limit: 10}], max_body: 10}}\ndefault_tier: free\ncall_limits: {}\n", "", false)
		app.Set(customer, `{"limits": "=900/1m"}`)
		r.post(t, "/", customer, "short").wantPassed(t, 900, 899)
		r.post(t, "/", customer, "more than ten bytes").wantError(t, contract.PayloadTooLarge)
	})
}

func TestAListedAddressKeepsTheTierOfAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, `
tiers:
  plan: {windows: [{limit: 500}]}
  anonymous: {any_key: true, windows: [{limit: 1}, {limit: 5, per: calendar_day}]}
  place: {any_key: true, windows: [{limit: 2}]}
default_tier: plan
keys:
`+listing(pro, "tier: plan")+listing("ip:192.0.2.1", "windows: [{limit: 100}]")+listing("ip:192.0.2.2", "name: Office"), `
anonymous: {tier: anonymous}
trusted_proxies: [127.0.0.1]
routes: [{pattern: /public, public: true}, {pattern: /, also: [{tier: place, by: [address]}]}]
`))
		raised, named := header{"X-Forwarded-For", "192.0.2.1"}, header{"X-Forwarded-For", "192.0.2.2"}
		r.request(t, "GET", "/public", "", nil, raised).wantPassed(t, 5, 4)
		r.request(t, "GET", "/public", "sk_live_unknown", nil, raised).wantPassed(t, 5, 3)
		r.request(t, "GET", "/", pro, nil, raised).wantPassed(t, 5, 2)
		r.request(t, "GET", "/", pro, nil, named).wantPassed(t, 2, 1)
		r.request(t, "GET", "/public", "", nil, named).wantPassed(t, 1, 0)
	})
}

func TestAGatewayOnlyWarnsAboutARouteThatNobodyCanUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, "tiers: {plan: {concurrent: none}}", "routes: [{pattern: /run, run: true}]"))
		r.logs.want(t, "a part of the configuration denies all its requests", 1)
		r.wantStatus(t, http.StatusForbidden, "/run", free)
		r.wantStatus(t, 200, "/", free)
	})
}
