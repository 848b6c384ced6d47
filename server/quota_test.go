package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/admin/health"
)

const quotaTiers = `
tiers:
  month: {windows: [{limit: 2, per: calendar_month}], concurrent: 50, meters: {tokens: [{limit: 10, per: calendar_month}]}}
  wide: {windows: [{limit: 1000, per: 1h}], concurrent: 50, meters: {tokens: unlimited}}
organizations: {listed: {tier: month, renews_on: 9}}
`

// Each key has one holder, so two of the three nodes forward its calls.
func TestAQuotaAppliesOnEveryPortOfEveryNode(t *testing.T) {
	const quota = `"quota": {"requests": 40}`
	for name, entry := range map[string]string{
		"key":                 `{"tier": "month", "renews_on": 17, ` + quota + `}`,
		"organization":        `{"organization": {"id": "o", "tier": "month", ` + quota + `}}`,
		"listed organization": `{"organization": {"id": "listed", ` + quota + `}}`,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, left := newCustomersWith(t, 3, "", quotaTiers), uint32(40)
				c.app.Set("sk_a", entry)
				for _, w := range c.ways {
					for _, way := range w.all {
						if left--; way.ask(keyRequest{key: "sk_a", cost: 1}) != (answer{200, 40, left}) {
							t.Fatalf("%s: want %d of 40 left, got %+v", way.name, left, way.ask(keyRequest{key: "sk_a"}))
						}
					}
					run, err := w.rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "sk_a", RunId: fmt.Sprint(left), TtlMs: 1000, RequestCost: new(uint32(1))})
					if left--; !run.GetGranted() || run.GetDecision().GetRemaining() != left {
						t.Fatalf("Acquire: %v, %v", run, err)
					}
				}
				c.app.Set("sk_a", strings.Replace(entry, quota, `"quota": null`, 1))
				time.Sleep(4 * time.Second)
				for _, w := range c.ways {
					if got := w.check(keyRequest{key: "sk_a", cost: 1}); got != (answer{429, 2, 0}) {
						t.Errorf("after the quota has ended: %+v", got)
					}
				}
			})
		})
	}
}

// limitsOfAll returns the organization's limits in CheckAll and AcquireAll, with the key before and after it.
func (w *ways) limitsOfAll(key, organization string) (limits []uint32) {
	for _, at := range []int{0, 1} {
		checks := slices.Insert([]*sluicev1.CheckRequest{{Key: key}}, at, &sluicev1.CheckRequest{Key: organization, Tier: policy.OrganizationTier})
		var runs []*sluicev1.AcquireRequest
		for _, c := range checks {
			runs = append(runs, &sluicev1.AcquireRequest{Key: c.Key, Tier: c.Tier, RunId: fmt.Sprint(w.http, at), TtlMs: 1000, RequestCost: new(uint32(1))})
		}
		checked, checkErr := w.rpc.CheckAll(w.t.Context(), &sluicev1.CheckAllRequest{Checks: checks})
		acquired, runErr := w.rpc.AcquireAll(w.t.Context(), &sluicev1.AcquireAllRequest{Runs: runs})
		if checkErr != nil || runErr != nil {
			w.t.Fatal(checkErr, runErr)
		}
		limits = append(limits, checked.GetDecisions()[at].GetLimit(), acquired.GetResults()[at].GetDecision().GetLimit())
	}
	return slices.Compact(limits)
}

