package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// describeWindow returns a window as "7/100 calendar_month 2000-01-17".
func describeWindow(w *adminv1.Window) string {
	text := fmt.Sprintf("%d/%d", w.GetUsed(), w.GetUsed()+uint64(w.GetRemaining()))
	if w.GetCalendar() != "" {
		text += " " + w.GetCalendar() + " " + time.Unix(w.GetEndsUnix(), 0).UTC().Format(time.DateOnly)
	}
	return text
}

func describeUsage(k *adminv1.InspectResponse) string {
	parts := []string{fmt.Sprintf("%s found=%t day=%d/%d", k.GetTier(), k.GetFound(), k.GetRenewsOn(), k.GetMemberOfRenewsOn())}
	for _, w := range k.GetWindows() {
		parts = append(parts, describeWindow(w))
	}
	for _, m := range k.GetMeters() {
		for _, w := range m.GetWindows() {
			parts = append(parts, m.GetName()+" "+describeWindow(w))
		}
	}
	return strings.Join(parts, ", ")
}

// A bubble begins on 1 January 2000.
func TestOperatorsSeeCalendarWindows(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		app, c := new(lookuptest.App), newNodes(t)
		app.Set("sk_found", `{"tier": "plan", "name": "Found", "renews_on": 31, "organization": {"id": "org_1", "tier": "only", "renews_on": 9}}`)
		text := `tiers:
  ten: {windows: [{limit: 10, per: 10m}], meters: {tokens: unlimited}}
  only: {windows: [{limit: 50, per: calendar_month}], meters: {tokens: unlimited}}
  plan: {windows: [{limit: 20, per: 1s}, {limit: 100, per: calendar_month}], meters: {tokens: [{limit: 900, per: calendar_day}]}}
default_tier: ten
organizations: {acme: {tier: only, renews_on: 5}}
keys: [{sha256: '` + policy.HashKey("listed") + `', name: Listed, tier: plan, renews_on: 17, organization: acme}]
key_lookup: {url: "` + app.Serve(t, listen(t)) + `", prefixes: [sk_], ttl: 1h}
`
		wallPassesToo := func(config *server.Config) {
			clock := config.Clock
			config.Clock = func() (limiter.Instant, time.Time) {
				now, wall := clock()
				return now, wall.Add(time.Duration(c.ahead.Load()))
			}
		}
		var admins []adminv1.AdminServiceClient
		for _, name := range []string{"a", "b"} {
			m := c.launch(name, withProbes, wallPassesToo, usingPolicy(t, text))
			admins = append(admins, adminv1.NewAdminServiceClient(dialGRPC(t, m.AdminAddr())))
		}
		c.settle()
		for _, req := range []*sluicev1.CheckRequest{
			{Key: "listed", Cost: new(uint32(7)), Meters: map[string]uint32{"tokens": 800}},
			{Key: "sk_found", Cost: new(uint32(8)), Meters: map[string]uint32{"tokens": 1}},
			{Key: "acme", Tier: policy.OrganizationTier, Cost: new(uint32(3))},
			{Key: "unlisted", Tier: "only", Cost: new(uint32(4))},
		} {
			if resp, err := c.by["a"].rpc.Check(t.Context(), req); err != nil || !resp.GetDecision().GetAllowed() {
				t.Fatalf("%v: %v, %v", req, resp, err)
			}
		}
		expect := func(req *adminv1.InspectRequest, want string) (k *adminv1.InspectResponse) {
			t.Helper()
			for i, admin := range admins {
				var err error
				if k, err = admin.Inspect(t.Context(), req); describeUsage(k) != want {
					t.Errorf("node %d, %v: %v\n got %s\nwant %s", i, req, err, describeUsage(k), want)
				}
			}
			return k
		}
		time.Sleep(2 * time.Second)
		top, err := admins[1].ListLimited(t.Context(), &adminv1.ListLimitedRequest{By: adminv1.Ranking_RANKING_USED})
		var fullest []string
		for _, k := range top.GetKeys() {
			fullest = append(fullest, k.GetTier()+" "+describeWindow(k.GetWindow()))
		}
		for _, want := range []string{"plan 800/900 calendar_day 2000-01-02", "plan 8/100 calendar_month 2000-01-31", "only 10/50 calendar_month 2000-01-05"} {
			if got := strings.Join(fullest, "\n"); !strings.Contains(got, want) {
				t.Errorf("top lacks %s: %v\n%s", want, err, got)
			}
		}

		c.pass(3 * time.Minute)     // no node remembers the requests
		time.Sleep(6 * time.Second) // and the sliding histories are swept
		const listed = "plan found=true day=17/5, 0/20, 7/100 calendar_month 2000-01-17, tokens 800/900 calendar_day 2000-01-02"
		for _, req := range []*adminv1.InspectRequest{{Key: "listed"}, {Name: "Listed"}, {Hash: policy.HashKey("listed")[:8]}} {
			expect(req, listed)
		}
		for _, req := range []*adminv1.InspectRequest{{Key: "sk_found"}, {Name: "Found"}, {Hash: policy.HashKey("sk_found")[:8]}} {
			expect(req, "plan found=true day=31/9, 0/20, 8/100 calendar_month 2000-01-31, tokens 1/900 calendar_day 2000-01-02")
		}
		expect(organizationRequest("acme"), "only found=true day=5/0, 10/50 calendar_month 2000-01-05")
		expect(organizationRequest("org_1"), "only found=true day=9/0, 8/50 calendar_month 2000-01-09")
		const unlisted = "only found=true day=1/0, 4/50 calendar_month 2000-02-01"
		k := expect(&adminv1.InspectRequest{Key: "unlisted"}, unlisted)
		if !k.GetTierAssumed() {
			t.Error("the tier of the unlisted key is a guess")
		}
		expect(&adminv1.InspectRequest{Hash: k.GetIdentity(), Tier: "only"}, unlisted)

		reset, err := admins[1].Reset(t.Context(), &adminv1.ResetRequest{Name: "Listed"})
		if got := strings.Join(reset.GetForgotten(), ","); err != nil || got != "requests,tokens" {
			t.Errorf("reset forgot %q: %v", got, err)
		}
		expect(&adminv1.InspectRequest{Key: "listed"}, "plan found=false day=17/5, 0/20, 0/100 calendar_month 2000-01-17, tokens 0/900 calendar_day 2000-01-02")
	})
}

