package server_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// All health checks, on all ports and by all names, say what /readyz says: also when a ready node falls below --min-members, and when it
// is ready again. None of them needs a token.
func TestHealthFollowsReadiness(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		tokens := filepath.Join(t.TempDir(), "tokens")
		if err := os.WriteFile(tokens, []byte("a-token-that-is-long-enough-0123456789\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		c := newNodes(t)
		c.min = 2
		a := c.launch("a", withProbes, func(n *server.Config) {
			n.EnvoyRateLimit, n.HTTPTokenFile, n.Ports.GRPC.TokenFile, n.Ports.Admin.TokenFile = true, tokens, tokens, tokens
		})
		if status, _ := a.page("/metrics"); status != 401 {
			t.Fatalf("/metrics without a token: %d, want 401", status)
		}
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
		defer cancel()
		names := []string{"", "ratelimit", "sluice.v1.RateLimiterService"}
		ports := []healthgrpc.HealthClient{healthgrpc.NewHealthClient(a.conn), healthgrpc.NewHealthClient(dialGRPC(t, a.AdminAddr()))}
		var watches []healthgrpc.Health_WatchClient
		for _, port := range ports {
			for _, name := range names {
				w, err := port.Watch(ctx, &healthgrpc.HealthCheckRequest{Service: name})
				if err != nil {
					t.Fatal(err)
				}
				watches = append(watches, w)
			}
		}
		expect := func(readyz, healthcheck int, want healthgrpc.HealthCheckResponse_ServingStatus) {
			t.Helper()
			for i, w := range watches { // first, as a watch must not depend on other calls
				if h, err := w.Recv(); h.GetStatus() != want {
					t.Fatalf("watch %d: %v, %v; want %v", i, h, err, want)
				}
			}
			if status, why := a.probe("/readyz"); status != readyz {
				t.Errorf("/readyz: %d %q, want %d", status, why, readyz)
			}
			if status, body := a.probe("/healthcheck"); status != healthcheck || (body == "OK") != (status == 200) {
				t.Errorf("/healthcheck: %d %q, want %d", status, body, healthcheck)
			}
			for i, port := range ports {
				all, listErr := port.List(ctx, new(healthgrpc.HealthListRequest))
				for _, name := range names {
					h, err := port.Check(ctx, &healthgrpc.HealthCheckRequest{Service: name})
					if listed := all.GetStatuses()[name]; h.GetStatus() != want || listed.GetStatus() != want {
						t.Errorf("port %d, %q: Check: %v, %v; List: %v, %v; want %v", i, name, h, err, listed, listErr, want)
					}
				}
			}
		}
		expect(503, 500, healthgrpc.HealthCheckResponse_NOT_SERVING)
		for range 2 {
			b := c.start("b")
			expect(200, 200, healthgrpc.HealthCheckResponse_SERVING)
			delete(c.by, "b")
			b.kill()
			expect(503, 500, healthgrpc.HealthCheckResponse_NOT_SERVING)
		}
	})
}

// The log names the URL of the status page, and / leads there.
func TestStatusPageIsEasyToFind(t *testing.T) {
	t.Parallel()
	log := new(testlog.Log)
	a := newNodes(t).launch("a", func(n *server.Config) { n.Admin, n.Log = "127.0.0.1:0", log.Logger(slog.LevelInfo) })
	address := a.AdminAddr()
	if want := "http://" + address + "/statusz"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %s:\n%s", want, log)
	}
	if status, page := get(t, address, "/"); status != 200 || !strings.Contains(page, `id="health"`) {
		t.Errorf("/: %d %s", status, page)
	}
	if status, _ := get(t, address, "/nothing"); status != 404 {
		t.Errorf("/nothing: %d, want 404", status)
	}
}
