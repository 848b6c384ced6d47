package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// withoutPolicy returns a rig whose node has the policy text, and whose gateway has no policy file.
func withoutPolicy(t *testing.T, text string, s setup, routes ...route.Rule) *rig {
	t.Helper()
	change := s.config
	s.node, s.config = mustParse(t, text), func(c *config.Config) {
		*c = config.Default()
		if c.Routes = routes; change != nil {
			change(c)
		}
	}
	s.upstream = replying(200, "{}")
	return newRig(t, s)
}

func TestTheTierOfAddresses(t *testing.T) {
	const tiers = "tiers: {starter: {windows: [{limit: 5}]}, business: {windows: [{limit: 600}]}"
	for _, c := range []struct {
		name, policy, named string
		want                int64
	}{
		{"pro", tiers + ", pro: {windows: [{limit: 7}]}}\ndefault_tier: starter", "", 5},
		{"default tier and known keys", tiers + "}\ndefault_tier: starter\nrequire_known_keys: true", "", 5},
		{"default tier", tiers + "}\ndefault_tier: starter", "", 5},
		{"default tier and lookups", tiers + "}\ndefault_tier: starter\nkey_lookup: {url: APP}", "", 5},
		{"only lookups", tiers + "}\nkey_lookup: {url: APP}", "", 60},
		{"only known keys", tiers + "}\nrequire_known_keys: true", "", 60},
		{"named", tiers + "}\ndefault_tier: starter", "business", 600},
		{"limits", tiers + "}\ndefault_tier: starter\ncall_limits: {}", "=3/1m", 3},
	} {
		for _, hasPolicy := range []bool{true, false} {
			runInBubble(t, fmt.Sprint(c.name, " ", hasPolicy), func(t *testing.T) {
				network := newMemoryNetwork(t)
				text := strings.Replace(c.policy, "APP", `"`+new(lookuptest.App).Serve(t, listen(t, network))+`"`, 1)
				r := withoutPolicy(t, text, setup{network: network, config: func(config *config.Config) {
					if config.Anonymous.Tier = c.named; hasPolicy {
						config.Policy = mustParse(t, text)
					}
				}}, route.Rule{Pattern: "/", Public: true})
				for i := range int64(2) {
					res := r.request(t, "GET", "/", "", nil)
					if limit, left := res.number(t, contract.HeaderLimit), res.number(t, contract.HeaderRemaining); res.status != 200 || limit != c.want || left != limit-1-i {
						t.Errorf("status %d, %d of %d left; want a limit of %d", res.status, left, limit, c.want)
					}
				}
				if hasPolicy || c.want != 60 {
					r.logs.want(t, "the nodes' policy does not allow counting by IP address", 0)
				}
			})
		}
	}
}

func TestTheTierProCanBeRenamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		renamed := strings.ReplaceAll(followedPolicy, "pro", "team") + listed(enterprise, "enterprise")
		f := follow(t, setup{node: mustParse(t, renamed)})
		f.write(t, "policy.yaml", renamed)
		f.hangUp()
		f.wantChanges(t, 1)
		f.request(t, "GET", "/", "", nil).wantError(t, contract.InvalidAPIKey)
		f.logs.want(t, "the nodes' policy does not allow counting by IP address", 0)
	})
}

func TestMaxBodyComesFromTheNodes(t *testing.T) {
	text := "tiers: {free: {windows: [{limit: 10}], meters: {tokens: [{limit: 1000000000}]}}, " +
		"small: {windows: [{limit: 50}], max_body: 1KiB, meters: {tokens: [{limit: 1000}]}}}\ndefault_tier: free\nkeys:\n" + listed(pro, "small")
	routes := []route.Rule{{Pattern: chatPath, API: modelapi.OpenAI, Usage: "tokens"}, {Pattern: "/report", Cost: 5, CostFrom: reportedIn("X-Cost")}}
	chunked := func(size int) io.Reader {
		return io.MultiReader(strings.NewReader(chat + strings.Repeat(" ", size-len(chat))))
	}
	synctest.Test(t, func(t *testing.T) {
		r := withoutPolicy(t, text, setup{}, routes...)
		for _, path := range []string{"/upload", chatPath, "/report"} {
			if res := r.request(t, "POST", path, free, chunked(11<<20)); res.status != 200 {
				t.Errorf("%s: a tier without max_body gets %d", path, res.status)
			}
			before := r.left(t, pro)
			if res := r.post(t, path, pro, chat+strings.Repeat(" ", 1024)); res.status != 413 || r.left(t, pro) != before-1 {
				t.Errorf("%s: a large body gets %d, and costs %d", path, res.status, before-r.left(t, pro))
			}
			r.wantTokens(t, pro, "", 0)
			if res := r.request(t, "POST", path, pro, chunked(1025)); res.status != 413 {
				t.Errorf("%s: a large body in chunks gets %d", path, res.status)
			}
		}
		if res := r.request(t, "POST", "/upload", pro, chunked(1024)); res.status != 200 {
			t.Errorf("a body of max_body gets %d", res.status)
		}
	})
}

