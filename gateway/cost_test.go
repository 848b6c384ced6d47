package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

const costHeader = "X-Request-Cost"

// costly has a route whose requests cost 4 units, and one whose upstream says what they have cost.
func costly(c *config.Config) {
	c.Routes = append(c.Routes,
		route.Rule{Pattern: "POST /export", Cost: 4},
		route.Rule{Pattern: "POST /chat", Cost: 6, CostFrom: reportedIn("x-request-cost")},
		route.Rule{Pattern: "POST /long-chat", Run: true, Cost: 6, CostFrom: reportedIn(costHeader)},
	)
}

func TestRouteSaysTheCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: costly})
		r.request(t, "POST", "/export", free, nil)
		if got := r.left(t, free); got != 6 {
			t.Errorf("%d units left of 10, want 6", got)
		}
		// A tier that may not use the route pays for a request, and not for an export.
		r = newRig(t, setup{config: func(c *config.Config) {
			c.Routes = []route.Rule{{Pattern: "POST /export", Cost: 4, Tiers: []string{"pro"}}}
		}})
		r.request(t, "POST", "/export", free, nil)
		if got := r.left(t, free); got != 9 {
			t.Errorf("after a refusal %d units are left of 10, want 9", got)
		}
	})
}

// A route that costs more than a tier's limit refuses all requests of that tier, which nobody sees from the files.
func TestCostAboveTheLimitOfATierIsWarnedOf(t *testing.T) {
	for name, test := range map[string]struct {
		policy string
		route  route.Rule
		want   string // tiers in the warning; "": there is none
	}{
		"the default tier":            {"", route.Rule{Cost: 11}, "free"},
		"as much as the limit":        {"", route.Rule{Cost: 10}, ""},
		"tiers that may not use it":   {"keys: [{sha256: " + policy.HashKey("a") + ", tier: pro}]", route.Rule{Cost: 11, Tiers: []string{"pro"}}, ""},
		"a tier that only calls name": {"require_known_keys: true", route.Rule{Cost: 700}, ""},
		"tiers of keys":               {"keys: [{sha256: " + policy.HashKey("a") + ", tier: pro}]", route.Rule{Cost: 70}, "free allows 10 requests where one request takes 70, and the tier pro"},
		"addresses":                   {"require_known_keys: true", route.Rule{Cost: 70, Public: true}, "pro"},
		"addresses, with a key":       {"require_known_keys: true", route.Rule{Cost: 70}, ""},
	} {
		runInBubble(t, name, func(t *testing.T) {
			tiers := "tiers:\n  free: {windows: [{limit: 1000, per: 1h}, {limit: 10, per: 1m}]}\n  pro: {windows: [{limit: 60, per: 1m}]}\n" +
				"  trial: {windows: [{limit: 5, per: 1m}], shadow: true}\ndefault_tier: free\n"
			p, err := policy.Parse([]byte(tiers + test.policy))
			if err != nil {
				t.Fatal(err)
			}
			r := newRig(t, setup{unserved: true, config: func(c *config.Config) {
				test.route.Pattern = "POST /search"
				c.Policy, c.Anonymous.Tier, c.Routes = p, "pro", []route.Rule{test.route}
			}})
			got := ""
			if _, after, found := strings.Cut(r.logs.String(), "a route costs more than a tier's smallest limit"); found {
				got, _, _ = strings.Cut(after, "\n")
			}
			if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
				t.Errorf("the warning is %q, want tiers %q", got, test.want)
			}
		})
	}
}

