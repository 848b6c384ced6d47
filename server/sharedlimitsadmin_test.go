package server_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const sharingEntry = `{"name": "Acme CI", "organization": {"id": "org 17", "name": "Acme", "tier": "company"}}`

func TestOperatorsSeeTheOrganizationOfAKeyWithoutLimits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRig(t)
		r.use("sk_acme", sharingEntry)
		r.app.Set("sk_sibling", strings.Replace(sharingEntry, "CI", "staging", 1))
		r.app.Set("sk_unused", sharingEntry)
		for _, key := range []string{"sk_acme", "sk_sibling"} {
			if _, err := r.nodes.by["a"].rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key, RunId: "job-1", TtlMs: 60_000}); err != nil {
				t.Fatal(err)
			}
		}
		admin := r.admins[1]
		organization, _ := admin.Inspect(t.Context(), organizationRequest("org 17"))
		check := func(req *adminv1.InspectRequest) {
			t.Helper()
			_, err := admin.Reset(t.Context(), &adminv1.ResetRequest{Key: req.GetKey(), Name: req.GetName(), Hash: req.GetHash()})
			if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "sluice reset --organization 'org 17'") {
				t.Errorf("reset of %v: %v", req, err)
			}
			k, err := admin.Inspect(t.Context(), req)
			if err != nil || !k.GetOrganizationOnly() || k.GetMemberOf() != "org 17" || k.GetName() != "Acme CI" || k.GetTier() != "company" ||
				k.GetWindows()[0].GetUsed() != 1 || len(k.GetLeases()) != 2 || k.GetIdentity() == organization.GetIdentity() {
				t.Errorf("inspect of %v: %v, %v", req, k, err)
			}
		}
		check(&adminv1.InspectRequest{Key: "sk_unused"})
		for _, outage := range []http.HandlerFunc{nil, lookuptest.Fail} {
			r.app.Override(outage)
			check(&adminv1.InspectRequest{Key: "sk_acme"})
			check(&adminv1.InspectRequest{Name: "Acme CI"})
			check(&adminv1.InspectRequest{Hash: policy.HashKey("sk_acme")})
		}
		if _, err := admin.Reset(t.Context(), &adminv1.ResetRequest{Key: "sk_unused"}); status.Code(err) != codes.Unavailable {
			t.Errorf("reset of a key about which nothing is known: %v", err)
		}

		leases, err := admin.ListLeases(t.Context(), &adminv1.ListLeasesRequest{Key: new("sk_acme")})
		if all := leases.GetLeases(); len(all) != 2 || all[0].GetOrganization() != "org 17" || all[1].GetRunId() != "job-1" {
			t.Errorf("leases: %v, %v", leases, err)
		}
		top, err := admin.ListLimited(t.Context(), &adminv1.ListLimitedRequest{By: adminv1.Ranking_RANKING_USED})
		if all := top.GetKeys(); len(all) != 1 || all[0].GetName() != "Acme" || all[0].GetIdentity() != organization.GetIdentity() {
			t.Errorf("top: %v, %v", top, err)
		}
		if page := submitKey(t, r.nodes.by["c"].AdminAddr(), "Acme CI"); !strings.Contains(page, "no limits of its own") {
			t.Errorf("the status page: %s", page)
		}
	})
}

// submitKey returns the status page after its form was filled in with text.
func submitKey(t *testing.T, addr, text string) string {
	transport := newTransport(t, nil)
	defer transport.CloseIdleConnections()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addr+"/statusz", strings.NewReader("key="+url.QueryEscape(text)))
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, _ := io.ReadAll(resp.Body)
	return string(page)
}

func TestEveryNodeFindsAnOrganizationThatOneHasCached(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRig(t)
		r.use("sk_acme", sharingEntry)
		for _, name := range []string{"b", "c"} {
			resp, err := r.nodes.by[name].rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "org 17", Tier: policy.OrganizationTier})
			if resp.GetDecision().GetLimit() != 100 {
				t.Errorf("node %s: %v, %v", name, resp, err)
			}
			time.Sleep(time.Second)
		}
		top, err := r.admins[0].ListLimited(t.Context(), &adminv1.ListLimitedRequest{By: adminv1.Ranking_RANKING_REQUESTS})
		if all := top.GetKeys(); len(all) != 1 || all[0].GetName() != "Acme" || all[0].GetRequests() != 3 {
			t.Errorf("top: %v, %v", top, err)
		}
	})
}
