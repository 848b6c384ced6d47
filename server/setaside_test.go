package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/admin/health"
)

// A slowCluster has the nodes a, b and c. The test can make c slow.
type slowCluster struct {
	*nodes
	a, c        *member
	link        *faultyLink
	healthcheck string // the address of c's --healthcheck
	admin       adminv1.AdminServiceClient
}

func newSlowCluster(t *testing.T, changeB ...func(*server.Config)) *slowCluster {
	s := &slowCluster{nodes: newNodes(t), link: &faultyLink{Network: memoryNetwork(t)}}
	t.Cleanup(func() { s.link.slow.Store(false) })
	s.a = s.start("a", withProbes)
	s.start("b", changeB...)
	log := new(testlog.Log)
	s.c = s.start("c", withProbes, func(c *server.Config) {
		c.Cluster.Network, c.Healthcheck, c.Log = s.link, "127.0.0.1:0", log.Logger(slog.LevelInfo)
	})
	s.healthcheck = regexp.MustCompile(`page=/healthcheck address=(\S+)`).FindStringSubmatch(log.String())[1]
	s.admin = adminv1.NewAdminServiceClient(dialGRPC(t, s.a.AdminAddr()))
	return s
}

const (
	setAsideHeadline = "not healthy, but customers are not affected: c was set aside for being slow."
	slowHeadline     = "not healthy: customers may be affected. c is much slower than the other nodes."
	measuredText     = `it answered [1-9]\d+% of probes late \(other nodes: 0%\), and the slowest took \d+ms\. `
)

func (s *slowCluster) setAside() {
	s.t.Helper()
	s.link.slow.Store(true)
	s.awaitStatus(time.Second, setAsideHeadline, `^c: the node is set aside, because it is much slower than the others: `+
		measuredText+`It returns in 30s if it is well from now on\. Check its machine.*$`)
}

func (s *slowCluster) heal() {
	s.t.Helper()
	s.link.slow.Store(false)
	s.settle()
}

// awaitStatus waits until a's status has the headline, and its problems, one a line, match a pattern.
// timeout is that of each request.
func (s *slowCluster) awaitStatus(timeout time.Duration, headline, problems string) {
	s.t.Helper()
	testwait.NoError(s.t, "the status matches "+problems, func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
		defer cancel()
		resp, err := s.admin.Members(ctx, new(adminv1.MembersRequest))
		if err != nil {
			return err
		}
		r := health.Of(resp, 3)
		if r.Headline != headline || !regexp.MustCompile(problems).MatchString(strings.Join(r.Problems, "\n")) {
			return fmt.Errorf("%s %q", r.Headline, r.Problems)
		}
		return nil
	})
}

func (m *member) expectMetrics(patterns ...string) {
	m.t.Helper()
	_, page := m.page("/metrics")
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)^" + pattern + "$").MatchString(page) {
			m.t.Errorf("the metrics of %s lack %s", m.Cluster().Name, pattern)
		}
	}
}

