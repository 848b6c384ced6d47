package metrics

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup"
)

func TestFeedLagIsExportedOnlyWithAFeed(t *testing.T) {
	var status lookup.Status
	node, gateway := New(), NewGateway()
	node.SetReader(func() Readings { return Readings{Lookups: &status} })
	gateway.SetReader(func() GatewayReadings { return GatewayReadings{Lookups: &status} })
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
