package server_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testlog"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// A setUsageRig is an operatorRig whose operator calls node b, which gets no requests. Its clock
// starts on 1 January 2000.
type setUsageRig struct {
	*operatorRig
	client adminv1.UsageAdminServiceClient
	log    *testlog.Log
}

type usageCount = adminv1.UsageCount

func newSetUsageRig(t *testing.T, prefixes string) *setUsageRig {
	r := &setUsageRig{operatorRig: &operatorRig{t: t, app: new(lookuptest.App), nodes: newNodes(t)}, log: new(testlog.Log)}
	p, err := policy.Parse([]byte(`
tiers:
  free: {windows: [{limit: 10, per: 1h}], meters: {tokens: unlimited}}
  daily: {windows: [{limit: 10, per: calendar_day}], meters: {tokens: unlimited}}
  pro:
    windows: [{limit: 60, per: 1h}, {limit: 1000, per: calendar_month}, {limit: 100, per: calendar_day}]
    meters: {tokens: [{limit: 5000, per: calendar_month}]}
default_tier: free
organizations: {listed: {tier: pro, renews_on: 9}}
keys:
  - {sha256: ` + policy.HashKey("sk_own") + `, tier: pro, renews_on: 3, name: Own}
  - {sha256: ` + policy.HashKey("sk_member") + `, tier: "@organization", organization: listed}
key_lookup: {url: "` + r.app.Serve(t, listen(t)) + `", ttl: 1h` + prefixes + `}
`))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c"} {
		r.nodes.launch(name, withProbes, func(c *server.Config) { c.Policy, c.Log = p, r.log.Logger(slog.LevelDebug) })
	}
	r.nodes.settle()
	r.client = adminv1.NewUsageAdminServiceClient(dialGRPC(t, r.nodes.by["b"].AdminAddr()))
	return r
}

func (r *setUsageRig) check(key, tier string) *sluicev1.Decision {
	r.t.Helper()
	resp, err := r.nodes.by["a"].rpc.Check(r.t.Context(), &sluicev1.CheckRequest{Key: key, Tier: tier})
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.GetDecision()
}

// set returns the result for each count, in short.
func (r *setUsageRig) set(validateOnly bool, counts ...*usageCount) (results []string) {
	r.t.Helper()
	resp, err := r.client.SetUsage(r.t.Context(), &adminv1.SetUsageRequest{Counts: counts, ValidateOnly: validateOnly})
	if err != nil {
		r.t.Fatal(err)
	}
	for _, result := range resp.GetResults() {
		c := result.GetChange()
		until := time.Unix(c.GetResetUnix(), 0).UTC().Format("01-02")
		if old := c.GetOldResetUnix(); old != 0 {
			until += time.Unix(old, 0).UTC().Format(" (was 01-02)")
		}
		text := fmt.Sprintf("[%s] %s %s %d>%d until %s %s %v", c.GetOrganization(), c.GetMeter(), c.GetCalendar(), c.GetUsedBefore(), c.GetUsed(),
			until, c.GetTier(), c.GetTierSource())
		if c == nil {
			text = status.ErrorProto(result.GetError()).Error()
		}
		results = append(results, text)
	}
	return results
}

func (r *setUsageRig) expectSet(count *usageCount, used uint32, want string) {
	r.t.Helper()
	count.Used = &used
	validated, set := r.set(true, count)[0], r.set(false, count)[0]
	if !strings.Contains(set, want) || validated != set {
		r.t.Errorf("%v:\nvalidated %s\n      set %s\n     want %s", count, validated, set, want)
	}
}