func TestUpstreamSaysTheRealCost(t *testing.T) {
	for name, test := range map[string]struct {
		answer http.HandlerFunc
		left   uint32
	}{
		"less, in a header":    {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(costHeader, "2") }, 8},
		"more, in a header":    {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(costHeader, "9") }, 1},
		"more than the limit":  {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(costHeader, "30") }, 0},
		"nothing is said":      {func(http.ResponseWriter, *http.Request) {}, 4},
		"a decimal point":      {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(costHeader, "5.0") }, 5},
		"a fraction":           {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(costHeader, "2.5") }, 7},
		"too large":            {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(costHeader, "1000000000.5") }, 4},
		"no number":            {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(costHeader, "-1") }, 4},
		"an announced trailer": {trailer(costHeader), 7},
		"a trailer":            {trailer(http.TrailerPrefix + costHeader), 7},
	} {
		for _, path := range []string{"/chat", "/long-chat"} {
			runInBubble(t, name+path, func(t *testing.T) {
				r := newRig(t, setup{config: costly, upstream: test.answer})
				res, err := r.transport.RoundTrip(post(t, r.url+path, free))
				if err != nil {
					t.Fatal(err)
				}
				if _, err := io.Copy(io.Discard, res.Body); err != nil {
					t.Fatal(err)
				}
				res.Body.Close()
				if seen := res.Header.Get(costHeader) + res.Trailer.Get(costHeader); (seen == "") != (name == "nothing is said") {
					t.Errorf("the client sees the cost %q", seen)
				}
				if got := r.left(t, free); got != test.left {
					t.Errorf("%d units left of 10, want %d", got, test.left)
				}
				if n := r.inUse(t, free); n != 0 {
					t.Errorf("%d runs in use", n)
				}
			})
		}
	}
}

// trailer returns a handler that streams, and says in this trailer that the request has cost 3 units.
func trailer(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if !strings.HasPrefix(name, http.TrailerPrefix) {
			w.Header().Set("Trailer", name)
		}
		io.WriteString(w, "token ")
		_ = http.NewResponseController(w).Flush()
		io.WriteString(w, "token")
		w.Header().Set(name, "3")
	}
}

// post returns a request of this key.
func post(t *testing.T, url, key string) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+key)
	return r
}

// The directory's organization has a limit that its keys share, and a made-up key with its name does not reach it.
func TestOrganizationLimitsItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const first, second = "sk_live_acme_1", "sk_live_acme_2"
		p, err := policy.Parse([]byte(fmt.Sprintf(`
tiers:
  free: {windows: [{limit: 10}], concurrent: 5}
  company: {windows: [{limit: 12}], concurrent: 5}
default_tier: free
organizations: {acme: {tier: company}}
keys:
  - {sha256: %s, tier: free, organization: acme}
  - {sha256: %s, tier: free, organization: acme}
`, policy.HashKey(first), policy.HashKey(second))))
		if err != nil {
			t.Fatal(err)
		}
		r := newRig(t, setup{config: func(c *config.Config) {
			costly(c)
			c.Policy, c.Anonymous.Tier = p, "free"
			c.Routes = c.Routes[len(c.Routes)-3:]
		}, upstream: func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(costHeader, "5") }})
		left := func(key, tier string) uint32 {
			t.Helper()
			d, err := r.client.Check(t.Context(), client.CheckRequest{Key: key, Tier: tier, Cost: client.Cost(0), Explain: true})
			if err != nil {
				t.Fatal(err)
			}
			return d.Remaining
		}
		for i, path := range []string{"/export", "/chat"} { // 4, and 6 that turn out to be 5
			if res := r.request(t, "POST", path, []string{first, second}[i], nil); res.status != http.StatusOK {
				t.Fatalf("%s: answered %d", path, res.status)
			}
		}
		if res := r.request(t, "POST", "/long-chat", first, nil); res.status != http.StatusTooManyRequests {
			t.Errorf("6 of 6 units of the key, and 3 of its organization: answered %d", res.status)
		}
		for key, want := range map[string]uint32{first: 6, second: 5} {
			if got := left(key, ""); got != want {
				t.Errorf("%s has %d units left, want %d", key, got, want)
			}
		}
		if got := left("acme", policy.OrganizationTier); got != 3 {
			t.Errorf("the organization has %d units left, want 3", got)
		}
		if got := left("acme", ""); got != 10 {
			t.Errorf("a key with the organization's name has %d units left, want 10", got)
		}
	})
}
