package rpc

import (
	"context"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/topkeys"
	"github.com/overten/sluice/server/metrics"
)

// withCallLimits is the policy small, and calls may bring limits.
const withCallLimits = small + "call_limits: {limit: 1000, per: 1h, concurrent: 3}\n"

func TestLimitsInTheCall(t *testing.T) {
	r := serve(t, withCallLimits)
	check := func(tier string) *sluicev1.Decision {
		t.Helper()
		return r.check(t, &sluicev1.CheckRequest{Key: "k", Tier: tier, Explain: true})
	}
	if d := check("=5/1m"); !d.GetAllowed() || d.GetLimit() != 5 || d.GetRemaining() != 4 {
		t.Errorf("the first of five: %v", d)
	}
	// Another spelling and other limits have the same history, as on a change of tier.
	if d := check("=5/60s"); d.GetRemaining() != 3 {
		t.Errorf("the second of five: %v", d)
	}
	if d := check("=2/1s,100/1h"); d.GetAllowed() || d.GetLimit() != 2 || len(d.GetWindows()) != 2 || d.GetWindows()[1].GetPerMs() != 3_600_000 {
		t.Errorf("two a second: %v", d)
	}
	if d := check("small"); !d.GetAllowed() || d.GetRemaining() != 0 {
		t.Errorf("the third of the tier's three: %v", d)
	}
}

func TestBadLimitsInTheCall(t *testing.T) {
	r := serve(t, withCallLimits)
	for tier, want := range map[string]fault{
		"=":                      missing("/tier", "tier"),
		"=60 /1m":                missing("/tier", "tier"),
		"=60/1m,70/1m":           missing("/tier", "tier"),
		"=0/1m":                  tooLarge("/tier", "tier"),
		"=1001/1m":               tooLarge("/tier", "tier"),
		"=60/2h":                 tooLarge("/tier", "tier"),
		"=60/1m;4":               tooLarge("/tier", "tier"),
		"=1/1m" + long(",1/1m"):  tooLarge("/tier", "tier"),
		"60/1m":                  missing("/tier", "tier"),
		"=sk_live_secret/minute": missing("/tier", "tier"),
	} {
		_, err := r.Check(t.Context(), &sluicev1.CheckRequest{Key: "k", Tier: tier})
		want.check(t, err)
		_, err = r.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "k", Tier: tier, RunId: "r", TtlMs: 1000})
		want.check(t, err)
		batch, err := r.CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{Checks: []*sluicev1.CheckRequest{{Key: "k", Tier: tier}}})
		if err != nil || codes.Code(batch.GetResults()[0].GetError().GetCode()) != codes.InvalidArgument {
			t.Errorf("%s in a batch: %v, %v", tier, batch, err)
		}
	}
	if log := r.log.String(); strings.Contains(log, "secret") {
		t.Errorf("the log has what may be a key: %s", log)
	}
	r.untouched(t)
}

func long(s string) string { return strings.Repeat(s, 20) }

func TestPolicyWithoutCallLimits(t *testing.T) {
	r := serve(t, small)
	_, err := r.Check(t.Context(), &sluicev1.CheckRequest{Key: "k", Tier: "=5/1m"})
	missing("/tier", "tier").check(t, err)
	if !strings.Contains(err.Error(), "call_limits") {
		t.Errorf("the error does not name call_limits: %v", err)
	}
	if log := r.log.String(); !strings.Contains(log, `level=WARN msg="calls are failing because their per-request limits`) || !strings.Contains(log, "tier=(call)") {
		t.Errorf("the log does not say so: %s", log)
	}
	r.untouched(t)
}

