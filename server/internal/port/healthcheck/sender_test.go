package healthcheck

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyACheckOfThisNodesOwnAddressChoosesNodes(t *testing.T) {
	for _, c := range []struct {
		local, host string
		want        bool
	}{
		{"10.0.0.3", "10.0.0.3:7080", true},
		{"10.0.0.3", "10.0.0.3", true},
		{"10.0.0.3", "192.0.2.3:7080", true}, // advertised
		{"10.0.0.3", "Sluice-1:7080", true},
		{"10.0.0.3", "sluice-1.sluice-nodes.limits.svc:7080", true},
		{"fd00::3", "[fd00::3]:7080", true},
		{"fd00::3", "fd00::3", true}, // as HAProxy writes it
		{"127.0.0.1", "localhost:7080", true},

		{"10.0.0.3", "sluice.limits.svc:7080", false},
		{"10.0.0.3", "sluice-10:7080", false},
		{"10.0.0.3", "10.96.0.7:7080", false},
		{"10.0.0.3", "10.0.0.3:30080", false}, // a load balancer on the node's machine
		{"10.0.0.3", "localhost:7080", false}, // one on the gateway's machine
		{"10.0.0.3", "", false},
	} {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(c.local), Port: 7080})
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/readyz", nil)
		r.Host = c.host
		if got := (Names{"sluice-1", "192.0.2.3", ""}).ChoosesOverHTTP(r); got != c.want {
			t.Errorf("Host %q at %s: got %v, want %v", c.host, c.local, got, c.want)
		}
	}
}
