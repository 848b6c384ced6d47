package server_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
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
)

func listedKey(key, fields string) string {
	return "  - {sha256: '" + policy.HashKey(key) + "', " + fields + "}\n"
}

// wantVerdict checks the HTTP status that inspect predicts for a key, and a part of its verdict.
func (s *shop) wantVerdict(req *adminv1.InspectRequest, status uint32, text string) {
	s.t.Helper()
	k, err := s.admin.Inspect(s.t.Context(), req)
	got := uint32(http.StatusOK)
	if causes := k.GetVerdict().GetCauses(); len(causes) > 0 {
		got = causes[0].GetHttpStatus()
	}
	if err != nil || got != status || !strings.Contains(fmt.Sprint(k.GetVerdict().GetSentences(), k.GetLookupProblem()), text) {
		s.t.Errorf("inspect: got %v, %v, want %d with %q", k, err, status, text)
	}
}

func TestTheApplicationCanBlockAListedKey(t *testing.T) {
	file := planTiers + "  trial: {windows: [{limit: 600}], concurrent: none, shadow: true}\nkeys:\n" +
		listedKey("sk_a", "tier: unlimited, name: Ann") + listedKey("sk_trial", "tier: trial") + listedKey("other", "tier: unlimited")
	inShop(t, file, func(s *shop) {
		for _, step := range []struct {
			fields, verdict string
			want            int
		}{
			{`"id": "o", "tier": "unlimited"`, "", 200},
			{`"id": "o", "status": "suspended"`, "organization o is suspended", 403},
			{`"id": "o"`, "", 200},
			{`"id": "o", "status": "terminated"`, "a status for organization o that Sluice doesn't know", 503},
			{`"id": "o", "status": "revoked"`, "organization o is revoked", 401},
		} {
			s.bill(step.fields, "sk_a", "sk_trial", "other")
			s.want("sk_a", step.want, 600)
			s.want("sk_trial", step.want, 0)
			s.want("other", 200, 600) // it has none of the prefixes
			s.wantVerdict(&adminv1.InspectRequest{Key: "sk_a"}, uint32(step.want), step.verdict)
			s.wantVerdict(&adminv1.InspectRequest{Name: "Ann"}, uint32(step.want), step.verdict)
			s.wantVerdict(&adminv1.InspectRequest{Key: "other"}, 200, "")
		}
		s.app.Override(lookuptest.Fail)
		time.Sleep(10 * time.Second) // longer than max_stale
		s.want("sk_a", 401, 600)
	})
}

func TestAListedKeyOutlivesTheApplication(t *testing.T) {
	inShop(t, planTiers+"keys:\n"+listedKey("sk_a", "tier: unlimited"), func(s *shop) {
		s.app.Override(lookuptest.Hang)
		s.want("sk_a", 200, 600)
		start := time.Now()
		if s.want("sk_a", 200, 600); time.Since(start) > 0 {
			t.Errorf("later requests waited %v", time.Since(start))
		}
		s.wantVerdict(&adminv1.InspectRequest{Key: "sk_a"}, 200, "the policy's entry applies")
	})
}

func TestAnUnknownStatusGetsNoFallback(t *testing.T) {
	inShop(t, planTiers, func(s *shop) {
		s.fields = "on_failure: default_tier"
		s.deploy(planTiers)
		s.app.Set("sk_cached", `{"tier": "pro"}`)
		s.want("sk_cached", 200, 200)
		for _, key := range []string{"sk_cached", "sk_new"} {
			s.app.Set(key, `{"tier": "pro", "status": "terminated"}`)
		}
		time.Sleep(3 * time.Second)
		s.want("sk_cached", 503, 0)
		s.want("sk_new", 503, 0)
		s.wantVerdict(&adminv1.InspectRequest{Key: "sk_new"}, 503, "your application has returned a status that Sluice doesn't know")
		s.wantNote(true, `"keys_unverified"`, "Sluice doesn't know terminated")
		s.app.Override(lookuptest.Fail)
		time.Sleep(10 * time.Second) // longer than max_stale
		s.want("sk_cached", 503, 0)
	})
}

