package rpc

import (
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// checkAll asks for several keys together, which must not fail.
func (r *rig) checkAll(t testing.TB, checks ...*sluicev1.CheckRequest) *sluicev1.CheckAllResponse {
	t.Helper()
	resp, err := r.CheckAll(t.Context(), &sluicev1.CheckAllRequest{Checks: checks})
	if err != nil {
		t.Fatalf("CheckAll: %v", err)
	}
	if len(resp.GetDecisions()) != len(checks) {
		t.Fatalf("%d decisions for %d checks", len(resp.GetDecisions()), len(checks))
	}
	return resp
}

// left returns how many units a key has left.
func (r *rig) left(t testing.TB, key, tier string) uint32 {
	t.Helper()
	return r.check(t, &sluicev1.CheckRequest{Key: key, Tier: tier, Cost: proto.Uint32(0)}).GetRemaining()
}

// A call over several keys counts for all of them, or for none, and says which key denied it and the longest wait.
func TestCheckAll(t *testing.T) {
	r := serve(t, small)
	r.clock.add(time.Hour)
	three := func() *sluicev1.CheckAllResponse {
		return r.checkAll(t, &sluicev1.CheckRequest{Key: "secret-key"}, &sluicev1.CheckRequest{Key: "org", Tier: "two", Cost: proto.Uint32(5), Explain: true},
			&sluicev1.CheckRequest{Key: "route", Cost: proto.Uint32(0)})
	}
	a := three()
	if d := a.GetDecisions(); !a.GetAllowed() || a.RetryAfterMs != nil || d[0].GetRemaining() != 2 || d[1].GetRemaining() != 0 || d[2].GetRemaining() != 3 ||
		len(d[1].GetWindows()) != 2 || d[0].GetWindows() != nil {
		t.Errorf("the first call: %v", a)
	}
	r.clock.add(time.Second)
	a = three()
	if d := a.GetDecisions(); a.GetAllowed() || !d[0].GetAllowed() || d[0].GetRemaining() != 2 || d[1].GetAllowed() || !d[2].GetAllowed() ||
		d[1].GetRetryAfterMs() != 9000 || a.GetRetryAfterMs() != 9000 {
		t.Errorf("one key has too little left: %v", a)
	}
	r.expect(t, "call=CheckAll tier=two reason=REASON_RATE_LIMITED retry_after=9s denials=1")
	a = r.checkAll(t, &sluicev1.CheckRequest{Key: "org", Tier: "two", Cost: proto.Uint32(5)}, &sluicev1.CheckRequest{Key: "secret-key", Cost: proto.Uint32(4)})
	if a.GetAllowed() || a.RetryAfterMs != nil || a.GetDecisions()[1].GetReason() != sluicev1.Reason_REASON_COST_EXCEEDS_LIMIT {
		t.Errorf("one key can never let it pass: %v", a)
	}
	if key, org, route := r.left(t, "secret-key", ""), r.left(t, "org", "two"), r.left(t, "route", ""); key != 2 || org != 3 || route != 3 {
		t.Errorf("left are %d, %d and %d units, want 2, 3 and 3", key, org, route)
	}
}

// A key that the policy refuses denies the call, and the others still say whether they would have let it pass.
func TestCheckAllOfARefusedKey(t *testing.T) {
	r := serve(t, directory(false))
	a := r.checkAll(t, &sluicev1.CheckRequest{Key: "org", Cost: proto.Uint32(2)}, &sluicev1.CheckRequest{Key: "suspended"}, &sluicev1.CheckRequest{Key: "other", Cost: proto.Uint32(4)})
	if d := a.GetDecisions(); a.GetAllowed() || a.RetryAfterMs != nil || !d[0].GetAllowed() || d[1].GetReason() != sluicev1.Reason_REASON_KEY_SUSPENDED ||
		d[2].GetReason() != sluicev1.Reason_REASON_COST_EXCEEDS_LIMIT {
		t.Errorf("got %v", a)
	}
	r.untouched(t)
}

// A shadow tier lets no key pass that the policy refuses, and an unknown key has no tier at all.
func TestSeveralKeysOfWhichTheDirectoryRefusesOne(t *testing.T) {
	for key, want := range map[string]sluicev1.Reason{
		"suspended": sluicev1.Reason_REASON_KEY_SUSPENDED, "revoked": sluicev1.Reason_REASON_KEY_REVOKED, "made-up": sluicev1.Reason_REASON_KEY_UNKNOWN,
	} {
		r := serve(t, strings.ReplaceAll(directory(true), "concurrent:", "shadow: true, concurrent:"))
		a := r.checkAll(t, &sluicev1.CheckRequest{Key: "active"}, &sluicev1.CheckRequest{Key: key})
		if d := a.GetDecisions(); a.GetAllowed() || !d[0].GetAllowed() || d[1].GetAllowed() || d[1].GetReason() != want {
			t.Errorf("%s: CheckAll = %v", key, a)
		}
		g, err := r.AcquireAll(t.Context(), &sluicev1.AcquireAllRequest{Runs: []*sluicev1.AcquireRequest{
			{Key: "active", RunId: "r", TtlMs: 1000, RequestCost: proto.Uint32(1)}, {Key: key, RunId: "r", TtlMs: 1000, RequestCost: proto.Uint32(1)},
		}})
		if err != nil || g.GetGranted() || g.GetResults()[1].GetGranted() || g.GetResults()[1].GetReason() != want {
			t.Errorf("%s: AcquireAll = %v, %v", key, g, err)
		}
	}
}

// An API key may have the name of its organization. Each has a count of its own.
func TestAKeyNamedAsItsOrganization(t *testing.T) {
	r := serve(t, small+"organizations: {acme: {tier: two}}\n")
	a := r.checkAll(t, &sluicev1.CheckRequest{Key: "acme"}, &sluicev1.CheckRequest{Key: "acme", Tier: policy.OrganizationTier})
	if d := a.GetDecisions(); !a.GetAllowed() || d[0].GetRemaining() != 2 || d[1].GetRemaining() != 4 {
		t.Errorf("CheckAll = %v", a)
	}
	g, err := r.AcquireAll(t.Context(), &sluicev1.AcquireAllRequest{Runs: []*sluicev1.AcquireRequest{
		{Key: "acme", RunId: "r", TtlMs: 1000}, {Key: "acme", RunId: "r", TtlMs: 1000, Tier: policy.OrganizationTier},
	}})
	if err != nil || !g.GetGranted() {
		t.Errorf("AcquireAll = %v, %v", g, err)
	}
	twice := &sluicev1.CheckRequest{Key: "acme", Tier: policy.OrganizationTier}
	if _, err := r.CheckAll(t.Context(), &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{twice, twice}}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("an organization twice: %v", err)
	}
}