func TestAnOrganizationsQuotaAppliesInCallsOverSeveralKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomersWith(t, 3, "", quotaTiers+"keys: [{sha256: '"+policy.HashKey("in-file")+"', tier: wide, organization: listed}]")
		for _, id := range []string{"o", "listed"} {
			for _, tier := range []string{"wide", ""} {
				key := "sk_" + id + tier
				c.app.Set(key, `{"tier": "`+tier+`", "organization": {"id": "`+id+`", "tier": "month", "quota": {"requests": 90}}}`)
				for _, w := range c.ways {
					if got := w.limitsOfAll(key, id); !slices.Equal(got, []uint32{90}) {
						t.Errorf("%s: the limits are %v", key, got)
					}
					if got := w.auth(keyRequest{key: key, cost: 1}); got.limit != 90 {
						t.Errorf("%s at a proxy: %+v", key, got)
					}
				}
			}
		}
		if got := c.ways[0].limitsOfAll("in-file", "listed"); !slices.Equal(got, []uint32{90}) {
			t.Errorf("with a key that the policy lists, the limits are %v", got)
		}
	})
}

func TestACallAboutAListedOrganizationAloneLearnsItsQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomersWith(t, 3, "", quotaTiers)
		expect := func(node int, want uint32) {
			t.Helper()
			began := time.Now()
			if got := c.ways[node].check(keyRequest{key: "listed", tier: policy.OrganizationTier}); got.limit != want || time.Since(began) >= 100*time.Millisecond {
				t.Errorf("node %d: %+v after %v, want the limit %d", node, got, time.Since(began), want)
			}
		}
		c.app.Set("sk_a", `{"organization": {"id": "listed", "quota": {"requests": 40}}}`)
		c.ways[0].check(keyRequest{key: "sk_a"})
		expect(0, 40)
		expect(1, 40)
		c.app.Set("sk_a", `{"organization": {"id": "listed"}}`)
		time.Sleep(4 * time.Second)
		expect(1, 2)
	})
}

func TestOnlyAGatewayCanSendAQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomersWith(t, 3, "", quotaTiers+"keys: [{sha256: '"+policy.HashKey("in-file")+"', tier: month}]")
		c.app.Set("sk_a", `{"tier": "month"}`)
		gateway := metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1")
		for _, w := range c.ways {
			req := &sluicev1.CheckRequest{Key: "sk_a", Tier: "month", Quota: map[string]uint32{"requests": 40, "no-window": 1}}
			if resp, err := w.rpc.Check(t.Context(), req); resp.GetDecision().GetLimit() != 2 {
				t.Errorf("from another caller: %v, %v", resp, err)
			}
			for key, want := range map[string]uint32{"sk_a": 40, "in-file": 2} {
				req.Key = key
				if resp, err := w.rpc.Check(gateway, req); resp.GetDecision().GetLimit() != want {
					t.Errorf("%s from a gateway: %v, %v", key, resp, err)
				}
			}
			req.Key, req.Quota["requests"] = "sk_a", 0
			if _, err := w.rpc.Check(gateway, req); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "quota") {
				t.Errorf("a limit of 0: %v", err)
			}
		}
	})
}

// No time passes, so nodes still remember the holder's denial.
func TestMoreQuotaLiftsARememberedDenial(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomersWith(t, 3, "", quotaTiers)
		c.app.Set("sk_a", `{"tier": "month"}`)
		for _, w := range c.ways {
			w.check(keyRequest{key: "sk_a"}) // so that no call below waits for a lookup
		}
		gateway := metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1")
		for i, w := range c.ways {
			req := &sluicev1.CheckRequest{Key: "sk_a", Tier: "month", Quota: map[string]uint32{"requests": uint32(i + 1)}}
			for _, want := range []bool{true, false, false} {
				if resp, err := w.rpc.Check(gateway, req); err != nil || resp.GetDecision().GetAllowed() != want {
					t.Fatalf("node %d: %v, %v", i, resp, err)
				}
			}
			req.Quota["requests"], req.Cost = 50, new(uint32(0))
			if resp, err := w.rpc.Check(gateway, req); !resp.GetDecision().GetAllowed() {
				t.Errorf("node %d with more quota: %v, %v", i, resp, err)
			}
		}
	})
}

