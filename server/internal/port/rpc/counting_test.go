package rpc

import (
	"context"
	"io"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/topkeys"
	"github.com/overten/sluice/server/metrics"
)

// What is answered is counted, once, by whichever call it was asked.
func TestWhatIsDecidedIsCounted(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
	c.Metrics = metrics.New()
	r.serve(t, c)
	r.check(t, &sluicev1.CheckRequest{Key: "a"})
	check := func(key string) *sluicev1.CheckRequest { return &sluicev1.CheckRequest{Key: key} }
	if _, err := r.CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{Checks: []*sluicev1.CheckRequest{check("a"), check("b"), check("a"), check("a")}}); err != nil {
		t.Fatal(err)
	}
	s := r.stream(t, t.Context())
	sendBatch(t, s, &sluicev1.CheckStreamRequest{Checks: []*sluicev1.CheckRequest{{Key: "c", Tier: "two"}, check("")}})
	if _, err := s.Recv(); err != nil {
		t.Fatal(err)
	}
	for _, run := range []string{"1", "2"} {
		if _, err := r.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "d", RunId: run, TtlMs: 1000, RequestCost: proto.Uint32(1)}); err != nil {
			t.Fatal(err)
		}
	}
	_, _ = r.Check(t.Context(), check(""))
	lost := &sluicev1.LeaseRenewal{LeaseId: "?", TtlMs: 1000}
	_, _ = r.Renew(t.Context(), &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{lost, lost}})
	_, _ = r.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: "?"})

	w := httptest.NewRecorder()
	c.Metrics.Handler("").ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	b, _ := io.ReadAll(w.Result().Body)
	for _, line := range []string{
		`sluice_decisions_total{exactness="exact",reason="allowed",tier="small"} 4`,
		`sluice_decisions_total{exactness="exact",reason="rate_limited",tier="small"} 1`,
		`sluice_decisions_total{exactness="exact",reason="allowed",tier="two"} 1`,
		`sluice_acquisitions_total{exactness="exact",reason="allowed",tier="small"} 1`,
		`sluice_acquisitions_total{exactness="exact",reason="concurrency_limited",tier="small"} 1`,
		`sluice_calls_total{code="OK",method="Check"} 1`,
		`sluice_calls_total{code="INVALID_ARGUMENT",method="Check"} 1`,
		`sluice_calls_total{code="OK",method="CheckBatch"} 1`,
		`sluice_calls_total{code="INVALID_ARGUMENT",method="CheckStream"} 1`,
		`sluice_calls_total{code="OK",method="Acquire"} 2`,
		`sluice_calls_total{code="NOT_FOUND",method="Release"} 1`,
		`sluice_call_duration_seconds_count{method="Check"} 2`,
		`sluice_requests_total{code="OK",request="check"} 6`,
		`sluice_requests_total{code="INVALID_ARGUMENT",request="check"} 2`,
		`sluice_requests_total{code="OK",request="acquire"} 2`,
		`sluice_requests_total{code="NOT_FOUND",request="renew"} 2`,
		`sluice_requests_total{code="NOT_FOUND",request="release"} 1`,
	} {
		if !strings.Contains(string(b), "\n"+line+"\n") {
			t.Errorf("%s is missing", line)
		}
	}
	if t.Failed() {
		t.Log(string(b))
	}
}

// undecided is a Cluster in which no node decides.
type undecided struct{}

func (undecided) Ask(_ context.Context, calls []*peer.Call) []peer.Answer {
	answers := make([]peer.Answer, len(calls))
	for i := range answers {
		answers[i].Undecided = true
	}
	return answers
}

func (u undecided) AskAll(ctx context.Context, calls []*peer.Call) []peer.Answer {
	return u.Ask(ctx, calls)
}

func (undecided) CheckAll(checks []limiter.KeyCheck, _ limiter.Instant) ([]limiter.KeyDecision, bool) {
	return make([]limiter.KeyDecision, len(checks)), false
}

func (undecided) Check(limiter.Key, *limiter.Tier, limiter.Cost, limiter.Instant) limiter.Decision {
	return limiter.Decision{}
}

func (undecided) CheckMeters(limiter.KeyCheck, limiter.Meters, limiter.Instant) limiter.KeyDecision {
	return limiter.KeyDecision{}
}

func (undecided) CheckIdempotent(limiter.Key, *limiter.Tier, limiter.Cost, limiter.CheckID, limiter.Instant) limiter.Decision {
	return limiter.Decision{Exactness: limiter.Undecided}
}

func (undecided) Explain(limiter.Key, *limiter.Tier, limiter.Cost, limiter.Instant) (limiter.Decision, []limiter.WindowState) {
	return limiter.Decision{}, nil
}

// The Go client sends its checks by a stream, which lives on when no node decides them.
func TestChecksWithoutDecisionAreCountedWhateverCarriedThem(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
	c.Metrics, c.Cluster = metrics.New(), undecided{}
	r.serve(t, c)
	checks := []*sluicev1.CheckRequest{{Key: "a"}, {Key: "b"}, {Key: "c"}}
	if _, err := r.Check(t.Context(), checks[0]); err == nil {
		t.Fatal("decided")
	}
	if _, err := r.CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{Checks: checks}); err != nil {
		t.Fatal(err)
	}
	s := r.stream(t, t.Context())
	sendBatch(t, s, &sluicev1.CheckStreamRequest{Checks: checks})
	if _, err := s.Recv(); err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	c.Metrics.Handler("").ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	page := w.Body.String()
	for _, line := range []string{
		`sluice_requests_total{code="UNAVAILABLE",request="check"} 7`,
		`sluice_calls_total{code="UNAVAILABLE",method="CheckBatch"} 1`,
		`sluice_calls_total{code="UNAVAILABLE",method="CheckStream"} 1`,
	} {
		if !strings.Contains(page, "\n"+line+"\n") {
			t.Errorf("%s is missing", line)
		}
	}
	if strings.Contains(page, `code="OK"`) {
		t.Errorf("something is counted as OK:\n%s", page)
	}
}

// Denials are counted for their key, by whatever call it was asked, unless it is refused for what it is.
func TestDenialsAreCountedForTheirKey(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
	_, wall := c.Clock()
	c.TopKeys = topkeys.New(wall)
	r.serve(t, c)
	checks := make([]*sluicev1.CheckRequest, 10) // three may pass
	for i := range checks {
		checks[i] = &sluicev1.CheckRequest{Key: "greedy"}
	}
	if _, err := r.CheckBatch(t.Context(), &sluicev1.CheckBatchRequest{Checks: checks}); err != nil {
		t.Fatal(err)
	}
	r.check(t, checks[0])
	for _, run := range []string{"1", "2"} { // one may run
		if _, err := r.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "runner", RunId: run, TtlMs: 1000}); err != nil {
			t.Fatal(err)
		}
	}
	r.check(t, &sluicev1.CheckRequest{Key: "modest"})
	_, wall = c.Clock()
	got := c.TopKeys.Top(10, wall).Keys
	want := map[string]uint64{"greedy": 8, "runner": 1}
	if len(got) != len(want) {
		t.Errorf("%d keys were denied, want %d: %+v", len(got), len(want), got)
	}
	for name, denials := range want {
		id := c.Hasher.Key(name).ID
		if !slices.ContainsFunc(got, func(k topkeys.Key) bool { return k.ID == id && k.Count == denials && k.Tier == "small" }) {
			t.Errorf("%s was denied %d times: %+v", name, denials, got)
		}
	}
}
