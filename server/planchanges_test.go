package server_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/keyname"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const (
	legacyTier = "  legacy: {windows: [{limit: 500, per: calendar_month}], concurrent: 9, meters: {images: [{limit: 50, per: calendar_month}]}}\n"
	planTiers  = `
default_tier: free
organizations: {listed: {tier: pro}}
tiers:
  free: {windows: [{limit: 1, per: calendar_month}], concurrent: none}
  pro: {windows: [{limit: 200, per: calendar_month}], concurrent: 9}
  unlimited: {windows: [{limit: 600, per: 1m}], concurrent: 9}
`
)

// withTier returns planTiers with a further tier, which is the only one that limits images.
func withTier(tier string) string {
	return strings.ReplaceAll(planTiers, "concurrent:", "meters: {images: unlimited}, concurrent:") + tier
}

// A shop is a cluster of three nodes whose customers and policy change.
type shop struct {
	*customers
	t         *testing.T
	file, url string
	fields    string // further ones of key_lookup
	admin     adminv1.AdminServiceClient
}

func inShop(t *testing.T, text string, story func(s *shop)) {
	inBubble(t, func(t *testing.T) {
		s := &shop{customers: &customers{nodes: newNodes(t)}, t: t, file: filepath.Join(t.TempDir(), "policy.yaml")}
		s.url = s.app.Serve(t, listen(t))
		s.deploy(text)
		s.config = func(c *server.Config) {
			c.PolicyFile, c.Log = s.file, s.log.Logger(slog.LevelInfo)
			c.HTTP, c.EnvoyRateLimit, c.EnvoyAuthz = "127.0.0.1:0", true, true
		}
		for i := range 3 {
			s.ways = append(s.ways, waysOf(t, s.launch(fmt.Sprint("n", i), withProbes, s.config)))
		}
		s.settle()
		s.admin = adminv1.NewAdminServiceClient(dialGRPC(t, s.by["n0"].AdminAddr()))
		story(s)
	})
}

func (s *shop) deploy(text string) {
	write(s.t, s.file, text+"key_lookup: {url: '"+s.url+"', prefixes: [sk_], ttl: 1s, max_stale: 4s, "+s.fields+"}")
	for _, m := range s.by {
		m.ReloadPolicy()
	}
}

// bill changes the organization of keys in the database, and waits until the nodes must have the change.
func (s *shop) bill(fields string, keys ...string) {
	for _, key := range keys {
		s.app.Set(key, `{"organization": {`+fields+`}}`)
	}
	time.Sleep(3 * time.Second)
}

// want checks the status of a request on every port of every node, and the limit unless that is 0.
func (s *shop) want(key string, status int, limit uint32) {
	s.t.Helper()
	for i, w := range s.ways {
		for _, way := range w.all {
			got := way.ask(keyRequest{key: key, cost: 1})
			shown := limit
			if way.headers && (status == 401 || status == 403 || status == 503) { // a rejected key gets no numbers
				shown = 0
			}
			if got.status != status && !(way.only429 && status != 200 && got.status == 429) || limit > 0 && got.limit != shown {
				s.t.Fatalf("%s, %s of node %d: got %+v, want %d with the limit %d", key, way.name, i, got, status, shown)
			}
		}
	}
}

// wantNote checks whether the status has a note with this code and text.
func (s *shop) wantNote(want bool, code, text string) {
	s.t.Helper()
	members, err := s.admin.Members(s.t.Context(), new(adminv1.MembersRequest))
	if got := fmt.Sprint(members); err != nil || (strings.Contains(got, code) && strings.Contains(got, text)) != want {
		s.t.Errorf("a note %s with %q: want %t, got %s, %v", code, text, want, got, err)
	}
}

func (s *shop) wantInspection(key, note string) {
	s.t.Helper()
	k, err := s.admin.Inspect(s.t.Context(), &adminv1.InspectRequest{Key: key})
	if !strings.Contains(fmt.Sprint(k.GetLookupNotes()), note) {
		s.t.Errorf("inspect: got %q, %v, want %q", k.GetLookupNotes(), err, note)
	}
}

func TestALeftoverQuotaDoesNotBlockAChangeOfPlan(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		s.bill(`"id": "o", "tier": "pro", "quota": {"requests": 1}`, "sk_old")
		s.ways[0].check(keyRequest{key: "sk_old", cost: 1})
		s.want("sk_old", 429, 1)
		s.wantInspection("sk_old", "The quota of 1 requests in your database is below the 200 of the tier pro.")

		s.bill(`"id": "o", "tier": "unlimited", "quota": {"requests": 1}`, "sk_old", "sk_new")
		s.want("sk_old", 200, 600)
		s.want("sk_new", 200, 600)
		s.wantNote(true, "partly_usable_entry", "organization.quota.requests: the tier unlimited has no calendar_month window")
		s.wantInspection("sk_old", "the tier unlimited has no calendar_month window")

		s.bill(`"id": "o", "tier": "pro", "quota": {"requests": 5000000000}`, "sk_old", "sk_new")
		s.want("sk_new", 200, 1_000_000_000)
		s.bill(`"id": "o", "tier": "pro"`, "sk_old", "sk_new")
		s.want("sk_old", 200, 200)
		s.wantNote(false, "partly_usable_entry", "")
	})
}