func (s *slowCluster) passesHTTP(url, host, userAgent string) bool {
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+url, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	req.Host, req.Close = host, true
	req.Header.Set("User-Agent", userAgent)
	resp, err := newTransport(s.t, nil).RoundTrip(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

func (s *slowCluster) passesGRPC(address, userAgent string, headers ...string) bool {
	ctx := metadata.AppendToOutgoingContext(s.t.Context(), headers...)
	conn := dialGRPC(s.t, address, grpc.WithUserAgent(userAgent))
	resp, err := healthgrpc.NewHealthClient(conn).Check(ctx, new(healthgrpc.HealthCheckRequest))
	if err != nil {
		s.t.Fatal(err)
	}
	return resp.GetStatus() == healthgrpc.HealthCheckResponse_SERVING
}

// expectTraffic checks everything that sends callers to c or away from it.
func (s *slowCluster) expectTraffic(want bool) {
	s.t.Helper()
	watch, err := sluicev1.NewTopologyServiceClient(s.a.conn).Watch(s.t.Context(), new(sluicev1.WatchRequest))
	if err != nil {
		s.t.Fatal(err)
	}
	topology, err := watch.Recv()
	if err != nil {
		s.t.Fatal(err)
	}
	for name, got := range map[string]bool{
		"the topology":    !topology.GetNodes()[2].GetSetAside(),
		"Envoy":           s.passesGRPC(s.c.Addr(), "Envoy/HC", "x-sluice-address", s.c.Addr()),
		"gRPC health":     s.passesGRPC(s.c.Addr(), ""),
		"/readyz":         s.passesHTTP(s.c.HTTPAddr()+"/readyz", "", ""),
		"/readyz by name": s.passesHTTP(s.c.HTTPAddr()+"/readyz", "c.sluice-nodes.limits.svc", ""),
		"/healthcheck":    s.passesHTTP(s.c.HTTPAddr()+"/healthcheck", "", ""),
	} {
		if got != want {
			s.t.Errorf("%s sends traffic to c: %v, want %v", name, got, want)
		}
	}
}

func TestLoadBalancersAvoidANodeWhileItIsSetAside(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSlowCluster(t)
		ctx, cancel := context.WithTimeout(t.Context(), 2*testwait.Deadline)
		defer cancel()
		watch, err := healthgrpc.NewHealthClient(s.c.conn).Watch(ctx, new(healthgrpc.HealthCheckRequest))
		if err != nil {
			t.Fatal(err)
		}
		expect := func(want healthgrpc.HealthCheckResponse_ServingStatus) {
			t.Helper()
			if got, err := watch.Recv(); got.GetStatus() != want {
				t.Fatalf("the watch got %v, %v; want %v", got, err, want)
			}
			s.expectTraffic(want == healthgrpc.HealthCheckResponse_SERVING)
		}
		expect(healthgrpc.HealthCheckResponse_SERVING)
		s.setAside()
		expect(healthgrpc.HealthCheckResponse_NOT_SERVING)
		s.heal()
		expect(healthgrpc.HealthCheckResponse_SERVING)
	})
}

func TestANodeThatIsSetAsideStaysReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSlowCluster(t)
		s.setAside()
		const kubelet = "kube-probe/1.34"
		c := s.c
		ping, err := sluicev1.NewLivenessServiceClient(c.conn).Ping(t.Context(), new(sluicev1.PingRequest))
		_, inspectErr := adminv1.NewAdminServiceClient(dialGRPC(t, c.AdminAddr())).Inspect(t.Context(), &adminv1.InspectRequest{Key: "k"})
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
		defer cancel()
		for name, passes := range map[string]bool{
			"admin /readyz":         s.passesHTTP(c.AdminAddr()+"/readyz", "", ""),
			"admin /livez":          s.passesHTTP(c.AdminAddr()+"/livez", "", ""),
			"admin /healthcheck":    s.passesHTTP(c.AdminAddr()+"/healthcheck", "", ""),
			"admin gRPC health":     s.passesGRPC(c.AdminAddr(), ""),
			"--healthcheck":         s.passesHTTP(s.healthcheck+"/healthcheck", "", ""),
			"HTTP /livez":           s.passesHTTP(c.HTTPAddr()+"/livez", "", ""),
			"a shared address":      s.passesHTTP(c.HTTPAddr()+"/readyz", "sluice.limits.svc", ""),
			"the kubelet over HTTP": s.passesHTTP(c.HTTPAddr()+"/readyz", "", kubelet),
			"the kubelet over gRPC": s.passesGRPC(c.Addr(), kubelet),
			"Compose's inspect":     inspectErr == nil,
			"Envoy with a Service":  s.passesGRPC(c.Addr(), "Envoy/HC", "x-sluice-address", "10.96.0.7:7070"),
			"Envoy as in 0.3.0":     s.passesGRPC(c.Addr(), "Envoy/HC"),
			"Ping":                  err == nil && ping.GetWorthWaiting(),
			"client.Ready":          newClient(t, c.Addr()).Ready(ctx) == nil,
		} {
			if !passes {
				t.Errorf("%s fails", name)
			}
		}
	})
}

