//go:build gateways

package gateways_test

import (
	"strings"
	"testing"
)

// A request to /api/runs/ is a run. The API gets its lease, and can end it.
func startsRuns(t *testing.T, g *gateway) {
	key := newKey()
	a := g.send(t, "POST", "/api/runs/", key, "", "X-RateLimit-Lease", "a client's")
	a.wants(t, 200, "X-RateLimit-Remaining", "1")
	lease := a.received(t).Header.Get("X-RateLimit-Lease")
	if lease == "" || strings.Contains(lease, "client") {
		t.Fatalf("the API got the lease %q", lease)
	}
	if a := g.send(t, "POST", "/api/runs/", key, ""); a.status != 429 || !strings.Contains(a.body, "concurrent runs") || a.header.Get("Retry-After") == "" {
		t.Errorf("a run beyond the tier's: %d %q", a.status, a.body)
	}
	ended, err := do(t, "DELETE", "http://"+g.node.HTTPAddr()+"/v1/leases/"+lease, "", "", "X-Sluice-Token", routeToken)
	if err != nil || ended.status != 204 {
		t.Errorf("ending it: %d %q, %v", ended.status, ended.body, err)
	}
	g.send(t, "POST", "/api/runs/", key, "").wants(t, 200)
}
