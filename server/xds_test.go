package server_test

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// An xdsServer sends what the test says to whichever node waits.
type xdsServer struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	t         *testing.T
	addr      string
	version   int
	responses chan *discoveryv3.DiscoveryResponse
	answers   chan *discoveryv3.DiscoveryRequest
	away      chan struct{} // ends one stream
}

func newXDSServer(t *testing.T, options ...grpc.ServerOption) *xdsServer {
	lis := listen(t)
	x := &xdsServer{
		t: t, addr: lis.Addr().String(),
		responses: make(chan *discoveryv3.DiscoveryResponse), answers: make(chan *discoveryv3.DiscoveryRequest, 1), away: make(chan struct{}),
	}
	s := grpc.NewServer(options...)
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(s, x)
	go func() { _ = s.Serve(lis) }()
	t.Cleanup(s.Stop)
	return x
}

func (x *xdsServer) StreamAggregatedResources(s discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	for first := true; ; first = false {
		req, err := s.Recv()
		if err != nil {
			return err
		}
		if !first {
			x.answers <- req
		}
		select {
		case resp := <-x.responses:
			if err := s.Send(resp); err != nil {
				return err
			}
		case <-x.away:
			return nil
		case <-s.Context().Done():
			return nil
		}
	}
}

// send sends domains under a new version, and returns why the node has refused them, "" if it has not.
func (x *xdsServer) send(all ...*rlsv3.RateLimitConfig) string {
	x.t.Helper()
	x.version++
	resp := &discoveryv3.DiscoveryResponse{TypeUrl: "type.googleapis.com/ratelimit.config.ratelimit.v3.RateLimitConfig", VersionInfo: strconv.Itoa(x.version)}
	for _, c := range all {
		resource, err := anypb.New(c)
		if err != nil {
			x.t.Fatal(err)
		}
		resp.Resources = append(resp.Resources, resource)
	}
	select {
	case x.responses <- resp:
	case <-time.After(testwait.Deadline):
		x.t.Fatal("no node asks for rules")
	}
	return (<-x.answers).GetErrorDetail().GetMessage()
}

// with has a node get its rules from x.
func (x *xdsServer) with(c *server.Config) {
	withAdmin(c)
	c.EnvoyRateLimit, c.XDS = true, &server.XDS{Server: x.addr}
}

// shopByXDS returns the domain shop with one limit for each user.
func shopByXDS(limit uint32, unit rlsv3.RateLimitUnit) *rlsv3.RateLimitConfig {
	return &rlsv3.RateLimitConfig{Domain: "shop", Descriptors: []*rlsv3.RateLimitDescriptor{{Key: "user", RateLimit: &rlsv3.RateLimitPolicy{RequestsPerUnit: limit, Unit: unit}}}}
}

// askShop asks for a hit of a user that brings a limit.
func (m *member) askShop(t *testing.T) (*ratelimitv3.RateLimitResponse, error) {
	return ratelimitv3.NewRateLimitServiceClient(m.conn).ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{Domain: "shop", Descriptors: []*commonv3.RateLimitDescriptor{{
		Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "user", Value: "eve"}},
		Limit:   &commonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 5, Unit: typev3.RateLimitUnit_DAY},
	}}})
}

// shows waits until a page has all parts.
func (c *nodes) shows(m *member, path string, parts ...string) {
	c.t.Helper()
	for _, part := range parts {
		testwait.Until(c.t, path+" shows "+part, func() bool {
			_, page := m.page(path)
			return strings.Contains(page, part)
		})
	}
}

func (c *nodes) awaitReady(m *member) {
	c.t.Helper()
	testwait.Until(c.t, "the node is ready", func() bool {
		code, _ := m.page("/readyz")
		return code == http.StatusOK
	})
}