func TestOperatorsSeeANodeThatIsSetAside(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSlowCluster(t)
		s.setAside()
		s.c.expectMetrics("sluice_slow 1", "sluice_set_aside 1", "sluice_set_aside_total 1",
			`sluice_slow_late_probes_ratio (1|0\.9\d*)`, `sluice_slow_longest_probe_seconds 0\.\d+`, `sluice_partitions\{state="held"\} 0`)
		s.a.expectMetrics("sluice_slow 0", "sluice_set_aside 0", "sluice_set_aside_total 0", "sluice_members 3")
		for _, m := range []*member{s.a, s.c} {
			if _, page := m.page("/statusz"); !strings.Contains(page, ">set aside</td>") || !strings.Contains(page, "of probes late") {
				t.Errorf("the status page of %s doesn't show the slow node", m.Cluster().Name)
			}
		}
		s.awaitStatus(linkDelay, setAsideHeadline, `^c is not responding.*\nc: the node is set aside.* a finds it much slower.*`+measuredText)

		s.link.slow.Store(false)
		testwait.Until(t, "c is well", func() bool { return !s.c.Cluster().Sickness().Sick })
		s.awaitStatus(time.Second, setAsideHeadline, measuredText+`It returns in [12]\ds if it stays well`)
		s.c.expectMetrics("sluice_slow 0", "sluice_slow_late_probes_ratio 0", "sluice_set_aside 1")

		s.settle()
		s.awaitStatus(time.Second, "healthy: customers are not affected. 3 nodes are serving.", "^$")
		s.c.expectMetrics("sluice_set_aside 0", "sluice_set_aside_total 1")
	})
}

func TestSettingANodeAsideKeepsCountsAndLeases(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSlowCluster(t)
		const keys = 30
		// Each round starts one more of a key's three runs, and counts a request.
		round := func(n uint32) {
			t.Helper()
			for i := range keys {
				s.c.check(t, key(i))
				run := &sluicev1.AcquireRequest{Key: key(i), Tier: "ten", RunId: fmt.Sprint("run-", n), TtlMs: 300_000}
				if _, err := s.c.rpc.Acquire(t.Context(), run); err != nil {
					t.Fatal(err)
				}
				got, err := s.admin.Inspect(t.Context(), &adminv1.InspectRequest{Key: key(i), Tier: "ten"})
				if err != nil || len(got.GetLeases()) != int(n) || got.GetWindows()[0].GetRemaining() != 10-n {
					t.Fatalf("round %d, %s: %v, %v", n, key(i), got, err)
				}
			}
		}
		round(1)
		s.setAside()
		round(2)
		s.heal()
		round(3)
	})
}

func TestASlowNodeIsReportedButServesIfOneMemberHasTheFlagOff(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSlowCluster(t, func(c *server.Config) { c.Cluster.NeverSetAside = true })
		s.link.slow.Store(true)
		s.awaitStatus(time.Second, slowHeadline, measuredText+`It can't be set aside, because b .*--set-aside=false`)
		s.awaitStatus(linkDelay, slowHeadline, `c: the node is not set aside, but a finds it much slower.*`+measuredText)
		s.expectTraffic(true)
		s.c.expectMetrics("sluice_slow 1", "sluice_set_aside 0", "sluice_set_aside_total 0")
	})
}

func TestStoppingANodeThatIsSetAsideIsNoCrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSlowCluster(t)
		s.setAside()
		s.stop("c")
		if r := s.a.healthReport(t); !r.Healthy() {
			t.Errorf("%s %q", r.Headline, r.Problems)
		}
	})
}

func TestASlowNodeIsStillReportedAfterAnotherHasCrashed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSlowCluster(t)
		s.setAside()
		s.crash("b")
		time.Sleep(20 * time.Second) // the last verdict of both peers has expired
		s.awaitStatus(time.Second, slowHeadline, `(?s)b went down.*`+measuredText+`It can't be set aside, because fewer than two`)
		s.c.expectMetrics("sluice_slow 1", "sluice_set_aside 0")
	})
}
