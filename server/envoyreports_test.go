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

// launchShop starts three nodes whose rules and tier allow 1000 units. together is envoy.together.
func launchShop(t *testing.T, together string) (first, second, third *member) {
	t.Helper()
	c := newNodes(t)
	path := filepath.Join(t.TempDir(), "shop.yaml")
	write(t, path, shopOf(1000))
	with := func(c *server.Config) {
		c.EnvoyRateLimit, c.EnvoyConfig = true, path
		c.Policy = parsed(t, "tiers: {free: {windows: [{limit: 1000, per: 1h}]}}\ndefault_tier: free\n"+
			"envoy: {together: "+together+"}\n")
	}
	first, second, third = c.launch("first", with), c.launch("second", with), c.launch("third", with)
	c.settle()
	return first, second, third
}

// Envoy balances its calls, so a request and the report of its cost may reach different nodes, and
// a third one may hold the key.
func TestAReportMayReachAnotherNodeThanItsRequest(t *testing.T) {
	for _, together := range []string{"false", "true"} {
		t.Run("together="+together, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				requests, reports, third := launchShop(t, together)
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

// Each case runs for many users, so that their keys are spread over the nodes in all ways.
func TestReportsCountInAClusterAsOnOneNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b, _ := launchShop(t, "true")
		send := func(m *member, cost uint32, users ...string) bool { return m.passes(t, "shop", "user", users, cost) }
		wantLeft := func(user string, want uint32, after string) {
			t.Helper()
			time.Sleep(10 * time.Millisecond) // units of a denied request are given back in the background
			if left, _ := a.hit(t, user, 1); left+1 != want {
				t.Errorf("after %s, %s has %d units left, want %d", after, user, left+1, want)
			}
		}
		for i := range 15 {
			user, full := key(2*i), key(2*i+1)
			send(a, 1000, full)
			send(a, 1, user, full)
			time.Sleep(10 * time.Millisecond)
			send(b, 5000, user)
			wantLeft(user, 1000, "a denied request and an expensive one")
		}
		for i := range 100 {
			team, user := key(100+2*i), key(101+2*i)
			send(a, 900, user)
			send(a, 1, team, user)
			send(a, 600, team, user)
			wantLeft(team, 399, "a report that fits only the team")
		}
		for i := range 15 {
			team, user := key(400+2*i), key(401+2*i)
			send(a, 900, user)
			send(a, 1, team, user)
			send(b, 600, team, user)
			send(a, 600, team)
			wantLeft(team, 399, "a report and an expensive request on another node")
		}
	})
}