func TestSetUsageOfOrganizations(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSetUsageRig(t, ", prefixes: [sk_]")
		r.use("sk_acme", `{"organization": {"id": "org_17", "name": "Acme", "tier": "pro", "renews_on": 17}}`)
		r.expectSet(&usageCount{Organization: "org_17", Tier: "daily", RenewsOn: 2}, 42, "[org_17] requests calendar_month 1>42 until 01-17 pro TIER_SOURCE_LOOKUP")
		r.expectSet(&usageCount{Name: "Acme", Calendar: "calendar_day"}, 5, "[org_17] requests calendar_day 1>5 until 01-02")
		r.expectSet(&usageCount{Organization: "org_17", Meter: "tokens"}, 7, "tokens calendar_month 0>7")
		r.expectSet(&usageCount{Organization: "org_17"}, 2000, "requests calendar_month 42>2000")
		if d := r.check("sk_acme", ""); d.GetAllowed() {
			t.Errorf("allowed above the quota: %v", d)
		}
		r.expectSet(&usageCount{Organization: "listed", RenewsOn: 2}, 1, "until 01-09 pro TIER_SOURCE_POLICY")

		r.expectSet(&usageCount{Organization: "new"}, 1, "/tier: is required")
		r.expectSet(&usageCount{Organization: "new", Tier: "pro"}, 1, "/renews_on: is required")
		r.expectSet(&usageCount{Organization: "new", Tier: "daily"}, 1, "calendar_day 0>1 until 01-02 daily TIER_SOURCE_REQUEST")
		r.expectSet(&usageCount{Organization: "new", Tier: "free"}, 1, "/tier: the tier free has no calendar_month or calendar_day window")
		r.expectSet(&usageCount{Organization: "new", Tier: "daily", Calendar: "calendar_month"}, 1, "/calendar: the tier daily has no calendar_month")
		r.expectSet(&usageCount{Organization: "new", Tier: "pro", RenewsOn: 20}, 8, "0>8 until 01-20")
		r.expectSet(&usageCount{Organization: "new", Tier: "pro", RenewsOn: 5}, 8, "8>8 until 01-05 (was 01-20)")

		// The customer's real day turns out to be the 3rd. Only naming that day shortens the month.
		r.use("sk_new", `{"organization": {"id": "new", "tier": "pro", "renews_on": 3}}`)
		r.expectSet(&usageCount{Organization: "new"}, 6, "9>6 until 02-03 pro")
		r.expectSet(&usageCount{Organization: "new", RenewsOn: 4}, 6, "6>6 until 02-03 pro")
		r.expectSet(&usageCount{Organization: "new", RenewsOn: 3}, 6, "6>6 until 01-03 (was 01-05)")

		if log := r.log.String(); !strings.Contains(log, "organization=org_17 name=Acme meter=requests period=calendar_month until=2000-01-17 before=1 after=42") {
			t.Error("the log lacks the change")
		}
	})
}

func TestSetUsageOfKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSetUsageRig(t, ", prefixes: [sk_]")
		r.use("sk_acme", `{"organization": {"id": "org_17", "name": "Acme", "tier": "pro"}}`)
		r.use("sk_seen", `{"tier": "pro", "renews_on": 5}`)
		r.app.Set("sk_quiet", `{"tier": "pro", "renews_on": 6}`)
		r.app.Set("sk_broken", `{"tier": "gold"}`)
		r.expectSet(&usageCount{Hash: policy.HashKey("sk_seen")}, 9, "1>9 until 01-05 pro TIER_SOURCE_LOOKUP")
		r.expectSet(&usageCount{Hash: policy.HashKey("sk_seen")[:8]}, 8, "9>8")
		r.expectSet(&usageCount{Key: "sk_quiet", RenewsOn: 2}, 9, "0>9 until 01-06")
		r.expectSet(&usageCount{Hash: policy.HashKey("sk_quiet")}, 9, "/hash: the key exists, but")
		r.expectSet(&usageCount{Key: "sk_nobody", Tier: "pro"}, 9, "no such key")
		r.expectSet(&usageCount{Key: "sk_broken", Tier: "pro"}, 9, "no tier gold")
		r.expectSet(&usageCount{Key: "sk_acme"}, 9, "use --organization org_17")
		r.expectSet(&usageCount{Hash: policy.HashKey("sk_member")}, 9, "use --organization listed")

		r.expectSet(&usageCount{Key: "sk_own"}, 9, "0>9 until 01-03 pro TIER_SOURCE_POLICY")
		r.expectSet(&usageCount{Hash: policy.HashKey("sk_own")}, 9, "/hash: the key exists, but")
		r.check("sk_own", "")
		r.expectSet(&usageCount{Hash: policy.HashKey("sk_own")}, 5, "10>5")
		r.expectSet(&usageCount{Name: "Own"}, 4, "5>4")

		r.expectSet(&usageCount{Key: "10.0.0.1"}, 9, "/tier: is required")
		r.expectSet(&usageCount{Key: "10.0.0.1", Tier: "pro"}, 9, "0>9 until 02-01 pro TIER_SOURCE_REQUEST")
		r.check("10.0.0.2", "daily")
		time.Sleep(time.Second)
		r.expectSet(&usageCount{Key: "10.0.0.2"}, 9, "calendar_day 1>9 until 01-02 daily TIER_SOURCE_LATEST_USE")

		r.expectSet(&usageCount{Organization: "imported", Tier: "daily"}, 1, "0>1")
		for key, want := range map[string]string{
			"listed": "--organization", "org_17": "--organization", "imported": "--organization",
			"Acme": "--name", policy.HashKey("sk_own"): "--hash", policy.HashKey("sk_quiet"): "--hash",
		} {
			r.expectSet(&usageCount{Key: key, Tier: "pro"}, 1, "Use "+want)
		}

		r.app.Override(lookuptest.Fail)
		r.expectSet(&usageCount{Key: "sk_seen", Tier: "pro", RenewsOn: 5}, 1, "Unavailable desc = the key's plan is not known")
	})
}