func TestANodeWaitsForItsRulesByXDS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, x := newNodes(t), newXDSServer(t)
		m := c.start("a", x.with, withPolicyFile(t, clusterPolicy))
		c.shows(m, "/readyz", "has sent nothing for the node ID envoy-ratelimit")
		c.shows(m, "/statusz", "calls from Envoy are failing: the node has no Envoy rules", "no rules</small>", "it counts requests on its own")
		if _, err := m.askShop(t); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), x.addr) {
			t.Errorf("without rules: %v", err)
		}
		x.send()
		c.awaitReady(m)
		if resp, err := m.askShop(t); resp.GetOverallCode() != ratelimitv3.RateLimitResponse_OK {
			t.Errorf("before its domain is known: %v, %v", resp, err)
		}
		x.send(shopByXDS(10, rlsv3.RateLimitUnit_DAY))
		m.ReloadPolicy()
		m.loadPolicy(clusterPolicy)
		if resp, err := m.askShop(t); resp.GetStatuses()[0].GetLimitRemaining() != 4 || len(resp.GetResponseHeadersToAdd()) > 0 {
			t.Errorf("with rules: %v, %v", resp, err)
		}
		m.loadPolicy(clusterPolicy + "envoy: {headers: {limit: L, remaining: R, reset: S}}\n")
		if resp, err := m.askShop(t); len(resp.GetResponseHeadersToAdd()) != 3 {
			t.Errorf("with headers in the policy: %v, %v", resp, err)
		}
	})
}

func TestANodeNeedNotWaitForRulesByXDS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		var log testlog.Log
		m := c.start("a", newXDSServer(t).with, func(c *server.Config) { c.XDS.NoWait, c.Log = true, log.Logger(slog.LevelWarn) })
		c.awaitReady(m)
		log.Await(t, "calls from Envoy will fail", "expects a different --xds-node-id (CONFIG_GRPC_XDS_NODE_ID)")
		c.shows(m, "/statusz", "customers are affected")
		if _, err := m.askShop(t); status.Code(err) != codes.Unavailable {
			t.Errorf("without rules: %v", err)
		}
	})
}

func TestQuotasByXDSAreBudgets(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, x := newNodes(t), newXDSServer(t)
		m := c.start("a", x.with)
		shop := shopByXDS(100, rlsv3.RateLimitUnit_DAY)
		for _, of := range []struct {
			user       string
			quota      bool
			cost, left uint32 // of the request; after its report and one more hit
		}{{"ann", false, 2, 97}, {"cem", false, 1, 0}, {"bob", true, 2, 0}} {
			shop.Descriptors[0].QuotaMode = of.quota
			x.send(shop)
			c.awaitReady(m)
			m.hit(t, of.user, int(of.cost))
			m.hit(t, of.user, 500)
			if left, _ := m.hit(t, of.user, 1); left != of.left {
				t.Errorf("%+v: %d are left", of, left)
			}
		}
	})
}

func TestOperatorsSeeTheRulesByXDS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, x := newNodes(t), newXDSServer(t)
		var log testlog.Log
		m := c.start("a", x.with, func(c *server.Config) { c.Log, c.Cluster.Join = log.Logger(slog.LevelInfo), []string{" "} })
		year, other := shopByXDS(10, rlsv3.RateLimitUnit_YEAR), &rlsv3.RateLimitConfig{Domain: "other"}
		x.send(year, other)
		x.send(other, year)
		x.send(year)
		if reloads, warnings := log.Lines(`msg="loaded Envoy rules"`), log.Lines("shortened to 30 days"); len(reloads) != 2 || len(warnings) != 1 || len(log.Lines("counts requests on its own")) != 1 {
			t.Errorf("the log:\n%s", log.String())
		}
		c.shows(m, "/metrics", "sluice_xds_connected 1", "sluice_xds_rules_outdated_seconds 0\n", `",version="3"} 1`)

		for range 2 {
			if refusal := x.send(shopByXDS(20, rlsv3.RateLimitUnit_UNKNOWN)); refusal != "" {
				t.Errorf("a wrong rule costs the response: %s", refusal)
			}
		}
		if _, limit := m.hit(t, "ann", 1); limit != 10 || len(log.Lines("domain shop > user: unit: is required")) != 1 {
			t.Errorf("the wrong rule has the limit %d, and the log is:\n%s", limit, log.String())
		}
		c.shows(m, "/metrics", "sluice_xds_wrong_rules 1", `sluice_envoy_hits_total{domain="shop"`)
		c.shows(m, "/statusz", "not healthy", "domain shop &gt; user: unit: is required")

		if refusal := x.send(other, other); refusal == "" || m.Cluster().Reporter().Status().XDS.Mistake != refusal || m.Cluster().Reporter().Status().XDS.Version != "5" {
			t.Errorf("after the refusal %q: %+v", refusal, m.Cluster().Reporter().Status().XDS)
		}
		c.shows(m, "/statusz", "Envoy rules may be out of date")

		x.send(other)
		if _, page := m.page("/metrics"); strings.Contains(page, `domain="shop"`) || len(m.Cluster().Reporter().Status().Problems) > 0 {
			t.Errorf("metrics of a rule that is gone, or problems: %q", m.Cluster().Reporter().Status().Problems)
		}
		x.away <- struct{}{}
		log.Await(t, "cannot connect to the xDS server", "the server closed the stream")
		time.Sleep(time.Second) // the gauge is a duration, and virtual time may not have moved yet
		if _, page := m.page("/metrics"); strings.Contains(page, "sluice_xds_rules_outdated_seconds 0\n") {
			t.Error("the rules count as current before the server has sent them again")
		}
	})
}

func TestANewNodeTakesTheRulesOfAMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, x, silent := newNodes(t), newXDSServer(t), newXDSServer(t)
		c.start("0-without-rules")
		a := c.start("a", x.with)
		x.send(shopByXDS(10, rlsv3.RateLimitUnit_DAY))
		a.hit(t, "ann", 3)
		stranger := c.start("c", newXDSServer(t).with, func(c *server.Config) { c.XDS.NodeID, c.XDS.NoWait = "another", true })
		b := c.start("b", silent.with)
		c.awaitReady(b)
		if remaining, limit := b.hit(t, "ann", 1); remaining != 6 || limit != 10 {
			t.Errorf("%d of %d remain", remaining, limit)
		}
		c.shows(a, "/statusz", "version &#34;1&#34;, from a", "b: the node&#39;s Envoy rules may be out of date")
		c.awaitReady(stranger)
		if _, err := stranger.askShop(t); status.Code(err) != codes.Unavailable {
			t.Errorf("a node of another id has rules: %v", err)
		}
		silent.send(shopByXDS(20, rlsv3.RateLimitUnit_DAY))
		if _, limit := b.hit(t, "ann", 1); limit != 20 || b.Cluster().Reporter().Status().XDS.FromMember != "" {
			t.Errorf("after its server has answered, the limit is %d: %+v", limit, b.Cluster().Reporter().Status().XDS)
		}
	})
}

func TestCertificatesForXDSAreReadAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old, next := pkitest.New(t, "old"), pkitest.New(t, "next")
		own, ofServer := old.Issue("limits"), next.Issue("envoy-gateway")
		pair, err := tls.LoadX509KeyPair(ofServer.Cert, ofServer.Key)
		if err != nil {
			t.Fatal(err)
		}
		c, x := newNodes(t), newXDSServer(t, grpc.Creds(credentials.NewTLS(&tls.Config{
			MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: next.Client(nil).RootCAs,
		})))
		m := c.start("a", x.with, func(c *server.Config) {
			c.XDS.TLS = secure.Dialer{CA: old.File, Cert: own.Cert, Key: own.Key, Name: "envoy-gateway"}
		})
		c.shows(m, "/readyz", "unknown authority", "--xds-tls-ca (CONFIG_GRPC_XDS_SERVER_TLS_CACERT)")
		pkitest.Copy(t, old.File, next.File)
		next.IssueTo(own, time.Hour, "limits")
		x.send()
		c.awaitReady(m)
	})
}

func TestWrongSettingsForXDSAreRefused(t *testing.T) {
	for want, c := range map[string]server.Config{
		"--xds-server: ":          {EnvoyRateLimit: true, XDS: &server.XDS{Server: "no port"}},
		"cannot be used together": {EnvoyRateLimit: true, EnvoyConfig: "shop.yaml", XDS: &server.XDS{Server: "127.0.0.1:1"}},
		"--envoy-ratelimit":       {XDS: &server.XDS{Server: "127.0.0.1:1"}},
		"TLS for --xds-server":    {EnvoyRateLimit: true, XDS: &server.XDS{Server: "127.0.0.1:1", TLS: secure.Dialer{CA: "missing.pem"}}},
	} {
		if _, err := server.Start(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
