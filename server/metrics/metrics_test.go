package metrics

import (
	"fmt"
	"io"
	"net/http/httptest"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/customer/policymetrics"
	"github.com/overten/sluice/internal/exporter"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/limiter"
)

// scrape returns the body of /metrics without comments.
func scrape(t *testing.T, m *Metrics) string {
	t.Helper()
	w := httptest.NewRecorder()
	m.Handler("v1").ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	b, err := io.ReadAll(w.Result().Body)
	if err != nil || w.Code != 200 {
		t.Fatal(w.Code, err)
	}
	return regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(string(b), "")
}

func holds(t *testing.T, all string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains("\n"+all, "\n"+line+"\n") {
			t.Errorf("%s is missing from\n%s", line, all)
		}
	}
}

func TestDecisionsAreCountedByTierReasonAndExactness(t *testing.T) {
	m := New()
	var tally Tally
	pro := m.Tier("pro")
	for i := range 100 {
		d := limiter.Decision{Exactness: limiter.Exact}
		if i%10 == 9 {
			d = limiter.Decision{Exactness: limiter.Recovering, Reason: limiter.ReasonRateLimited}
		}
		tally.Add(pro.Checks(Stripe(i/50), &d))
	}
	tally.Flush()
	tally.Flush() // adds nothing
	m.Tier("free").Acquisitions(AnyStripe(), limiter.ReasonConcurrencyLimited, limiter.Exact).Add(1)
	all := scrape(t, m)
	holds(t, all,
		`sluice_decisions_total{exactness="exact",reason="allowed",tier="pro"} 90`,
		`sluice_decisions_total{exactness="recovering",reason="rate_limited",tier="pro"} 10`,
		`sluice_acquisitions_total{exactness="exact",reason="concurrency_limited",tier="free"} 1`,
	)
	if n := strings.Count(all, "\nsluice_decisions_total"); n != 7 {
		t.Errorf("%d series of decisions, want 7: one that was allowed, and three of rate_limited for each tier", n)
	}
}

// Prometheus sees an increase only if it has scraped the series before.
func TestTheUsualDenialsStartAtZero(t *testing.T) {
	m := New()
	m.Tier("pro")
	m.Tier("")
	all := scrape(t, m)
	for _, exactness := range []string{"exact", "recovering", "degraded"} {
		holds(t, all,
			`sluice_decisions_total{exactness="`+exactness+`",reason="rate_limited",tier="pro"} 0`,
			`sluice_acquisitions_total{exactness="`+exactness+`",reason="concurrency_limited",tier="pro"} 0`,
		)
	}
	if strings.Contains(all, `tier=""`) {
		t.Error("keys without a tier have a series, although none was checked")
	}
}

// Values from another node may be out of range. They are counted, and cause no panic.
func TestValuesOutOfRangeAreCounted(t *testing.T) {
	m := New()
	m.Tier("").Checks(255, &limiter.Decision{Reason: 255, Exactness: 255}).Add(1)
	m.Called(255, Check, codes.Code(4711), -time.Second)
	holds(t, scrape(t, m), `sluice_call_duration_seconds_count{method="Check"} 1`)
}

func TestCallsAreCountedByCodeAndDuration(t *testing.T) {
	m := New()
	for _, d := range []time.Duration{0, 1023, 1024, 2047, time.Minute} {
		m.Called(AnyStripe(), CheckBatch, codes.OK, d)
	}
	m.Called(AnyStripe(), Renew, codes.DeadlineExceeded, time.Second)
	holds(t, scrape(t, m),
		`sluice_calls_total{code="OK",method="CheckBatch"} 5`,
		`sluice_calls_total{code="DEADLINE_EXCEEDED",method="Renew"} 1`,
		`sluice_call_duration_seconds_bucket{method="CheckBatch",le="1.024e-06"} 2`,
		`sluice_call_duration_seconds_bucket{method="CheckBatch",le="2.048e-06"} 4`,
		`sluice_call_duration_seconds_bucket{method="CheckBatch",le="8.589934592"} 4`,
		`sluice_call_duration_seconds_bucket{method="CheckBatch",le="+Inf"} 5`,
		`sluice_call_duration_seconds_sum{method="CheckBatch"} 60.000004094`,
		`sluice_call_duration_seconds_sum{method="Renew"} 1`,
		fmt.Sprintf(`sluice_build_info{go_version=%q,version="v1"} 1`, runtime.Version()),
	)
}

