package server_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/filewatch"
	"github.com/overten/sluice/internal/testlog"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/admin/health"
)

const (
	slidingPlan = clusterPolicy + "  plan: {windows: [{limit: 100, per: 1h}], concurrent: 5, meters: {tokens: [{limit: 900, per: 1h}]}}\n"
	monthlyPlan = clusterPolicy + "  plan: {windows: [{limit: 100, per: calendar_month}], concurrent: 5, meters: {tokens: [{limit: 900, per: 1h}]}}\n"
)

// asReleased makes a node announce the abilities of 0.1.0.
func asReleased(c *server.Config) {
	c.Cluster.Abilities = []string{"ranks-histories", "settles-costs", "meters"}
}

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

func TestAPolicyWithCalendarWindowsWaitsForTheUpgrade(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, path, log := newNodes(t), filepath.Join(t.TempDir(), "policy.yaml"), new(testlog.Log)
		write(t, path, slidingPlan)
		a := c.launch("a", withProbes, func(c *server.Config) { c.PolicyFile, c.Log = path, log.Logger(slog.LevelError) })
		c.launch("b", asReleased, usingPolicy(t, slidingPlan))
		c.start("c", asReleased, usingPolicy(t, slidingPlan))
		waitsFor := func(names string) {
			t.Helper()
			time.Sleep(3 * filewatch.Interval)
			problems := strings.Join(a.healthReport(t).Problems, "\n")
			if !strings.Contains(problems, "Upgrade "+names+", and") || a.Cluster().Status().CalendarWindows {
				t.Fatalf("the policy must wait for %s, and the problems are:\n%s", names, problems)
			}
			if lines := log.Lines("Upgrade " + names + ", and"); len(lines) != 1 {
				t.Errorf("the log must name %s once:\n%s", names, log)
			}
			if _, err := a.rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "k", Tier: "plan"}); err != nil {
				t.Errorf("the old policy must stay in use: %v", err)
			}
		}
		write(t, path, monthlyPlan)
		waitsFor("b, c")
		c.stop("b")
		c.start("b", usingPolicy(t, slidingPlan))
		waitsFor("c")

		write(t, path, slidingPlan+"keys: [{sha256: '"+policy.HashKey("k")+"', tier: plan, meters: {tokens: [{limit: 9, per: calendar_day}]}}]\n")
		if err := a.Reload(); err == nil || !strings.Contains(err.Error(), "Upgrade c,") {
			t.Errorf("a calendar window of one key's meter: %v", err)
		}
		c.stop("c")
		time.Sleep(3 * filewatch.Interval)
		if s := a.Cluster().Status(); !s.CalendarWindows || len(s.Problems) > 0 {
			t.Errorf("the file must be applied once c is gone: %+v", s)
		}
	})
}

// planCalls returns one call of each kind that decides by the tier "plan".
func planCalls(ctx context.Context, m *member, key string) map[string]error {
	check := &sluicev1.CheckRequest{Key: key, Tier: "plan"}
	errs := make(map[string]error)
	_, errs["check"] = m.rpc.Check(ctx, check)
	_, errs["explain"] = m.rpc.Check(ctx, &sluicev1.CheckRequest{Key: key, Tier: "plan", Explain: true})
	_, errs["meters"] = m.rpc.Check(ctx, &sluicev1.CheckRequest{Key: key, Tier: "plan", Meters: map[string]uint32{"tokens": 1}})
	_, errs["together"] = m.rpc.CheckAll(ctx, &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{{Key: key + "/other", Tier: "ten"}, check}})
	_, errs["acquire"] = m.rpc.Acquire(ctx, &sluicev1.AcquireRequest{Key: key, Tier: "plan", RunId: "later", TtlMs: 60_000})
	return errs
}

func TestCalendarTiersFailWhileAnOlderNodeIsAMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const keys = 10 // some are held by each node
		c, path, log := newNodes(t), filepath.Join(t.TempDir(), "policy.yaml"), new(testlog.Log)
		write(t, path, monthlyPlan)
		a := c.start("a", withProbes, func(c *server.Config) { c.PolicyFile, c.Log = path, log.Logger(slog.LevelError) })
		var leases []string
		for i := range keys {
			resp, err := a.rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: key(i), Tier: "plan", RunId: "first", TtlMs: 600_000})
			if err != nil {
				t.Fatal(err)
			}
			leases = append(leases, resp.GetLeaseId())
		}

		c.start("old", asReleased, usingPolicy(t, slidingPlan))
		for i, id := range leases {
			for kind, err := range planCalls(t.Context(), a, key(i)) {
				if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "upgrade old") {
					t.Errorf("%s of key %d: %v", kind, i, err)
				}
			}
			if d := a.check(t, key(i)+"/other"); d.GetRemaining() != 9 {
				t.Errorf("another tier must work, with nothing counted by the failed calls: %v", d)
			}
			if resp, err := a.rpc.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: id}); err != nil || !resp.GetReleased() {
				t.Errorf("release of key %d: %v, %v", i, resp, err)
			}
		}
		time.Sleep(time.Second)
		r := a.healthReport(t)
		if !strings.Contains(r.Headline, "customers are affected. Requests in tiers with calendar windows") || !strings.Contains(strings.Join(r.Problems, "\n"), "Upgrade old, or") {
			t.Errorf("the status is %+v", r)
		}
		if len(log.Lines("calendar windows fail", "nodes=old")) != 1 {
			t.Errorf("the log is:\n%s", log)
		}
		write(t, path, monthlyPlan+"keys: [{sha256: '"+policy.HashKey("stolen")+"', tier: plan, status: revoked}]\n")
		if err := a.Reload(); err != nil {
			t.Errorf("a change that adds no calendar window: %v", err)
		}

		c.stop("old")
		c.start("old", usingPolicy(t, monthlyPlan))
		time.Sleep(time.Second)
		for kind, err := range planCalls(t.Context(), a, key(0)) {
			if err != nil {
				t.Errorf("%s after the upgrade: %v", kind, err)
			}
		}
	})
}

func TestStatusComparesWallClocks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		for name, ahead := range map[string]time.Duration{"a": 0, "b": time.Second, "c": 5 * time.Second} {
			c.launch(name, withProbes, func(c *server.Config) {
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
			m.SetPolicy(parsed(t, monthlyPlan))
		}
		r := c.by["c"].healthReport(t)
		if len(r.Problems) != 1 || !strings.Contains(r.Problems[0], want) {
			t.Errorf("with calendar windows: %+v", r)
		}
		if len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "a, b, c: the policy has calendar windows") || !strings.Contains(r.Notes[0], "--data-dir") {
			t.Errorf("one note must advise --data-dir: %q", r.Notes)
		}
	})
}
