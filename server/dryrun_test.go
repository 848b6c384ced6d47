package server_test

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testrand"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// Each tier has an enforced twin.
const dryRunTiers = `
tiers:
  key:         {windows: [{limit: 10, per: 1h}], concurrent: 2, meters: {tokens: [{limit: 100, per: 1h}]}}
  key-dry:     {windows: [{limit: 10, per: 1h}], concurrent: 2, meters: {tokens: [{limit: 100, per: 1h}]}, shadow: true}
  company:     {windows: [{limit: 15, per: calendar_month}], concurrent: 3, meters: {tokens: [{limit: 130, per: 1h}]}}
  company-dry: {windows: [{limit: 15, per: calendar_month}], concurrent: 3, meters: {tokens: [{limit: 130, per: 1h}]}, shadow: true}
default_tier: key-dry
`

// A dryRun is a cluster with dryRunTiers.
type dryRun struct {
	t     *testing.T
	ways  []*ways
	admin adminv1.AdminServiceClient
}

// A dryRunCustomer is an organization with the keys NAME-a and NAME-b.
type dryRunCustomer struct{ name, keyTier, tier string }

func inDryRuns(t *testing.T, customers []dryRunCustomer, test func(*testing.T, *dryRun)) {
	organizations, keys := "organizations:\n", "keys:\n"
	for _, c := range customers {
		organizations += fmt.Sprintf("  %s: {tier: %s}\n", c.name, c.tier)
		for _, key := range []string{c.name + "-a", c.name + "-b"} {
			keys += fmt.Sprintf("  - {sha256: '%s', name: %s, tier: %s, organization: %s}\n", policy.HashKey(key), key, c.keyTier, c.name)
		}
	}
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, r := newNodes(t), &dryRun{t: t}
				for i := range size {
					m := c.launch(fmt.Sprint("n", i), withProbes, func(config *server.Config) {
						config.Policy, config.EnvoyRateLimit = parsed(t, dryRunTiers+organizations+keys), true
					})
					r.ways, r.admin = append(r.ways, waysOf(t, m)), adminv1.NewAdminServiceClient(dialGRPC(t, m.AdminAddr()))
				}
				c.settle()
				test(t, r)
			})
		})
	}
}

// auth sends requests to /v1/auth of each node in turn. It returns how often each outcome occurred in a row.
func (r *dryRun) auth(key string, requests int) string {
	var outcomes []string
	for i := range requests {
		status, h := r.ways[i%len(r.ways)].send(http.MethodGet, "/v1/auth", http.Header{"X-Api-Key": {key}})
		mark, _, _ := strings.Cut(h.Get(httpauth.WouldDenyHeader), ";identity=")
		outcomes = append(outcomes, strings.TrimSpace(fmt.Sprint(status, " ", mark)))
	}
	var runs []string
	for len(outcomes) > 0 {
		n := 1
		for n < len(outcomes) && outcomes[n] == outcomes[0] {
			n++
		}
		runs, outcomes = append(runs, fmt.Sprint(n, "x ", outcomes[0])), outcomes[n:]
	}
	return strings.Join(runs, ", ")
}

// expectTop compares the real and the would-be denials, each as "name denials/would-be denials".
func (r *dryRun) expectTop(denied, wouldDeny string) {
	r.t.Helper()
	resp, err := r.admin.ListLimited(r.t.Context(), new(adminv1.ListLimitedRequest))
	describe := func(keys []*adminv1.LimitedKey) string {
		var all []string
		for _, k := range keys {
			all = append(all, fmt.Sprintf("%s %d/%d", cmp.Or(k.GetName(), k.GetOrganization()), k.GetDenials(), k.GetWouldDeny()))
		}
		slices.Sort(all)
		return strings.Join(all, ", ")
	}
	if err != nil || describe(resp.GetKeys()) != denied || describe(resp.GetWouldDeny().GetKeys()) != wouldDeny || resp.GetSampled() {
		r.t.Errorf("top has %v, %v, want %q and %q", resp, err, denied, wouldDeny)
	}
}