func TestUsageRouteWithoutAPolicy(t *testing.T) {
	const text = "tiers: {business: {windows: [{limit: 600}], meters: {search: [{limit: 7}], tokens: [{limit: 9}]}}}"
	routes := []route.Rule{
		{Pattern: "GET " + usagePath, Respond: template.UsageDocument},
		{Pattern: "/search", Meters: map[string]uint32{"search": 2}}, {Pattern: "/typo", Meters: map[string]uint32{"absent": 1}},
	}
	synctest.Test(t, func(t *testing.T) {
		r := withoutPolicy(t, text, setup{}, routes...)
		r.request(t, "GET", "/search", free, nil)
		if u := r.usage(t, free); fmt.Sprint(u.Meters) != "map[search:[{7 2 5}] tokens:[{9 0 9}]]" || fmt.Sprint(u.Windows) != "[{600 1 599}]" {
			t.Errorf("got %+v", u)
		}
	})
}

func TestNoLimitIsInventedForHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limiter failingLimiter
		r := withoutPolicy(t, "tiers: {business: {windows: [{limit: 600}]}}", setup{limiter: func(c *client.Client) gateway.Limiter {
			limiter.Limiter = c
			return &limiter
		}}, route.Rule{Pattern: "/v1/models", API: modelapi.OpenAI})
		r.request(t, "GET", "/", pro, nil)
		limiter.err = client.ErrUndecided
		for _, key := range []string{pro, free, unlisted} {
			r.request(t, "GET", "/", key, nil).wantUncounted(t)
			r.request(t, "GET", "/v1/models", key, nil).wantUncounted(t)
		}
	})
}

func TestNoBuiltInTierShowsWithoutAPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := withoutPolicy(t, "tiers: {business: {windows: [{limit: 10, per: 1h}]}}", setup{config: func(c *config.Config) { c.CORS.Origins = []string{"*"} }},
			route.Rule{Pattern: "/v1/models", API: modelapi.OpenAI, Cost: 10}, route.Rule{Pattern: "/report", Cost: 2000})
		r.logs.want(t, "a route costs more", 0)
		r.request(t, "GET", "/v1/models", free, nil)
		if res := r.request(t, "GET", "/v1/models", free, nil); res.status != 429 || strings.Contains(string(res.body), "a minute") {
			t.Errorf("got %d %s", res.status, res.body)
		}
		for range 601 {
			if res := r.request(t, http.MethodOptions, "/", "", nil, header{"Origin", "https://a.example"}, header{"Access-Control-Request-Method", "GET"}); res.status != 200 {
				t.Fatalf("a preflight gets %d", res.status)
			}
		}
	})
}

func TestTiersOfARouteNeedAPolicy(t *testing.T) {
	c := config.Default()
	c.Policy, c.Routes = policy.Default(), []route.Rule{{Pattern: "/", Tiers: []string{"free"}}}
	if got := fmt.Sprint(c.Mistakes()); !strings.Contains(got, "tiers does not restrict a route") {
		t.Errorf("the mistakes are %s", got)
	}
}

func TestUncountedRequestsFallBackToTheDefaultTier(t *testing.T) {
	for path, more := range map[string]string{"/jobs": "", "/": "limiting: off"} {
		runInBubble(t, path+more, func(t *testing.T) {
			app := new(lookuptest.App)
			app.Set(colleague, `{"tier": "plan", "status": "revoked"}`)
			r := lookingUpNodes(t, app, visitorRoutes+more)
			r.wantStatus(t, 401, path, colleague)
			app.Override(lookuptest.Hang)
			r.wantStatus(t, 200, path, customer)
			r.wantStatus(t, 401, path, colleague)
		})
	}
}