// A shadow tier denies no call over several keys, and counts what it would have denied.
func TestCheckAllOfAShadowTier(t *testing.T) {
	r := serve(t, strings.Replace(small, "tiers:", "tiers:\n  trial: {windows: [{limit: 1, per: 1m}], shadow: true, concurrent: none}", 1))
	for range 3 {
		if a := r.checkAll(t, &sluicev1.CheckRequest{Key: "org", Tier: "trial"}, &sluicev1.CheckRequest{Key: "k"}); !a.GetAllowed() || !a.GetDecisions()[0].GetAllowed() {
			t.Errorf("got %v", a)
		}
	}
	if n := r.left(t, "k", ""); n != 0 {
		t.Errorf("%d units are left, want 0", n)
	}
	if !strings.Contains(r.log.String(), "trial") {
		t.Errorf("the log does not name the tier: %s", r.log)
	}
}

// If the node is paused between decision and answer, another one may have decided since.
func TestCheckAllThatIsLate(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000, Shared: true})
	for p := range limiter.PartitionID(partitions) {
		r.table.Permit(p, limiter.Instant(time.Second))
	}
	r.serve(t, c)
	begun := sync.OnceFunc(func() { r.clock.add(time.Second) })
	r.clock.before = begun // after the call has read the clock
	_, err := r.CheckAll(t.Context(), &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{{Key: "a"}, {Key: "b"}}})
	notNow.check(t, err)
}
