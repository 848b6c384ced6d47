package server_test

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// A liveness probe restarts a pod whose /healthcheck fails. So that of its own port stays well when the other nodes are gone.
func TestTheHealthcheckPortFailsOnlyAtTheStartAndTheEnd(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		log := new(testlog.Log)
		c := newNodes(t)
		c.min = 2
		a := c.launch("a", withProbes, func(n *server.Config) {
			n.Healthcheck, n.Metrics, n.Log = "127.0.0.1:0", "127.0.0.1:0", log.Logger(slog.LevelInfo)
		})
		portOf := func(page string) string {
			return regexp.MustCompile(`page=` + page + ` address=(\S+)`).FindStringSubmatch(log.String())[1]
		}
		health, metrics := portOf("/healthcheck"), portOf("/metrics")
		expect := func(address, page string, want int, text string) {
			t.Helper()
			if status, body := get(t, address, page); status != want || !strings.Contains(body, text) {
				t.Errorf("%s: %d %.200q, want %d with %q", page, status, body, want, text)
			}
		}
		expect(health, "/healthcheck", 500, "")
		expect(health, "/metrics", 404, "")
		expect(metrics, "/metrics", 200, "sluice_")
		expect(metrics, "/statusz", 404, "")

		b := c.start("b")
		testwait.Until(t, "a is healthy", func() bool { status, _ := get(t, health, "/healthcheck"); return status == 200 })
		delete(c.by, "b")
		b.kill()
		testwait.Until(t, "a misses b", func() bool { status, _ := a.page("/readyz"); return status == 503 })
		expect(health, "/healthcheck", 200, "OK")

		server.SetDraining(a.Node)
		expect(health, "/healthcheck", 500, "draining")
	})
}
