package check_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/customer/lookup"
	gatewaymetrics "github.com/overten/sluice/gateway/metrics"
	"github.com/overten/sluice/internal/exporter"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// someCredentials returns a value for each metric of certificates and tokens.
func someCredentials() exporter.Credentials {
	return exporter.Credentials{
		Conditions: []secure.Condition{{Expiry: secure.Expiry{At: time.Unix(1, 0)}}},
		Reloads:    []exporter.Reloads{{}}, Refusals: []exporter.Refusals{{}},
	}
}

// nodeMetrics returns a node's metrics with at least one value for each.
func nodeMetrics() *metrics.Metrics {
	m := metrics.New()
	m.Tier("pro").Checks(0, new(limiter.Decision)).Add(1)
	m.Tier("pro").Acquisitions(0, 0, 0).Add(1)
	m.Tier("pro").Shadowed(0, metrics.ShadowedCheck, limiter.ReasonRateLimited).Add(1)
	m.Tier("pro").Meter("tokens").Add(0, metrics.Checked, 1)
	m.SetPolicy("0123456789abcdef")
	m.Rule("shop", "path").Add(metrics.WithinLimit, 1, true)
	m.Domain("shop").Add(metrics.NoRule, 1)
	m.Called(0, metrics.Check, codes.OK, time.Millisecond)
	m.SetReader(func() metrics.Readings {
		return metrics.Readings{
			Partitions: []metrics.State{{}}, Rounds: []metrics.Rounds{{}}, Forwards: []metrics.Result{{}}, Credentials: someCredentials(),
			XDS: &metrics.XDS{Version: "1", Fingerprint: "0123456789abcdef"}, Lookups: &lookup.Status{Feed: new(lookup.FeedStatus)},
		}
	})
	return m
}

// gatewayMetrics returns a gateway's metrics with at least one value for each.
func gatewayMetrics() *gatewaymetrics.Gateway {
	g := gatewaymetrics.NewGateway()
	g.Ended(gatewaymetrics.RefusedByCode, "rate_limit_exceeded")
	g.Settled("tokens", "estimate", 7, true)
	g.SetPolicy("0123456789abcdef")
	g.SetReader(func() gatewaymetrics.Readings {
		return gatewaymetrics.Readings{Credentials: someCredentials(), Lookups: &lookup.Status{Feed: new(lookup.FeedStatus)}}
	})
	return g
}

// metricNames returns the names of Sluice's own metrics.
func metricNames(t *testing.T, of prometheus.Gatherer) (all []string) {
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

func TestMetricsPassLint(t *testing.T) {
	for _, server := range []prometheus.Collector{nodeMetrics(), gatewayMetrics()} {
		all := exporter.Registry(server, "v1")
		problems, err := testutil.GatherAndLint(all, metricNames(t, all)...)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range problems {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
}

// Every metric that is collected is described, and every one that is described is collected.
func TestAllMetricsAreDescribed(t *testing.T) {
	for _, server := range []prometheus.Collector{nodeMetrics(), gatewayMetrics()} {
		described := make(chan *prometheus.Desc, 1000)
		server.Describe(described)
		if all := metricNames(t, exporter.Registry(server, "v1")); len(all) != len(described)+1 { // the registry adds sluice_build_info
			t.Errorf("%T: %d metrics are collected, %d described: %v", server, len(all), len(described), all)
		}
	}
}

func TestFeedLagIsExportedOnlyWithAFeed(t *testing.T) {
	var status lookup.Status
	node, gateway := metrics.New(), gatewaymetrics.NewGateway()
	node.SetReader(func() metrics.Readings { return metrics.Readings{Lookups: &status} })
	gateway.SetReader(func() gatewaymetrics.Readings { return gatewaymetrics.Readings{Lookups: &status} })
	for name, handler := range map[string]http.Handler{"node": node.Handler("v1"), "gateway": gateway.Handler("v1")} {
		page := func() string {
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			return w.Body.String()
		}
		status.Feed = nil
		if strings.Contains(page(), "sluice_key_lookup_feed_lag_seconds") {
			t.Errorf("a %s without a feed exports its lag", name)
		}
		status.Feed = &lookup.FeedStatus{Lag: 1500 * time.Millisecond}
		if !strings.Contains(page(), "\nsluice_key_lookup_feed_lag_seconds 1.5\n") {
			t.Errorf("a %s with a feed doesn't export its lag", name)
		}
	}
}
