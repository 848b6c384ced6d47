package server_test

import (
	"path/filepath"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/overten/sluice/server"
)

// passes calls Envoy's rate limit service with one descriptor for each value.
func (m *member) passes(t *testing.T, domain, entry string, values []string, cost uint32) bool {
	t.Helper()
	req := &ratelimitv3.RateLimitRequest{Domain: domain, HitsAddend: cost}
	for _, value := range values {
		req.Descriptors = append(req.Descriptors, &commonv3.RateLimitDescriptor{
			Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: entry, Value: value}},
		})
	}
	resp, err := ratelimitv3.NewRateLimitServiceClient(m.conn).ShouldRateLimit(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return resp.GetOverallCode() == ratelimitv3.RateLimitResponse_OK
}

// Envoy balances its calls, so a request and the report of its cost may reach different nodes, and
// a third one may hold the key.
func TestAReportMayReachAnotherNodeThanItsRequest(t *testing.T) {
	for _, together := range []string{"false", "true"} {
		t.Run("together="+together, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newNodes(t)
				path := filepath.Join(t.TempDir(), "shop.yaml")
				write(t, path, shopOf(1000))
				with := func(c *server.Config) {
					c.EnvoyRateLimit, c.EnvoyConfig = true, path
					c.Policy = parsed(t, "tiers: {free: {windows: [{limit: 1000, per: 1h}]}}\ndefault_tier: free\n"+
						"envoy: {api_key_budgets: true, together: "+together+"}\n")
				}
				requests, reports, third := c.launch("requests", with), c.launch("reports", with), c.launch("third", with)
				c.settle()
				for domain, entry := range map[string]string{"shop": "user", "keys": "api_key"} {
					for i := 0; i < 30; i += 2 { // some are held by each node
						values := []string{key(i), key(i + 1)}
						for n := range 2 {
							if !requests.passes(t, domain, entry, values, 1) {
								t.Fatalf("%s %s: request %d is denied", entry, values, n+1)
							}
							time.Sleep(10 * time.Millisecond)
							reports.passes(t, domain, entry, values, 600)
						}
						for j := range values {
							if third.passes(t, domain, entry, values[j:j+1], 1) {
								t.Errorf("%s %s: a request passes after 1202 of 1000 units", entry, values[j])
							}
						}
					}
				}
			})
		})
	}
}