func TestADryRunMarksExactlyTheRequestsOverALimit(t *testing.T) {
	customers := []dryRunCustomer{{"both", "key-dry", "company-dry"}, {"key", "key-dry", "company"}, {"org", "key", "company-dry"}}
	inDryRuns(t, customers, func(t *testing.T, r *dryRun) {
		for _, step := range [][2]string{
			{"both-a", "10x 200, 7x 200 rate_limited;subject=key"},
			{"both-b", "5x 200, 12x 200 rate_limited;subject=organization"},
			{"key-a", "10x 200, 5x 200 rate_limited;subject=key, 2x 429"},
			{"org-a", "10x 200, 7x 429"},
			{"org-b", "5x 200, 5x 200 rate_limited;subject=organization, 7x 429"},
		} {
			if got := r.auth(step[0], 17); got != step[1] {
				t.Errorf("%s got %s, want %s", step[0], got, step[1])
			}
		}
		for _, explain := range []bool{false, true} {
			resp, err := r.ways[0].rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "both-a", Cost: new(uint32(0)), Explain: explain})
			if d := resp.GetDecision(); err != nil || !d.GetShadow() || (d.GetWouldDeny() == nil) != explain {
				t.Errorf("a peek with explain %t: %v, %v", explain, resp, err)
			}
		}
		r.expectTop("key 2/0, org-a 7/0, org-b 7/0", "both 0/12, both-a 0/7, key-a 0/5, org 0/5")
	})
}

// There are enough would-be denials that real ones would be sampled.
func TestADryRunOfABatch(t *testing.T) {
	inDryRuns(t, []dryRunCustomer{{"acme", "key-dry", "company-dry"}}, func(t *testing.T, r *dryRun) {
		checks := slices.Repeat([]*sluicev1.CheckRequest{{Key: "acme-a"}}, 5000)
		checks[0] = &sluicev1.CheckRequest{Key: "acme-a", Cost: new(uint32(11))}
		resp, err := r.ways[0].rpc.CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{Checks: checks})
		if err != nil {
			t.Fatal(err)
		}
		marks := map[sluicev1.Reason]int{}
		for _, result := range resp.GetResults() {
			if result.GetDecision().GetAllowed() {
				marks[result.GetDecision().GetWouldDeny().GetReason()]++
			}
		}
		if got, want := fmt.Sprint(marks), "map[REASON_UNSPECIFIED:10 REASON_RATE_LIMITED:4989 REASON_COST_EXCEEDS_LIMIT:1]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		r.expectTop("", "acme-a 0/4990")
	})
}

func TestARequestThatAnotherDescriptorDeniesIsNotMarked(t *testing.T) {
	inDryRuns(t, []dryRunCustomer{{"dry", "key-dry", "company"}, {"real", "key", "company"}}, func(t *testing.T, r *dryRun) {
		for i, keys := range [][]string{{"dry-a", "real-a"}, {"dry-a", "real-b"}, {"dry-a", "real-a"}} {
			req := &ratelimitv3.RateLimitRequest{Domain: "api", HitsAddend: []uint32{10, 1, 1}[i]}
			for _, key := range keys {
				req.Descriptors = append(req.Descriptors, &commonv3.RateLimitDescriptor{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: key}}})
			}
			resp, err := r.ways[0].limits.ShouldRateLimit(t.Context(), req)
			if marked := resp.GetDynamicMetadata().GetFields()["would_deny"] != nil; err != nil || marked != (i == 1) {
				t.Errorf("request %d: %v, %v", i, resp, err)
			}
		}
		r.expectTop("real-a 1/0", "dry-a 0/1")
	})
}

// A twinCustomer makes calls for its keys and its organization, and says which limits are against each.
type twinCustomer struct {
	name   string
	leases map[int][]string // by step
}

func (c *twinCustomer) check(w *ways, key string, cost, tokens uint32) (reasons []sluicev1.Reason) {
	own, shared := checkOf(c.name+key, cost, tokens), checkOf(c.name, cost, tokens)
	shared.Tier = policy.OrganizationTier
	for _, d := range w.checkTogether(own, shared).GetDecisions() {
		reasons = append(reasons, max(d.GetReason(), d.GetWouldDeny().GetReason()))
	}
	return reasons
}

func (c *twinCustomer) acquire(w *ways, step int, key string, cost, tokens uint32) (reasons []sluicev1.Reason) {
	own, shared := jobOf(c.name+key, cost, tokens), jobOf(c.name, cost, tokens)
	own.RunId, shared.RunId, shared.Tier = fmt.Sprint(step), fmt.Sprint(step), policy.OrganizationTier
	resp := w.acquireTogether(own, shared)
	for _, g := range resp.GetResults() {
		if reasons = append(reasons, max(g.GetReason(), g.GetWouldDeny().GetReason())); resp.GetGranted() {
			c.leases[step] = append(c.leases[step], g.GetLeaseId())
		}
	}
	return reasons
}

