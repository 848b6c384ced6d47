package metrics

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/limiter"
)

// everything returns the registry of a node with at least one value for each metric.
func everything() *prometheus.Registry {
	m := New()
	m.Tier("pro").Checks(0, new(limiter.Decision)).Add(1)
	m.Tier("pro").Acquisitions(0, 0, 0).Add(1)
	m.Tier("pro").Shadowed(0, ShadowedCheck, limiter.ReasonRateLimited).Add(1)
	m.Tier("pro").Meter("tokens").Add(0, Checked, 1)
	m.SetPolicy("0123456789abcdef")
	m.Rule("shop", "path").Add(WithinLimit, 1, true)
	m.Domain("shop").Add(NoRule, 1)
	m.Called(0, Check, codes.OK, time.Millisecond)
	m.SetReader(func() Readings {
		return Readings{
			Keys: 1, Leases: 2, TableTaken: 3, TableUsed: 4, Members: 5, Partitions: []State{{"held", 6}}, CopyLag: 7 * time.Millisecond,
			Unsent: 8, Views: 9, Rounds: []Rounds{{"promote", 10, 11}}, Waits: 12, Received: 13, Forwards: []Result{{"decided", 14}},
			Reloads: []Reloads{{"grpc", 15, 16}}, Expiry: []Expiry{{"grpc", time.Unix(18, 0), time.Unix(17, 0)}}, Refusals: []Refusals{{"grpc", "plain_text", 19}},
			CredentialFiles: []CredentialFiles{{"grpc", true}},
			XDS:             &XDS{Version: "1", Fingerprint: "0123456789abcdef"}, Lookups: &lookup.Status{Feed: new(lookup.FeedStatus)},
		}
	})
	return registryOf(m, "v1")
}

// everythingOfGateway returns the registry of a gateway with at least one value for each metric.
func everythingOfGateway() *prometheus.Registry {
	g := NewGateway()
	g.Ended(RefusedByCode, "rate_limit_exceeded")
	g.Settled("tokens", "estimate", 7, true)
	g.Decided(time.Millisecond)
	g.Answered(time.Millisecond)
	g.SetPolicy("0123456789abcdef")
	g.Reloaded(Applied)
	g.SetReader(func() GatewayReadings {
		return GatewayReadings{Connections: 1, Reloads: []Reloads{{"listen", 2, 3}}, Expiry: []Expiry{{"listen", time.Unix(5, 0), time.Unix(4, 0)}}, Refusals: []Refusals{{"listen", "tls", 6}},
			CredentialFiles: []CredentialFiles{{"listen", true}}, Lookups: &lookup.Status{Feed: new(lookup.FeedStatus)}}
	})
	return registryOf(g, "v1")
}

// names returns the names of Sluice's own metrics.
func names(t *testing.T, of prometheus.Gatherer) (all []string) {
	t.Helper()
	families, err := of.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), "sluice_") {
			all = append(all, f.GetName())
		}
	}
	return all
}

func TestLint(t *testing.T) {
	for _, all := range []*prometheus.Registry{everything(), everythingOfGateway()} {
		problems, err := testutil.GatherAndLint(all, names(t, all)...)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range problems {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
}

// Every metric that is collected is described, and every one that is described is collected.
func TestAllIsDescribed(t *testing.T) {
	if all := names(t, everything()); len(all) != len(descs())+1 { // sluice_build_info is not in descs
		t.Errorf("%d metrics are collected, %d described: %v", len(all), len(descs()), all)
	}
	described := make(chan *prometheus.Desc, 1000)
	NewGateway().Describe(described)
	if all := names(t, everythingOfGateway()); len(all) != len(described)+1 {
		t.Errorf("%d metrics of a gateway are collected, %d described: %v", len(all), len(described), all)
	}
}

func TestReadingsAreCollected(t *testing.T) {
	m := New()
	m.SetReader(func() Readings {
		return Readings{
			Keys: 3, Partitions: []State{{"owned", 5}, {"waiting", 0}}, CopyLag: 1500 * time.Microsecond, Lock: 12 * time.Millisecond,
			DiskWritten: 20, DiskSize: 21, DiskFailures: 22, DiskLag: 23 * time.Second, DiskDamaged: true,
			Rounds: []Rounds{{"drop", 1, 2}}, Forwards: []Result{{"unknown", 7}}, Reloads: []Reloads{{"admin", 8, 9}},
			Expiry: []Expiry{{"peer", time.Unix(2_000_000_000, 0), time.Unix(1_999_000_000, 0)}},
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