// There may be any number of limits, and no metric, log line or key of sluice top has a name of its own for each.
func TestLimitsInTheCallCountAsOneTier(t *testing.T) {
	c, r := newConfig(t, withCallLimits, limiter.Config{MaxKeys: 1000})
	_, wall := c.Clock()
	c.Metrics, c.TopKeys = metrics.New(), topkeys.New(wall)
	r.serve(t, c)
	r.clock.add(time.Hour)
	for _, tier := range []string{"=1/1m", "=1/2m", "=1/3m"} {
		r.check(t, &sluicev1.CheckRequest{Key: "greedy", Tier: tier})
	}
	if _, err := r.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "runner", Tier: "=1/1m;1", RunId: "1", TtlMs: 1000}); err != nil {
		t.Fatal(err)
	}
	for _, tier := range []string{"=x/1m", "=5/1w", "=9999/1m"} {
		_, _ = r.Check(t.Context(), &sluicev1.CheckRequest{Key: "greedy", Tier: tier})
	}
	w := httptest.NewRecorder()
	c.Metrics.Handler("").ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	page := w.Body.String()
	for _, line := range []string{
		`sluice_decisions_total{exactness="exact",reason="allowed",tier="(call)"} 1`,
		`sluice_decisions_total{exactness="exact",reason="rate_limited",tier="(call)"} 2`,
		`sluice_acquisitions_total{exactness="exact",reason="allowed",tier="(call)"} 1`,
		`sluice_tier_errors_total{reason="refused"} 3`,
		`sluice_tier_errors_total{reason="unknown"} 0`,
	} {
		if !strings.Contains(page, "\n"+line+"\n") {
			t.Errorf("%s is missing", line)
		}
	}
	if strings.Contains(page, "1m") || strings.Contains(page, `tier="="`) {
		t.Error("a metric has limits in a label")
	}
	if log := r.log.String(); strings.Count(log, "msg=denied") != 1 || !strings.Contains(log, "tier=(call) reason=REASON_RATE_LIMITED") {
		t.Errorf("denials in the log: %s", log)
	}
	_, wall = c.Clock()
	for _, k := range c.TopKeys.Top(10, wall).Keys {
		if k.Tier != policy.CallLimitsLabel {
			t.Errorf("a key that is denied most: %+v", k)
		}
	}
}

func TestRunsWithLimitsInTheCall(t *testing.T) {
	r := serve(t, withCallLimits)
	acquire := func(run, tier string) (*sluicev1.AcquireResponse, error) {
		return r.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "k", Tier: tier, RunId: run, TtlMs: 30_000, RequestCost: proto.Uint32(1)})
	}
	first, err := acquire("1", "=5/1m;1")
	if err != nil || !first.GetGranted() || first.GetLimit() != 1 || first.GetDecision().GetRemaining() != 4 {
		t.Fatalf("the first run: %v, %v", first, err)
	}
	if again, err := acquire("1", "=5/60s;1"); err != nil || again.GetLeaseId() != first.GetLeaseId() {
		t.Errorf("the same run in other words: %v, %v", again, err)
	}
	_, err = acquire("1", "=5/1m;2")
	conflict.check(t, err)
	if second, err := acquire("2", "=5/1m;1"); err != nil || second.GetReason() != sluicev1.Reason_REASON_CONCURRENCY_LIMITED {
		t.Errorf("the second run: %v, %v", second, err)
	}
	if none, err := acquire("2", "=5/1m"); err != nil || none.GetGranted() || none.GetLimit() != 0 {
		t.Errorf("a run without runs: %v, %v", none, err)
	}
	renewed, err := r.Renew(t.Context(), &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: first.GetLeaseId(), TtlMs: 60_000, Limits: "nonsense"}}})
	if err != nil || renewed.GetResults()[0].GetExpiresInMs() != 60_000 {
		t.Errorf("renewed: %v, %v", renewed, err)
	}
}

// recording is a Cluster that notes calls, and decides none.
type recording struct {
	undecided
	calls []*peer.Call
}

func (c *recording) Ask(ctx context.Context, calls []*peer.Call) []peer.Answer {
	c.calls = append(c.calls, calls...)
	return c.undecided.Ask(ctx, calls)
}

// A lease id has only a hash of the tier's name. Without the name no node can restore a lease that a crash lost.
func TestRenewalsNameTheTier(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000}) // whether calls may bring limits does not matter any more
	of := new(recording)
	c.Cluster = of
	r.serve(t, c)
	id := func(tier string) string {
		return c.Sealer.Seal(limiter.LeaseRef{Key: c.Hasher.Key("k"), Tier: c.Sealer.Tier(tier), Run: c.Hasher.Run("r"), Nonce: 1})
	}
	var leases []*sluicev1.LeaseRenewal
	var want []string
	for _, l := range []struct{ tier, limits, want string }{
		{"small", "", "small"},
		{"small", "=5/1m;1", "small"},
		{"=5/1m;1", "=5/1m;1", "=5/1m;1"},
		{"=5/1m;1", "=5/60s;1", "=5/1m;1"},
		{"=5/1m;1", "", ""},
		{"=5/1m;1", "=5/1m;2", ""},
		{"=5/1m;1", "=5/1x", ""},
		{"=5/1m;1", "small", ""},
		{"gone", "", ""},
	} {
		leases = append(leases, &sluicev1.LeaseRenewal{LeaseId: id(l.tier), TtlMs: 1000, Limits: l.limits})
		want = append(want, l.want)
	}
	if _, err := r.Renew(t.Context(), &sluicev1.RenewRequest{Leases: leases}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, call := range of.calls {
		got = append(got, call.Tier)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the renewals name %q, want %q", got, want)
	}
}
