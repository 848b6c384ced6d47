package gateway_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/limiter/contract"
)

var itemPolicy = `
tiers:
  free: {windows: [{limit: 50, per: 1h}], concurrent: 5, meters: {search: [{limit: 50, per: 1h}]}}
  pro:  {windows: [{limit: 99, per: 1h}], concurrent: 5, meters: {search: unlimited}}
  item: {any_key: true, windows: [{limit: 2, per: 1h}]}
  daily: {any_key: true, windows: [{limit: 1, per: calendar_day}]}
  trial: {any_key: true, windows: [{limit: 1, per: 1h}], shadow: true}
  visitors: {any_key: true, windows: [{limit: 30, per: 1h}]}
require_known_keys: true
organizations: {acme: {tier: pro}}
keys:
` + listing(free, "tier: free") + listing(pro, "tier: pro") + listing(enterprise, "tier: pro") +
	listing(member, "tier: free, organization: acme") + listing(daily, `tier: "@organization", organization: acme`)

// itemFiles returns a setup with one route, whose fields follow its pattern.
func itemFiles(t *testing.T, pattern, fields string) setup {
	return files(t, itemPolicy, "anonymous: {tier: visitors}\ntrusted_proxies: [127.0.0.1]\nroutes:\n  - {pattern: '"+pattern+"', "+fields+"}\n")
}

// Each case sends three requests that must share a count of 2, and then some that must not.
func TestWhatSharesTheCountOfAnItem(t *testing.T) {
	type get struct {
		path, key string
		headers   []header
	}
	from := func(address string) []header { return []header{{"X-Forwarded-For", address}} }
	user := func(name, value string) []header { return []header{{name, value}} }
	for by, c := range map[string]struct{ same, others []get }{
		"[customer]": {[]get{{"/i/1", member, nil}, {"/i/2", daily, nil}, {"/i/3", member, nil}}, []get{{"/i/1", free, nil}, {"/i/1", "", nil}}},
		"[key]":      {[]get{{"/i/1", member, nil}, {"/i/2", member, nil}, {"/i/3", member, nil}}, []get{{"/i/1", daily, nil}}},
		"[route]":    {[]get{{"/i/1", free, nil}, {"/i/2", pro, nil}, {"/i/3", "", nil}}, []get{{"/other", free, nil}}},
		"[]":         {[]get{{"/i/1", free, nil}, {"/i/2", pro, nil}, {"/i/3", "", nil}}, nil},
		"[address]": {
			[]get{{"/i/1", free, from("2001:db8::1")}, {"/i/2", pro, from("2001:db8::2")}, {"/i/3", "", from("2001:db8::3")}},
			[]get{{"/i/1", free, from("192.0.2.1")}},
		},
		"[{path: id}]": {[]get{{"/i/a1", free, nil}, {"/i/%611;v=2", pro, nil}, {"/I//a1/", free, nil}}, []get{{"/i/A1", free, nil}, {"/i/a01", free, nil}}},
		"[{header: X-User}]": {
			[]get{{"/i/1", free, user("X-User", "ann")}, {"/i/2", pro, user("X_user", "ann")}, {"/i/3", free, user("X-User", " ann")}},
			[]get{{"/i/1", free, user("X-User", "bob")}},
		},
		"[{query: a}, {query: b}]": {
			[]get{{"/i/1?a=x&b=yz", free, nil}, {"/i/1?b=yz&a=%78", pro, nil}, {"/i/1?a=x&b=yz&a=x", free, nil}},
			[]get{{"/i/1?a=xy&b=z", free, nil}},
		},
		"[{query: email, normalize: true}]": {
			[]get{{"/i/1?email=a@x.example", "", nil}, {"/i/1?email=A@X.example", "", nil}, {"/i/1?email=a@x.example%20", "", nil}},
			[]get{{"/i/1?email=b@x.example", "", nil}},
		},
		"[{path: id, normalize: true}]": {[]get{{"/i/007", free, nil}, {"/i/7", free, nil}, {"/i/07", free, nil}}, []get{{"/i/70", free, nil}, {"/i/0", free, nil}}},
		"[{path: id, normalize: true}, key]": {
			[]get{{"/i/7", free, nil}, {"/i/07.JSON", free, nil}, {"/i/7.csv.xml", free, nil}},
			[]get{{"/i/7.1", free, nil}, {"/i/8.json", free, nil}, {"/i/.json", free, nil}},
		},
		"[{path: id}, key]": {[]get{{"/i/7", free, nil}, {"/i/7;a", free, nil}, {"/i/7%2F", free, nil}}, []get{{"/i/7.json", free, nil}, {"/i/7%3Ba", free, nil}}},
		// Requests without the value count for their customer, and no value stands for that customer.
		"[{header: X-Missing}]": {
			[]get{{"/i/1", member, nil}, {"/i/1", daily, nil}, {"/i/1", member, nil}},
			[]get{{"/i/1", free, nil}, {"/i/1", pro, nil}, {"/i/1", enterprise, nil}, {"/i/1", free, user("X-Missing", "acme")}},
		},
	} {
		runInBubble(t, by, func(t *testing.T) {
			r := newRig(t, itemFiles(t, "/i/{id}", "public: true, also: [{tier: item, by: "+by+"}]"))
			for i, g := range c.same {
				r.wantStatus(t, []int{200, 200, 429}[i], g.path, g.key, g.headers...)
			}
			for _, g := range c.others {
				r.wantStatus(t, 200, g.path, g.key, g.headers...)
			}
		})
	}
}

func TestItemAtTheEndOfAPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, itemFiles(t, "/files/{name...}", "also: [{tier: item, by: [{path: name}]}]"))
		r.wantStatus(t, 200, "/files/a/b", free)
		r.wantStatus(t, 200, "/files/a//b/", free)
		r.wantStatus(t, 429, "/files/%61/b", free)
		r.wantStatus(t, 200, "/files/a/c", free)
		r.wantStatus(t, 429, "//host/files/a/b", free)
	})
}

// An upstream may end the query at a #, or take a semicolon for a part of the value.
func TestEachReadingOfAQueryCounts(t *testing.T) {
	for _, queries := range [][3]string{
		{"id=ann", "id=ann#1", "id=ann#2"}, {"id=ann#1", "id=ann%231", "id=ann%231"}, {"id=a", "id=a;1", "x;id=a"},
		{"id=a;1", "id=a%3B1", "id=a%3B1"}, {"", "#&id=1", "#&id=2"},
	} {
		runInBubble(t, queries[1], func(t *testing.T) {
			r := newRig(t, itemFiles(t, "/", "also: [{tier: item, by: [{query: id}]}]"))
			for i, query := range queries {
				req, _ := http.NewRequestWithContext(t.Context(), "GET", r.url, nil)
				req.URL.RawQuery, req.Header = query, http.Header{"X-Api-Key": {free}}
				if got, want := r.do(t, req).status, []int{200, 200, 429}[i]; got != want {
					t.Errorf("%s: status %d, want %d", query, got, want)
				}
			}
			r.wantStatus(t, 200, "/?id=ann%232", free)
		})
	}
}

func TestKeyInAQueryThatMayEndEarlyIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, onePlan, "key_from: [{query: key}]"))
		for query, want := range map[string]int{"key=abc#1": 401, "key=abc%231": 200} {
			req, _ := http.NewRequestWithContext(t.Context(), "GET", r.url, nil)
			if req.URL.RawQuery = query; r.do(t, req).status != want {
				t.Errorf("%s: want the status %d", query, want)
			}
		}
	})
}