func TestAHolderWithoutTheWindowIgnoresThatLimit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		app, c := new(lookuptest.App), newNodes(t)
		lookup := "key_lookup: {url: '" + app.Serve(t, listen(t)) + "'}\n"
		a := c.launch("a", usingPolicy(t, lookup+"tiers: {plan: {windows: [{limit: 2, per: calendar_month}]}}"))
		c.launch("b", usingPolicy(t, lookup+"tiers: {plan: {windows: [{limit: 7, per: 1h}]}}"))
		c.settle()
		limits := make(map[uint32]bool)
		for i := range 30 {
			app.Set(key(i), `{"tier": "plan", "quota": {"requests": 40}}`)
			resp, err := a.rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: key(i)})
			if err != nil {
				t.Fatal(err)
			}
			limits[resp.GetDecision().GetLimit()] = true
		}
		if len(limits) != 2 || !limits[7] || !limits[40] {
			t.Errorf("the limits are %v", limits)
		}
	})
}

func TestABorrowedAnswerHasItsQuota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomersWith(t, 3, "", quotaTiers)
		c.app.Set("sk_a", `{"tier": "month", "quota": {"requests": 30}, "organization": {"id": "o", "tier": "month", "quota": {"requests": 40}}}`)
		c.ways[0].check(keyRequest{key: "sk_a"})
		if got := c.ways[1].check(keyRequest{key: "o", tier: policy.OrganizationTier}); got.limit != 40 {
			t.Errorf("the organization at another node: %+v", got)
		}
		c.app.Override(lookuptest.Fail)
		c.ways[2].check(keyRequest{key: "sk_a"})
		time.Sleep(5 * time.Second)
		if got := c.ways[2].check(keyRequest{key: "sk_a"}); got.limit != 30 {
			t.Errorf("the key during an outage: %+v", got)
		}
	})
}

func TestOperatorsSeeQuotas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		app, c := new(lookuptest.App), newNodes(t)
		text := quotaTiers + "key_lookup: {url: '" + app.Serve(t, listen(t)) + "', ttl: 1h}"
		var nodes []*server.Node
		for _, name := range []string{"a", "b", "c"} {
			nodes = append(nodes, c.launch(name, withProbes, usingPolicy(t, text)).Node)
		}
		c.settle()
		app.Set("sk_anna", `{"tier": "month", "quota": {"requests": 40, "tokens": 900}}`)
		if _, err := c.by["a"].rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "sk_anna", Meters: map[string]uint32{"tokens": 800}}); err != nil {
			t.Fatal(err)
		}
		app.Set("sk_anna", `{"tier": "month", "quota": {"requests": 50}}`)
		for _, n := range nodes {
			admin := adminv1.NewAdminServiceClient(dialGRPC(t, n.AdminAddr()))
			top, err := admin.ListLimited(t.Context(), &adminv1.ListLimitedRequest{By: adminv1.Ranking_RANKING_USED})
			if len(top.GetKeys()) != 1 || !strings.HasPrefix(describeWindow(top.GetKeys()[0].GetWindow()), "800/900") {
				t.Errorf("top: %v, %v", top, err)
			}
			k, err := admin.Inspect(t.Context(), anna())
			if usage := describeUsage(k); !strings.Contains(usage, "1/40 ") || !strings.Contains(usage, "tokens 800/900 ") {
				t.Errorf("inspect: %s, %v", usage, err)
			}
			if k.GetDatabase().GetQuota()["requests"] != 50 || !strings.Contains(fmt.Sprint(k.GetLookupNotes()), "quota requests=50.") {
				t.Errorf("the database says %v: %q", k.GetDatabase(), k.GetLookupNotes())
			}
			members, err := admin.Members(t.Context(), &adminv1.MembersRequest{})
			if notes := health.Of(members, 0).Notes; !members.GetQuotasPossible() || strings.Contains(fmt.Sprint(notes), "quota field") {
				t.Errorf("status: %q, %v", notes, err)
			}
		}
	})
}
