package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// page requests a page of the operators' port. The status is 0 if there is no answer.
func (m *member) page(path string) (status int, body string) { return get(m.t, m.AdminAddr(), path) }

// probe requests a health check on the HTTP port. The status is -1 if the operators' port answers otherwise, both before and after that: in
// between the answer may change.
func (m *member) probe(path string) (status int, body string) {
	first, before := m.page(path)
	status, body = get(m.t, m.HTTPAddr(), path)
	last, after := m.page(path)
	if (status != first || body != before) && (status != last || body != after) {
		return -1, fmt.Sprintf("--http: %d %s; --admin: %d %s, then %d %s", status, body, first, before, last, after)
	}
	return status, body
}

func withAdmin(c *server.Config) { c.Admin = "127.0.0.1:0" }

func withProbes(c *server.Config) { c.Admin, c.HTTP = "127.0.0.1:0", "127.0.0.1:0" }

// /readyz fails until the node has joined and settled, and again when the node drains. It succeeds even if the other
// nodes are gone. /livez always succeeds. Both ports give the same answers.
func TestReady(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.seeds = []string{closedPort(t)} // it waits for that one
		waiting := c.launch("waiting", withProbes)
		if status, why := waiting.probe("/readyz"); status != 503 || !strings.Contains(why, "joining") {
			t.Errorf("before it has joined: %d %q", status, why)
		}
		const why = "joining: this node has not reached any other node in --join"
		waiting.saysWhyUndecided(t, why)
		conn := dialGRPC(t, waiting.AdminAddr())
		if _, err := adminv1.NewAdminServiceClient(conn).Inspect(t.Context(), &adminv1.InspectRequest{Key: "k", Tier: "ten"}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("an operator who asks about a key: %v, want %q", err, why)
		}
		if status, body := waiting.probe("/livez"); status != 200 || body != "ok" {
			t.Errorf("livez: %d %q", status, body)
		}
		delete(c.by, "waiting")
		waiting.end(t)

		c.seeds = nil
		a := c.start("a", withProbes)
		b := c.start("b", withProbes)
		for _, m := range []*member{a, b} {
			testwait.Until(t, "both are ready", func() bool {
				status, body := m.probe("/readyz")
				return status == 200 && body == "ok"
			})
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			b.end(t)
		}()
		delete(c.by, "b")
		testwait.Until(t, "b says that it drains", func() bool {
			status, why := b.probe("/readyz")
			return status == 503 && why == "draining"
		})
		if h, _ := healthgrpc.NewHealthClient(b.conn).Check(t.Context(), new(healthgrpc.HealthCheckRequest)); h.GetStatus() == healthgrpc.HealthCheckResponse_SERVING {
			t.Error("gRPC's health check says that a node serves which drains")
		}
		<-ended
		if status, body := a.probe("/readyz"); status != 200 {
			t.Errorf("with the other gone: %d %q", status, body)
		}
	})
}

// A node that refuses calls, as it sees too few members, must not be ready.
func TestNotReadyWithTooFewMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.min = 2
		a := c.launch("a", withProbes)
		b := c.launch("b", withProbes)
		for _, m := range []*member{a, b} {
			testwait.Until(t, "both are ready", func() bool {
				status, _ := m.probe("/readyz")
				return status == 200
			})
		}
		delete(c.by, "b")
		b.end(t)
		testwait.Until(t, "the one that is left says why it decides nothing", func() bool {
			status, why := a.probe("/readyz")
			return status == 503 && strings.Contains(why, "too few members")
		})
		a.saysWhyUndecided(t, "refusing: too few members are in sight (--min-members is 2)")
	})
}

