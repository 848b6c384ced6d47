package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const supportPolicy = `
tiers:
  free: {windows: [{limit: 2, per: 1m}], meters: {tokens: unlimited}}
  wide: {windows: [{limit: 1100, per: 1h}], meters: {tokens: unlimited}}
  plan: {windows: [{limit: 3, per: calendar_month}], meters: {tokens: [{limit: 500, per: calendar_month}]}}
default_tier: free
organizations: {listed: {tier: plan}}
keys:
  - {sha256: %s, organization: listed, tier: wide}
  - {sha256: %s, tier: wide}
key_lookup: {url: %q, prefixes: [sk_], ttl: 1h, on_failure: default_tier}
`

const onPlan = `"organization": {"id": "org_17", "tier": "plan", "renews_on": 17}`

// A supportRig is three nodes with supportPolicy and data directories.
type supportRig struct {
	operatorRig
	configure []func(*server.Config)
}

func newSupportRig(t *testing.T) *supportRig {
	r := &supportRig{t: t, app: new(lookuptest.App), nodes: newNodes(t)}
	p := parsed(t, fmt.Sprintf(supportPolicy, policy.HashKey("listed_key"), policy.HashKey("wide_key"), r.app.Serve(t, listen(t))))
	r.configure = append(r.configure, withProbes, keepIn(t.TempDir()), func(c *server.Config) { c.Policy = p })
	r.restart()
	return r
}

func (r *supportRig) restart() {
	r.nodes.stopAll()
	r.admins = nil
	for _, name := range []string{"a", "b", "c"} {
		r.admins = append(r.admins, adminv1.NewAdminServiceClient(dialGRPC(r.t, r.nodes.launch(name, r.configure...).AdminAddr())))
	}
	r.nodes.settle()
}

func (r *supportRig) send(times int, key, entry string) {
	for range times {
		r.use(key, entry)
	}
}

// says checks that the verdict for req has the outcome and contains all of want.
func (r *supportRig) says(req *adminv1.InspectRequest, outcome string, want ...string) *adminv1.InspectResponse {
	r.t.Helper()
	req.WithRecentDenials, req.AllowUnknownCounts = true, true
	resp, err := r.admins[1].Inspect(r.t.Context(), req)
	if err != nil {
		r.t.Fatalf("%v: %v", req, err)
	}
	got := resp.GetVerdict().GetOutcome().String() + " " + strings.Join(resp.GetVerdict().GetSentences(), " ")
	for _, part := range append(want, "OUTCOME_"+outcome) {
		if !strings.Contains(got, part) {
			r.t.Errorf("%v:\n got %s\nwant %s", req, got, part)
		}
	}
	return resp
}

func hashRequest(key string) *adminv1.InspectRequest {
	return &adminv1.InspectRequest{Hash: policy.HashKey(key)}
}

func TestVerdictCoversAKeyAndItsOrganization(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSupportRig(t)
		defer r.nodes.stopAll()
		entry := `{"tier": "free", "name": "CI", ` + onPlan + `}`
		r.send(3, "sk_ci", entry)
		for _, req := range []*adminv1.InspectRequest{{Key: "sk_ci"}, {Name: "CI"}, hashRequest("sk_ci")} {
			r.says(req, "DENIED", "the key has used 2 of its 2 requests")
		}
		r.says(organizationRequest("org_17"), "ALLOWED", `its key "CI" denied 1 request`)
		time.Sleep(time.Minute)
		r.says(hashRequest("sk_ci"), "ALLOWED", "the limits of the key denied 1 request")
		r.send(1, "sk_ci", entry)
		resp := r.says(hashRequest("sk_ci"), "DENIED", "-17 00:00 UTC", "organization org_17 has used 3 of its monthly quota of 3")
		if used := resp.GetMemberOfUsage().GetWindows()[0].GetUsed(); used != 3 {
			t.Errorf("the organization has used %d", used)
		}

		// The history that Inspect returns is shorter than this key's window.
		for range 1100 {
			r.checkAt("a", "wide_key")
			time.Sleep(time.Millisecond)
		}
		r.says(hashRequest("wide_key"), "DENIED", "the key has used 1100 of its 1100")
	})
}