func TestACanceledCustomerLosesAccess(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		for i, step := range []struct {
			status string
			want   int
		}{{"trialing", 200}, {"past_due", 200}, {"Canceled", 403}, {"active", 200}, {"grace", 503}, {"unpaid", 403}} {
			fresh := fmt.Sprint("sk_", i)
			s.bill(`"id": "o", "tier": "unlimited", "quota": 7, "status": "`+step.status+`"`, "sk_old", fresh)
			s.want("sk_old", step.want, 0)
			s.want(fresh, step.want, 0)
		}
	})
}

// The customer is in use for much longer than max_stale.
func TestACustomerKeepsItsTierWhileTheNewOneIsMissing(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		s.bill(`"id": "o", "tier": "pro"`, "sk_a")
		s.want("sk_a", 200, 200)
		for range 3 {
			s.bill(`"id": "o", "tier": "legacy", "quota": {"requests": 300}`, "sk_a")
			s.want("sk_a", 200, 300)
		}
		s.wantNote(true, "invalid_entry", "the policy has no tier legacy")
		s.deploy(withTier(legacyTier))
		s.bill(`"id": "o", "tier": "legacy"`, "sk_a")
		s.want("sk_a", 200, 500)
	})
}

func TestCustomersOutliveTheirTier(t *testing.T) {
	inShop(t, withTier(legacyTier), func(s *shop) {
		s.bill(`"id": "o", "tier": "legacy", "renews_on": 17`, "sk_old", "sk_new")
		s.want("sk_old", 200, 500)
		s.deploy(strings.NewReplacer("legacy", "renamed", "images", "pictures").Replace(withTier(legacyTier)))
		s.deploy(planTiers)
		time.Sleep(6 * time.Second)
		s.want("sk_old", 200, 500)
		for i, w := range s.ways {
			run := w.run(&sluicev1.AcquireRequest{Key: "sk_new", RunId: fmt.Sprint(i), TtlMs: 9000, Meters: map[string]uint32{"images": 1}})
			released, err := w.rpc.Release(s.t.Context(), &sluicev1.ReleaseRequest{LeaseId: run.GetLeaseId(), Meters: map[string]uint32{"images": 2}})
			if !released.GetMetersSettled() {
				s.t.Errorf("node %d: %v, and then %v, %v", i, run, released, err)
			}
		}
		s.wantNote(true, "removed_tier_in_use", "others: legacy (such as")
		s.wantNote(false, "removed_tier_in_use", "renamed")
		s.wantInspection("sk_old", "The policy no longer has the tier legacy.")
		s.bill(`"id": "o", "tier": "pro"`, "sk_old", "sk_new")
		s.wantNote(false, "removed_tier_in_use", "")
		s.wantNote(true, "tier_removed", "legacy, renamed")
		s.deploy(withTier(legacyTier))
		s.wantNote(false, "tier_removed", "legacy")
	})
}

func TestTheApplicationCanSuspendAListedOrganization(t *testing.T) {
	inShop(t, planTiers+"keys: [{sha256: '"+policy.HashKey("in-file")+"', tier: '@organization', organization: listed}]\n", func(s *shop) {
		s.bill(`"id": "listed", "status": "suspended"`, "sk_a")
		s.ways[0].check(keyRequest{key: "sk_a"})
		for i, w := range s.ways { // two of them have cached nothing
			byID := w.check(keyRequest{key: "listed", tier: policy.OrganizationTier, cost: 1})
			run := w.run(&sluicev1.AcquireRequest{Key: "listed", Tier: policy.OrganizationTier, RunId: "job", TtlMs: 9000})
			if byID.status != 403 || run.GetReason() != sluicev1.Reason_REASON_KEY_SUSPENDED {
				s.t.Errorf("node %d: %+v, %v", i, byID, run)
			}
		}
		s.want("in-file", 403, 0)
		if k, err := s.admin.Inspect(s.t.Context(), &adminv1.InspectRequest{Key: "in-file"}); k.GetStatus() != adminv1.KeyStatus_KEY_STATUS_SUSPENDED {
			s.t.Errorf("inspect: %v, %v", k, err)
		}
		s.bill(`"id": "listed", "quota": {"requests": 900}`, "sk_a")
		s.want("in-file", 200, 900)
	})
}

// Nobody calls for much longer than max_stale.
func TestTheSuspensionOfAListedOrganizationSurvivesARollingRestart(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		s.bill(`"id": "listed", "status": "canceled"`, "sk_a")
		s.ways[0].check(keyRequest{key: "sk_a"})
		for i := range s.ways {
			time.Sleep(10 * time.Second)
			name := fmt.Sprint("n", i)
			s.by[name].kill()
			s.ways[i] = waysOf(s.t, s.launch(name, withProbes, s.config))
			s.settle()
		}
		if got := s.ways[0].check(keyRequest{key: "listed", tier: policy.OrganizationTier, cost: 1}); got.status != 403 {
			s.t.Errorf("got %+v", got)
		}
	})
}