func TestSetUsageLooksKeysUpInBatches(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSetUsageRig(t, "")
		var counts []*usageCount
		for i := range 200 {
			r.app.Set(key(i), `{"tier": "pro"}`)
			counts = append(counts, &usageCount{Key: key(i), Used: new(uint32(1))})
		}
		atStart := r.app.Stats().Requests
		if results := r.set(false, counts...); !strings.Contains(results[199], "0>1") || r.app.Stats().Requests != atStart+1 {
			t.Errorf("%s after %+v", results[199], r.app.Stats())
		}
		r.app.Override(func(w http.ResponseWriter, req *http.Request) { // a firewall limits the size of requests
			if req.ContentLength > 4000 {
				w.WriteHeader(http.StatusRequestEntityTooLarge)
			} else {
				_, _ = w.Write([]byte(`{"keys": {"` + policy.HashKey(key(199)) + `": {"tier": "pro"}}}`))
			}
		})
		if results := r.set(false, counts...); !strings.Contains(results[199], "1>1") {
			t.Error(results[199])
		}
	})
}

func TestSetUsageRepeatsNoKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSetUsageRig(t, "")
		for _, key := range []string{"sk_live_abc", "a8f3c1d29b7e4f60a8f3c1d29b7e4f60"} {
			counts := []*usageCount{
				{Organization: key, Tier: "daily"}, {Key: key}, {Name: key}, {Hash: key},
				{Organization: "listed", Tier: key}, {Organization: "listed", Meter: key}, {Organization: "listed", Calendar: key},
			}
			for _, count := range counts {
				count.Used = new(uint32(1))
			}
			if text := strings.Join(r.set(false, counts...), "\n") + r.log.String(); strings.Contains(text, key) {
				t.Errorf("%s is in a result or in the log", key)
			}
		}
	})
}

func TestSetUsageValidatesRequests(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSetUsageRig(t, "")
		one := new(uint32(1))
		results := r.set(false, &usageCount{Used: one}, &usageCount{Organization: "listed", Key: "k", Used: one}, &usageCount{Organization: "listed"},
			&usageCount{Organization: "listed", Used: new(uint32(1e9 + 1))}, &usageCount{Organization: "listed", Used: one, RenewsOn: 32},
			&usageCount{Organization: strings.Repeat("o", 201), Used: one}, &usageCount{Organization: "listed", Used: one})
		for i, want := range []string{"/organization", "/organization", "/used", "/used", "/renews_on", "/organization", "0>1"} {
			if !strings.Contains(results[i], want) {
				t.Errorf("count %d: %s, want %s", i, results[i], want)
			}
		}
		for _, n := range []int{0, 1001} {
			if _, err := r.client.SetUsage(t.Context(), &adminv1.SetUsageRequest{Counts: make([]*usageCount, n)}); status.Code(err) != codes.InvalidArgument {
				t.Errorf("%d counts: %v", n, err)
			}
		}
	})
}