// Each call has what a gateway with an outdated cache or policy would send. It is the first one for its key.
func TestAGatewaysMetadataLiftsNoStatus(t *testing.T) {
	const (
		allowed   = sluicev1.Reason_REASON_UNSPECIFIED
		revoked   = sluicev1.Reason_REASON_KEY_REVOKED
		suspended = sluicev1.Reason_REASON_KEY_SUSPENDED
	)
	file := strings.Replace(customerTiers, "tiers:", "tiers:\n  logins: {windows: [{limit: 9}], concurrent: 2, any_key: true}", 1) +
		"organizations: {off: {tier: company, status: suspended}, late: {tier: company}}\nkeys:\n" +
		listedKey("sk_listed", "tier: pro") + listedKey("sk_off", "status: revoked")
	inBubble(t, func(t *testing.T) {
		c := newCustomersWith(t, 1, "", file)
		for key, entry := range map[string]string{
			"sk_active": `{"tier": "free"}`, "sk_strange": `{"tier": "pro", "status": "terminated"}`,
			"sk_1": revokedEntry, "sk_2": revokedEntry, "sk_3": revokedEntry, "sk_listed": revokedEntry,
			"sk_acme": `{"organization": {"id": "acme", "status": "suspended"}}`,
			"sk_late": `{"organization": {"id": "late", "status": "suspended"}}`,
		} {
			c.app.Set(key, entry)
		}
		ctx := metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1")
		for _, call := range []struct {
			key, tier, organization string
			want                    sluicev1.Reason
		}{
			{"sk_active", "company", "", allowed},
			{"sk_1", "pro", "", revoked},
			{"sk_2", "=100/1m;5", "", revoked},
			{"sk_3", "logins", "", revoked},
			{"sk_listed", "pro", "", revoked},
			{"sk_deleted", "pro", "", sluicev1.Reason_REASON_KEY_UNKNOWN},
			{"sk_strange", "pro", "", sluicev1.Reason_REASON_LOOKUP_PENDING},
			{"sk_acme", "company", "another", suspended},
			{"sk_late", "pro", "", suspended},
			{"sk_active", "company", "acme", suspended},
			{"sk_active", "company", "late", suspended},
			{"sk_active", "company", "off", suspended},
			{"no prefix", "company", "acme", suspended},
			{keyname.OrganizationKey("acme"), "company", "", suspended},
			{keyname.OrganizationKey("off"), "company", "", suspended},
			{keyname.OrganizationKey("another"), "company", "", allowed},
			{"late", policy.OrganizationTier, "", suspended},
			{keyname.UnverifiedKey("sk_1"), "free", "", revoked},
			{keyname.UnverifiedKey("sk_off"), "free", "", revoked},
			{keyname.UnverifiedKey("sk_new"), "free", "", allowed},
		} {
			got := c.ways[0].reasons(ctx, &sluicev1.CheckRequest{Key: call.key, Tier: call.tier, Organization: call.organization})
			for way, reason := range got {
				if reason != call.want {
					t.Errorf("%s of %+v: got %v", way, call, reason)
				}
			}
		}
		// A tier with any_key needs no lookup, but doesn't undo one.
		for key, want := range map[string]int{"sk_1": 401, "sk_login": 200} {
			if got := c.ways[0].check(keyRequest{key: key, tier: "logins", cost: 1}); got.status != want {
				t.Errorf("%s in a tier with any_key: got %+v", key, got)
			}
		}
	})
}

// The node has just started, and the application is slow.
func TestAColdNodeServesAGatewaysCustomerAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCustomersWith(t, 1, "", customerTiers)
		c.app.SetLatency(time.Second / 2)
		c.app.Set("sk_a", revokedEntry)
		ctx := metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1")
		for _, want := range []sluicev1.Reason{sluicev1.Reason_REASON_UNSPECIFIED, sluicev1.Reason_REASON_KEY_REVOKED} {
			got, err := c.ways[0].rpc.CheckBatch(ctx, &sluicev1.CheckBatchRequest{
				SkipLookupWait: true, Checks: []*sluicev1.CheckRequest{{Key: "sk_a", Tier: "pro"}},
			})
			if err != nil || got.GetResults()[0].GetDecision().GetReason() != want {
				t.Fatalf("got %v and %v, want %v", got, err, want)
			}
			time.Sleep(time.Second) // the node's own lookup ends
		}
	})
}

// reasons returns the reasons that a check and a run get, by method.
func (w *ways) reasons(ctx context.Context, req *sluicev1.CheckRequest) map[string]sluicev1.Reason {
	w.t.Helper()
	check, checkErr := w.rpc.Check(ctx, req)
	batch, batchErr := w.rpc.CheckBatch(ctx, &sluicev1.CheckBatchRequest{Checks: []*sluicev1.CheckRequest{req}})
	run, runErr := w.rpc.Acquire(ctx, &sluicev1.AcquireRequest{
		Key: req.GetKey(), Tier: req.GetTier(), Organization: req.GetOrganization(), RunId: "run", TtlMs: 5000,
	})
	if err := errors.Join(checkErr, batchErr, runErr); err != nil {
		w.t.Fatal(err)
	}
	return map[string]sluicev1.Reason{
		"Check": check.GetDecision().GetReason(), "CheckBatch": batch.GetResults()[0].GetDecision().GetReason(), "Acquire": run.GetReason(),
	}
}