// saysWhyUndecided checks that calls which the node cannot decide fail with an error that has why.
func (m *member) saysWhyUndecided(t *testing.T, why string) {
	t.Helper()
	one, other := &sluicev1.CheckRequest{Key: "k", Tier: "ten"}, &sluicev1.CheckRequest{Key: "other", Tier: "ten"}
	var calls sync.WaitGroup
	defer calls.Wait()
	for name, call := range map[string]func(context.Context) error{
		"check": func(ctx context.Context) error {
			_, err := m.rpc.Check(ctx, one)
			return err
		},
		"check of two keys": func(ctx context.Context) error {
			_, err := m.rpc.CheckAll(ctx, &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{one, other}})
			return err
		},
		"reservation": func(ctx context.Context) error {
			_, err := m.rpc.Acquire(ctx, &sluicev1.AcquireRequest{Key: "k", Tier: "ten", RunId: "r", TtlMs: 1000, RequestCost: new(uint32(1)), WithoutSlot: true})
			return err
		},
	} {
		calls.Go(func() {
			if err := call(t.Context()); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), why) {
				t.Errorf("%s: %v, want UNAVAILABLE with %q", name, err, why)
			}
		})
	}
}

// If the running nodes refuse a new one, it must not start a cluster of its own, where each key would get its limit
// again. It is never ready, and gives the reason in its log, on /readyz and in its status.
func TestRefusedNodeDoesNotStartAlone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.start("a")
		log := new(testlog.Log)
		refused := c.launch("refused", withAdmin, func(n *server.Config) {
			n.Secret = []byte("the secret of another cluster")
			n.Cluster.BootstrapAfter = 2 * time.Second
			n.Log = log.Logger(slog.LevelInfo)
		})
		testwait.Until(t, "the node decides whether to start alone", func() bool {
			return strings.Contains(log.String(), "so it is waiting") || strings.Contains(log.String(), "starting alone")
		})
		if text := log.String(); strings.Contains(text, "starting alone") {
			t.Errorf("it started beside a cluster that refuses it:\n%s", text)
		}
		if status, why := refused.page("/readyz"); status != 503 || !strings.Contains(why, "different cluster secrets") {
			t.Errorf("readyz: %d %q, want 503 with the reason", status, why)
		}
		if _, page := refused.page("/statusz"); !strings.Contains(page, "refused is joining") || !strings.Contains(page, "refused: the running nodes in --join reject this node") {
			t.Errorf("its status does not give the reason: %s", page)
		}
		delete(c.by, "refused")
		refused.end(t)
	})
}

// Whoever has seen a node settled finds it ready, however soon they ask.
func TestASettledNodeIsReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		m := newNodes(t).launch("a", withProbes)
		testwait.Until(t, "the node has settled", m.Cluster().Settled)
		if status, why := m.page("/readyz"); status != http.StatusOK {
			t.Errorf("%d %s", status, why)
		}
	})
}

// A client that connects while a node joins a running cluster stays with its other nodes until calls
// to the new one no longer have to wait.
func TestAJoiningNodeAcceptsConnectionsOnceItHasSettled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.start("a")
		b := c.launch("b")
		b.conn.Connect()
		for state := b.conn.GetState(); state != connectivity.Ready; state = b.conn.GetState() {
			b.conn.WaitForStateChange(t.Context(), state)
		}
		if !b.Cluster().Settled() {
			t.Error("the connection is ready, but a call would wait")
		}
	})
}

// The first line of sluice status depends on the kind of each problem.
func TestProblemsAreRecognized(t *testing.T) {
	for whenFull, want := range map[limiter.WhenFull]diagnosis.Kind{
		limiter.Closed: diagnosis.TableDenies, limiter.Open: diagnosis.TableFull, limiter.Displace: diagnosis.TableFull,
	} {
		inBubble(t, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "policy.yaml")
			write(t, file, clusterPolicy)
			a := newNodes(t).start("a", func(c *server.Config) { c.MaxKeys, c.WhenFull, c.PolicyFile = 5, whenFull, file })
			for i := range 40 {
				a.check(t, key(i))
			}
			write(t, file, "tiers: nonsense")
			a.ReloadPolicy()
			if got := a.Cluster().Reporter().Status().ProblemDetails; len(got) != 2 || got[0].Code != want.Code() || got[1].Code != "file_rejected" {
				t.Errorf("--when-full %v: wrong codes in %q", whenFull, got)
			}
		})
	}
}