// A customer in a dry run and its enforced twin get the same calls, whichever nodes hold their keys.
func TestADryRunMarksWhatEnforcementDenies(t *testing.T) {
	var customers []dryRunCustomer
	for i := range 12 {
		customers = append(customers, dryRunCustomer{fmt.Sprint("dry", i), "key-dry", "company-dry"}, dryRunCustomer{fmt.Sprint("real", i), "key", "company"})
	}
	inDryRuns(t, customers, func(t *testing.T, r *dryRun) {
		random, seen := testrand.New(t), map[string]bool{}
		for pair := range slices.Chunk(customers, 2) {
			twins := [2]twinCustomer{{pair[0].name, map[int][]string{}}, {pair[1].name, map[int][]string{}}}
			for step := range 30 {
				key, cost, tokens := pick(random, "-a", "-a", "-b"), pick[uint32](random, 1, 1, 1, 2, 11), random.Uint32N(25)
				isRun, ending, w := random.IntN(3) > 0, step-random.IntN(6), pick(random, r.ways...)
				var got [2]string
				for i := range twins {
					c := &twins[i]
					if isRun {
						got[i] = fmt.Sprint(c.acquire(w, step, key, cost, tokens))
					} else {
						got[i] = fmt.Sprint(c.check(w, key, cost, tokens))
					}
					for _, id := range c.leases[ending] {
						w.settle(id, new(uint32(1)), &tokens)
					}
					delete(c.leases, ending)
				}
				if synctest.Wait(); got[0] != got[1] { // the twin's denied call gives its units back in the background
					t.Fatalf("%s, step %d: the dry run says %s, and enforcement %s", pair[0].name, step, got[0], got[1])
				}
				seen[got[0]] = true
			}
		}
		if len(seen) < 8 {
			t.Errorf("the test compares little: %v", seen)
		}
	})
}

func TestTheMarkOfADryRunNamesTheCustomer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		app := new(lookuptest.App)
		app.Set("sk_member", `{"organization": {"id": "a b;\"ü", "tier": "trial"}}`)
		app.Set("sk_alone", `{"tier": "trial"}`)
		p := parsed(t, fmt.Sprintf(`
tiers: {trial: {windows: [{limit: 1, per: 1h}], shadow: true}}
organizations: {acme: {tier: trial, name: Acme}}
keys: [{sha256: '%s', organization: acme, tier: "@organization"}]
key_lookup: {url: %q, prefixes: [sk_]}`, policy.HashKey("listed"), app.Serve(t, listen(t))))
		ways := waysOf(t, newNodes(t).start("a", withProbes, func(c *server.Config) { c.Policy = p }))
		for key, want := range map[string]string{
			"sk_member": "organization=a+b%3B%22%C3%BC", "listed": "organization=acme", "sk_alone": "sha256=" + policy.HashKey("sk_alone"), "other": "",
		} {
			ways.send(http.MethodGet, "/v1/auth", http.Header{"X-Api-Key": {key}})
			_, h := ways.send(http.MethodGet, "/v1/auth", http.Header{"X-Api-Key": {key}})
			if parts := append(strings.Split(h.Get(httpauth.WouldDenyHeader), ";"), ""); len(parts) < 4 || parts[3] != want {
				t.Errorf("%s has the mark %q, want %q after the identity", key, parts, want)
			}
		}
	})
}

// Each request asks for more tokens than the limit, and uses 30. The fourth gets the last 10 of the key's tokens.
func TestTopCountsFittedReservationsOnlyIfTheyAreDenied(t *testing.T) {
	customers := []dryRunCustomer{{"dry", "key-dry", "company-dry"}, {"real", "key", "company"}}
	inDryRuns(t, customers, func(t *testing.T, r *dryRun) {
		for _, c := range customers {
			var fitted []string
			for i := range 5 {
				w := r.ways[i%len(r.ways)]
				runs := []*sluicev1.AcquireRequest{jobOf(c.name+"-a", 1, 500), jobOf(c.name, 1, 500)}
				runs[1].Tier = policy.OrganizationTier
				for _, run := range runs {
					run.RunId, run.MinMeters = fmt.Sprint(i), map[string]uint32{"tokens": 5}
				}
				resp := w.acquireTogether(runs...)
				for _, g := range resp.GetResults() {
					fitted = append(fitted, fmt.Sprint(g.GetDecision().GetMeters()["tokens"].GetFitted()))
					if resp.GetGranted() {
						w.settle(g.GetLeaseId(), nil, new(uint32(30)))
					}
				}
			}
			if got, want := strings.Join(fitted, " "), "55 70 55 70 40 70 10 40 5 10"; got != want {
				t.Errorf("%s: the key and its organization get %s, want %s", c.name, got, want)
			}
		}
		r.expectTop("real-a 1/0", "dry-a 0/1")
	})
}