func TestAmbiguousValuesGet400(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := itemFiles(t, "/", "also: [{tier: item, by: [{query: id}, {header: X-User}]}]")
		got := recording(&s)
		r := newRig(t, s)
		r.wantStatus(t, 400, "/?id=1&id=2", free).wantBody(t, "different or malformed values for id")
		r.wantStatus(t, 400, "/?id=&ID=2", free)
		r.wantStatus(t, 400, "/?id=%zz", free)
		r.wantStatus(t, 400, "/", free, header{"X-User", "a"}, header{"X_user", "b"})
		r.wantStatus(t, 200, "/", free, header{"X-User", "a"}, header{"Connection", "X-User"})
		if got.Header.Get("X-User") != "a" {
			t.Errorf("the upstream got %v", got.Header)
		}
	})
}

func (r result) wantBody(t *testing.T, part string) {
	t.Helper()
	if !strings.Contains(string(r.body), part) {
		t.Errorf("the body is %s, want %q in it", r.body, part)
	}
}

func TestRequestCountsForAllLimitsOrNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, itemFiles(t, "/i/{id}", "also: [{tier: item, by: [{path: id}]}, {tier: daily, by: [key], tiers: [free]}]"))
		lines := r.logAccess(t)
		r.wantStatus(t, 401, "/i/1", unlisted)
		r.wantStatus(t, 401, "/i/1", "")
		if res := r.wantStatus(t, 200, "/i/1", member); res.number(t, contract.HeaderLimit) != 1 {
			t.Errorf("the headers are not those of the tightest limit: %v", res.header)
		}
		r.wantStatus(t, 429, "/i/1", member).wantBody(t, "Not enough of the requests allowance is left")
		r.wantStatus(t, 200, "/i/1", pro)
		r.wantStatus(t, 200, "/i/2", pro)
		r.wantStatus(t, 429, "/i/1", pro)
		r.wantUsed(t, member, "requests", 1)
		r.wantUsed(t, pro, "requests", 2)

		all := lines()
		if got, want := lastDenial(all, "denied_by"), "reason:rate_limited,subject:also,tier:item,meter:requests,limit:2,window:1h,retry_after_seconds:3600"; got != want {
			t.Errorf("denied_by is %s, want %s", got, want)
		}
		if all[4].OrganizationUnits != nil || all[2].OrganizationUnits["requests"] != 1 {
			t.Errorf("the lines are %s%s", all[2].text, all[4].text)
		}
	})
}

func TestItemOfARouteThatSkipsTheWindows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, itemFiles(t, "/", "cost: 0, meters: {search: 1}, also: [{tier: item, by: [key]}]"))
		for _, status := range []int{200, 200, 429} {
			r.wantStatus(t, status, "/", free)
		}
		r.wantUsed(t, free, "requests", 0)
		r.wantUsed(t, free, "search", 2)
	})
}

func TestItemWithoutConcurrentAllowsRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, itemFiles(t, "/", "run: true, also: [{tier: item, by: [key]}]"))
		for _, status := range []int{200, 200, 429} {
			r.wantStatus(t, status, "/", member)
		}
	})
}

func TestDryRunOfAnItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, itemFiles(t, "/", "also: [{tier: trial, by: [key]}]"))
		lines := r.logAccess(t)
		r.wantStatus(t, 200, "/", free)
		r.wantStatus(t, 200, "/", free)
		if all := lines(); !strings.Contains(lastDenial(all, "would_deny_by"), "subject:also,tier:trial") || !strings.Contains(all[1].text, `"would_deny_subject":"also"`) {
			t.Errorf("the line is %s", all[1].text)
		}
	})
}

func TestNodesThatRejectItemsDoNotBlameTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := itemFiles(t, "/", "public: true, also: [{tier: item, by: [key]}]")
		s.node = mustParse(t, strings.ReplaceAll(itemPolicy, "any_key: true, ", "concurrent: none, meters: {search: unlimited}, "))
		r := newRig(t, s)
		r.wantStatus(t, http.StatusInternalServerError, "/", free)
		r.wantStatus(t, http.StatusInternalServerError, "/", "")
		if len(r.logs.Lines("with any_key")) == 0 {
			t.Errorf("the log is:\n%s", r.logs)
		}
	})
}