func TestPolicyMetrics(t *testing.T) {
	m := New()
	m.SetPolicy("old")
	m.SetPolicy("new")
	m.Reloaded(policymetrics.Applied)
	m.Reloaded(policymetrics.Refused)
	m.Reloaded(policymetrics.Refused)
	m.Tier("pro").Shadowed(AnyStripe(), ShadowedCheck, limiter.ReasonRateLimited).Add(3)
	m.Tier("pro").Shadowed(AnyStripe(), ShadowedAcquisition, limiter.ReasonConcurrencyLimited).Add(1)
	all := scrape(t, m)
	holds(t, all,
		`sluice_policy_info{fingerprint="new"} 1`,
		`sluice_policy_reloads_total{result="applied"} 1`,
		`sluice_policy_reloads_total{result="unchanged"} 0`,
		`sluice_policy_reloads_total{result="refused"} 2`,
		`sluice_policy_last_reload_successful 0`,
		`sluice_shadow_denials_total{call="check",reason="rate_limited",tier="pro"} 3`,
		`sluice_shadow_denials_total{call="acquire",reason="concurrency_limited",tier="pro"} 1`,
	)
	if strings.Contains(all, "old") {
		t.Error("the old fingerprint is still there")
	}
}

func TestReadingsAreCollected(t *testing.T) {
	m := New()
	m.SetReader(func() Readings {
		return Readings{
			Keys: 3, Partitions: []State{{"owned", 5}, {"waiting", 0}}, CopyLag: 1500 * time.Microsecond, Lock: 12 * time.Millisecond,
			DiskWritten: 20, DiskSize: 21, DiskFailures: 22, DiskLag: 23 * time.Second, DiskDamaged: true,
			Rounds: []Rounds{{"drop", 1, 2}}, Forwards: []Result{{"unknown", 7}},
			Credentials: exporter.Credentials{
				Reloads:    []exporter.Reloads{{Port: "admin", Applied: 8, Refused: 9}},
				Conditions: []secure.Condition{{Name: "peer", Expiry: secure.Expiry{At: time.Unix(2_000_000_000, 0), RenewBy: time.Unix(1_999_000_000, 0)}}},
			},
		}
	})
	holds(t, scrape(t, m),
		`sluice_keys 3`, `sluice_partitions{state="owned"} 5`, `sluice_partitions{state="waiting"} 0`, `sluice_copy_lag_seconds 0.0015`, `sluice_longest_lock_seconds 0.012`,
		`sluice_rounds_total{purpose="drop",result="won"} 1`, `sluice_rounds_total{purpose="drop",result="withdrawn"} 2`,
		`sluice_forwards_total{result="unknown"} 7`,
		`sluice_data_dir_written_bytes_total 20`, `sluice_data_dir_bytes 21`, `sluice_data_dir_failures_total 22`, `sluice_data_dir_lag_seconds 23`, `sluice_data_dir_damaged 1`,
		`sluice_credential_reloads_total{port="admin",result="applied"} 8`, `sluice_credential_reloads_total{port="admin",result="refused"} 9`,
		`sluice_certificate_expiry_timestamp_seconds{port="peer"} 2e+09`, `sluice_certificate_renew_by_timestamp_seconds{port="peer"} 1.999e+09`,
	)
}

// BenchmarkCall measures the cost of counting a call with one decision.
func BenchmarkCall(b *testing.B) {
	m := New()
	tier := m.Tier("pro")
	d := limiter.Decision{Exactness: limiter.Exact}
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			s := AnyStripe()
			tier.Checks(s, &d).Add(1)
			m.Called(s, Check, codes.OK, 1500)
		}
	})
}

// BenchmarkBatch measures the cost of counting per decision, in batches of 1,000 with a tenth denied.
func BenchmarkBatch(b *testing.B) {
	m := New()
	tier := m.Tier("pro")
	allowed, denied := limiter.Decision{Exactness: limiter.Exact}, limiter.Decision{Exactness: limiter.Exact, Reason: limiter.ReasonRateLimited}
	b.ReportAllocs()
	for b.Loop() {
		var tally Tally
		s := AnyStripe()
		for i := range 1000 {
			d := &allowed
			if i%10 == 0 {
				d = &denied
			}
			tally.Add(tier.Checks(s, d))
		}
		tally.Flush()
		m.Called(s, CheckStream, codes.OK, time.Millisecond)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1000, "ns/check")
}