func TestEnvoyReportsCountInCalendarWindows(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		with := func(c *server.Config) {
			c.EnvoyRateLimit = true
			c.Policy = parsed(t, "tiers: {plan: {windows: [{limit: 5000, per: 1s}, {limit: 1000, per: calendar_month}]}}\n")
		}
		a, b := c.launch("a", with), c.launch("b", with)
		c.settle()
		send := func(m *member, value string, hits uint32, negative bool) (*ratelimitv3.RateLimitResponse, error) {
			return ratelimitv3.NewRateLimitServiceClient(m.conn).ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{
				Domain: "keys", HitsAddend: hits, Descriptors: []*commonv3.RateLimitDescriptor{{
					Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: value}}, IsNegativeHits: negative,
				}},
			})
		}
		for i := range 6 { // some are held by each node
			for range 2 { // the second report doesn't fit, and takes what is left
				if !a.passes(t, "keys", "api_key", []string{key(i)}, 1) {
					t.Fatalf("a request of key %d is denied", i)
				}
				b.passes(t, "keys", "api_key", []string{key(i)}, 600)
			}
			if _, err := send(a, key(i), 500, true); err == nil {
				t.Error("negative hits of an API key are accepted")
			}
			resp, err := send(a, key(i), 1, false)
			if err != nil {
				t.Fatal(err)
			}
			s := resp.GetStatuses()[0]
			reset := time.Now().Add(s.GetDurationUntilReset().AsDuration()).UTC().Format(time.DateTime)
			if s.GetCode() != ratelimitv3.RateLimitResponse_OVER_LIMIT || s.GetCurrentLimit().GetRequestsPerUnit() != 1000 ||
				s.GetCurrentLimit().GetUnit() != ratelimitv3.RateLimitResponse_RateLimit_MONTH || reset != "2000-02-01 00:00:00" ||
				!strings.Contains(string(resp.GetRawBody()), "2000") {
				t.Errorf("key %d after 1202 of 1000 units, with a reset at %s: %v", i, reset, resp)
			}
		}
	})
}