// The gateway has kept a removed tier and the node has restarted, or the gateway has got a new tier first.
func TestAGatewaysTierThatANodeLacksIsNoError(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		gateway := metadata.AppendToOutgoingContext(s.t.Context(), gatewayv1.LookedUp, "1")
		s.bill(`"id": "o", "tier": "pro"`, "sk_cached")
		s.want("sk_cached", 200, 200)
		s.bill(`"id": "o", "tier": "legacy"`, "sk_cached", "sk_new")
		for key, want := range map[string]sluicev1.Reason{
			"sk_cached":                  sluicev1.Reason_REASON_UNSPECIFIED,
			"sk_new":                     sluicev1.Reason_REASON_LOOKUP_PENDING,
			keyname.OrganizationKey("o"): sluicev1.Reason_REASON_LOOKUP_PENDING,
		} {
			resp, err := s.ways[0].rpc.Check(gateway, &sluicev1.CheckRequest{Key: key, Tier: "legacy", Organization: "o"})
			if err != nil || resp.GetDecision().GetReason() != want {
				s.t.Errorf("%s: %v, %v", key, resp, err)
			}
		}
		s.wantNote(true, "invalid_entry", "the policy has no tier legacy")
	})
}

func TestInspectPromisesNoChangeForAnUnknownStatus(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		for _, status := range []string{"canceled", "grace"} {
			s.bill(`"id": "o", "tier": "pro", "status": "`+status+`"`, "sk_a")
			s.want("sk_a", 403, 0)
		}
		s.wantInspection("sk_a", "organization.status: Sluice doesn't know grace")
		if k, err := s.admin.Inspect(s.t.Context(), &adminv1.InspectRequest{Key: "sk_a"}); err != nil || k.GetDatabase() != nil {
			s.t.Errorf("%v, %v", k, err)
		}
	})
}

func TestAListedOrganizationWorksWhileTheApplicationHangs(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		s.bill(`"id": "listed", "quota": {"requests": 900}`, "sk_a")
		s.ways[0].check(keyRequest{key: "sk_a"})
		s.app.Override(lookuptest.Hang)
		time.Sleep(time.Minute)
		for range 3 {
			if got := s.ways[0].check(keyRequest{key: "listed", tier: policy.OrganizationTier, cost: 1}); got.status != 200 {
				s.t.Errorf("got %+v", got)
			}
		}
	})
}

func TestARunKeepsItsLeaseWhenItsKeyMoves(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		s.bill(`"id": "old", "tier": "pro"`, "sk_a")
		run := &sluicev1.AcquireRequest{Key: "sk_a", RunId: "job", Attempt: 7, TtlMs: 60_000, RequestCost: new(uint32(5))}
		lease := s.ways[0].run(run).GetLeaseId()
		s.bill(`"id": "new", "tier": "pro"`, "sk_a")
		if retried := s.ways[0].run(run); retried.GetLeaseId() != lease {
			s.t.Errorf("the retry got %v", retried)
		}
		run.RunId = "next"
		if next := s.ways[0].run(run); next.GetInUse() != 1 || next.GetDecision().GetRemaining() != 195 {
			s.t.Errorf("the first run in the new organization got %v", next)
		}
	})
}

func TestANodeWarnsWhenAWindowStartsAgain(t *testing.T) {
	inShop(t, withTier(legacyTier), func(s *shop) {
		s.deploy(withTier(strings.Replace(legacyTier, "calendar_month", "30d", 1)))
		if lines := s.log.Lines("WARN", "tier legacy: calendar_month became 30d"); len(lines) != 3 {
			s.t.Errorf("want a warning from each node, got %q", lines)
		}
	})
}

func TestASecondTierKeepsTheDefaultAndIsReported(t *testing.T) {
	const first = "tiers:\n  first: {windows: [{limit: 100}]}\n"
	const both = first + "  second: {windows: [{limit: 200}]}\n"
	inShop(t, first+"default_tier: first\n", func(s *shop) {
		s.deploy(first)
		s.want("unlisted", 200, 100)
		s.deploy(both)
		s.deploy(both + "  third: {windows: [{limit: 300}]}\n")
		if got := s.ways[0].check(keyRequest{key: "named", tier: "second", cost: 1}); got.limit != 200 {
			t.Errorf("a call that names the new tier got %+v", got)
		}
		s.wantNote(false, "default_tier_missing", "")
		s.want("unlisted", 200, 100)
		s.wantNote(true, "default_tier_missing", "default_tier: first")
		s.deploy(both + "default_tier: first\n")
		s.wantNote(false, "default_tier_missing", "")
		s.deploy(both) // on purpose
		s.wantNote(false, "default_tier_missing", "")
		if got, err := s.ways[0].rpc.Check(s.t.Context(), &sluicev1.CheckRequest{Key: "unlisted"}); err == nil {
			t.Errorf("without a default tier, got %v", got)
		}
	})
}
