package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/admin/health"
)

const monthlyPlan = clusterPolicy + "  plan: {windows: [{limit: 100, per: calendar_month}], concurrent: 5}\n"

func usingPolicy(t *testing.T, text string) func(*server.Config) {
	return func(c *server.Config) { c.Policy = parsed(t, text) }
}

func (m *member) healthReport(t *testing.T) health.Report {
	t.Helper()
	resp, err := adminv1.NewAdminServiceClient(dialGRPC(t, m.AdminAddr())).Members(t.Context(), new(adminv1.MembersRequest))
	if err != nil {
		t.Fatal(err)
	}
	return health.Of(resp, 0)
}

func TestStatusComparesWallClocks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		for name, ahead := range map[string]time.Duration{"a": 0, "b": time.Second, "c": 5 * time.Second} {
			c.launch(name, withProbes, withPolicyFile(t, clusterPolicy), func(c *server.Config) {
				clock := c.Clock
				c.Clock = func() (limiter.Instant, time.Time) {
					now, wall := clock()
					return now, wall.Add(ahead)
				}
			})
		}
		c.settle()
		const want = "clocks differ by 5s, with c ahead of a, b"
		if r := c.by["b"].healthReport(t); !r.Healthy() || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], want) {
			t.Errorf("without calendar windows: %+v", r)
		}
		for _, m := range c.by {
			m.loadPolicy(monthlyPlan)
		}
		c.by["c"].accept()
		r := c.by["c"].healthReport(t)
		if len(r.Problems) != 1 || !strings.Contains(r.Problems[0], want) {
			t.Errorf("with calendar windows: %+v", r)
		}
		if len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "a, b, c: the policy has calendar windows") || !strings.Contains(r.Notes[0], "--data-dir") {
			t.Errorf("one note must advise --data-dir: %q", r.Notes)
		}
	})
}