func TestVerdictOfAListedOrganization(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSupportRig(t)
		defer r.nodes.stopAll()
		r.says(organizationRequest("listed"), "ALLOWED")
		r.send(4, "sk_one", `{"organization": {"id": "listed", "quota": {"requests": 4}}}`)
		for _, req := range []*adminv1.InspectRequest{organizationRequest("listed"), hashRequest("sk_one")} {
			if quota := r.says(req, "DENIED", "monthly quota of 4 requests, which your database sets").GetQuota(); quota["requests"] != 4 {
				t.Errorf("the quota is %v", quota)
			}
		}
		r.says(hashRequest("listed_key"), "DENIED", "own counts can't be found")

		const suspended = `{"organization": {"id": "listed", "status": "suspended"}}`
		r.app.Set("sk_one", suspended)
		r.restart()
		r.send(1, "sk_one", suspended)
		if r.says(organizationRequest("listed"), "DENIED", "(403): organization listed is suspended").GetDeniedEverywhere() {
			t.Error("the application's status doesn't deny the organization's listed key")
		}
		r.says(hashRequest("sk_one"), "DENIED", "(403): organization listed is suspended")
	})
}

func TestQuietCustomerAfterARestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSupportRig(t)
		defer r.nodes.stopAll()
		r.send(1, "sk_shares", `{`+onPlan+`}`)
		r.send(1, "sk_own", `{"tier": "wide", `+onPlan+`}`)
		if _, err := r.nodes.by["a"].rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "sk_shares", Meters: map[string]uint32{"tokens": 70}}); err != nil {
			t.Fatal(err)
		}
		end := r.says(organizationRequest("org_17"), "DENIED").GetWindows()[0].GetEndsUnix()
		r.restart()

		var periods []string
		for _, p := range r.says(organizationRequest("org_17"), "UNKNOWN").GetPeriods() {
			periods = append(periods, fmt.Sprintf("%s %s %d %t", p.GetMeter(), p.GetCalendar(), p.GetUsed(), p.GetEndsUnix() == end))
		}
		if got := strings.Join(periods, ","); got != " calendar_month 3 true,tokens calendar_month 70 true" {
			t.Errorf("the periods are %s", got)
		}
		supplied := organizationRequest("org_17")
		supplied.OrganizationTier = "plan"
		if resp := r.says(supplied, "DENIED", "Probably denied"); resp.GetRenewsOn() != 17 {
			t.Errorf("the billing day is %d, want the stored one", resp.GetRenewsOn())
		}
		r.says(hashRequest("sk_shares"), "DENIED", "organization org_17 has used 3")
		r.says(hashRequest("sk_own"), "DENIED", "organization org_17 has used 3", "own counts can't be found")
		if resp, err := r.admins[0].Inspect(t.Context(), hashRequest("sk_own")); err == nil {
			t.Errorf("a command of 0.2.0 would take this for a key without usage: %v", resp)
		}
		r.says(hashRequest("sk_nobody"), "DENIED", "(401): your application doesn't know this key")

		for req, want := range map[*adminv1.ResetRequest]string{
			{Key: "org_17"}: "Use --organization instead", {Hash: policy.HashKey("sk_shares")}: "--organization org_17",
			{Hash: policy.HashKey("sk_own")}: "counts can't be found",
		} {
			if _, err := r.admins[0].Reset(t.Context(), req); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("reset of %v: %v", req, err)
			}
		}
		resp, err := r.admins[0].Reset(t.Context(), &adminv1.ResetRequest{Key: "org_17", Tier: policy.OrganizationTier})
		if fmt.Sprint(resp.GetForgotten()) != "[requests tokens]" {
			t.Errorf("reset of the organization: %v, %v", resp, err)
		}
		r.send(1, "sk_shares", `{`+onPlan+`}`)
		supplied.OrganizationTier = "wide"
		if resp := r.says(supplied, "ALLOWED", "The plan that you specified is ignored"); resp.GetTier() != "plan" {
			t.Errorf("the tier is %s, want the cached one", resp.GetTier())
		}
	})
}

func TestOperatorsSeeAndResetTheCountOfAnUnverifiedKey(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newSupportRig(t)
		defer r.nodes.stopAll()
		r.app.Override(lookuptest.Fail)
		r.says(hashRequest("sk_new"), "UNKNOWN", "separate count")
		r.send(3, "sk_new", `{"tier": "wide"}`)
		for _, req := range []*adminv1.InspectRequest{{Key: "sk_new"}, hashRequest("sk_new")} {
			r.says(req, "DENIED", "(429)", "the unverified key has used 2 of its 2 requests")
		}
		if resp, err := r.admins[2].Reset(t.Context(), &adminv1.ResetRequest{Key: "sk_new"}); !resp.GetFound() || !resp.GetUnverifiedFound() {
			t.Errorf("reset: %v, %v", resp, err)
		}
		r.says(&adminv1.InspectRequest{Key: "sk_new"}, "ALLOWED", "The key is unverified")
	})
}
