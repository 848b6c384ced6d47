package main

import (
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/envoyproxy/go-control-plane/pkg/cache/types"
	cachev3 "github.com/envoyproxy/go-control-plane/pkg/cache/v3"
	resourcev3 "github.com/envoyproxy/go-control-plane/pkg/resource/v3"
	serverv3 "github.com/envoyproxy/go-control-plane/pkg/server/v3"
	configv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/testkit/pkitest"
)

// The domain of the fakeGateway's rules, and the node for which it has them.
const (
	gatewayDomain = "default/eg/http"
	gatewayNode   = "envoy-ratelimit"
)

// A fakeGateway serves rules by xDS as Envoy Gateway does: one snapshot for one node, with versions that count from 1 after each start.
type fakeGateway struct {
	t         *testing.T
	addr      string
	authority *pkitest.Authority // of all certificates; nil: all speak plain text
	cache     cachev3.SnapshotCache
	version   int
	stop      func()
}

// startFakeGateway returns a gateway that has no rules yet, and runs until its stop is called or the test ends.
func startFakeGateway(t *testing.T, authority *pkitest.Authority) *fakeGateway {
	g := &fakeGateway{t: t, addr: clitest.UnusedAddress(t), authority: authority}
	g.start()
	return g
}

func (g *fakeGateway) start() {
	g.t.Helper()
	lis, err := net.Listen("tcp", g.addr)
	if err != nil {
		g.t.Fatal(err)
	}
	var options []grpc.ServerOption
	if g.authority != nil {
		files := g.authority.Issue("envoy-gateway")
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		if err != nil {
			g.t.Fatal(err)
		}
		options = append(options, grpc.Creds(credentials.NewTLS(&tls.Config{
			MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair},
			ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: g.authority.Client(nil).RootCAs,
		})))
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := grpc.NewServer(options...)
	g.cache, g.version = cachev3.NewSnapshotCache(false, cachev3.IDHash{}, nil), 0
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(s, serverv3.NewServer(ctx, g.cache, nil))
	go func() { _ = s.Serve(lis) }()
	g.stop = func() {
		cancel()
		s.Stop()
	}
	g.t.Cleanup(g.stop)
}

// serve makes these the rules: for each key how many requests a day each of its values has.
func (g *fakeGateway) serve(limits map[string]uint32) {
	g.t.Helper()
	config := &configv3.RateLimitConfig{Name: gatewayDomain, Domain: gatewayDomain}
	for key, limit := range limits {
		config.Descriptors = append(config.Descriptors, &configv3.RateLimitDescriptor{
			Key: key, RateLimit: &configv3.RateLimitPolicy{RequestsPerUnit: limit, Unit: configv3.RateLimitUnit_DAY},
		})
	}
	g.version++
	snapshot, err := cachev3.NewSnapshot(strconv.Itoa(g.version), map[resourcev3.Type][]types.Resource{resourcev3.RateLimitConfigType: {config}})
	if err == nil {
		err = g.cache.SetSnapshot(g.t.Context(), gatewayNode, snapshot)
	}
	if err != nil {
		g.t.Fatal(err)
	}
}

// environment returns what the gateway sets for its rate limit service, but for the addresses that the service listens on.
func (g *fakeGateway) environment() []string {
	env := []string{
		"RUNTIME_ROOT=/data", "RUNTIME_SUBDIRECTORY=ratelimit", "RUNTIME_IGNOREDOTFILES=true", "RUNTIME_WATCH_ROOT=false", "USE_STATSD=false",
		"CONFIG_TYPE=GRPC_XDS_SOTW", "CONFIG_GRPC_XDS_SERVER_URL=" + g.addr, "CONFIG_GRPC_XDS_NODE_ID=" + gatewayNode,
		"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=unused:6379", "PROMETHEUS_MAPPER_YAML=/etc/statsd-exporter/conf.yaml", "ENVOY_RATELIMIT_PORT=tcp://192.0.2.1:8081",
	}
	if g.authority == nil {
		return env
	}
	pair := g.authority.Issue("*.envoy-gateway-system")
	return append(env, "FORCE_START_WITHOUT_INITIAL_CONFIG=true",
		"GRPC_SERVER_USE_TLS=true", "GRPC_SERVER_TLS_CERT="+pair.Cert, "GRPC_SERVER_TLS_KEY="+pair.Key, "GRPC_SERVER_TLS_CA_CERT="+g.authority.File,
		"CONFIG_GRPC_XDS_SERVER_USE_TLS=true", "CONFIG_GRPC_XDS_CLIENT_TLS_CERT="+pair.Cert, "CONFIG_GRPC_XDS_CLIENT_TLS_KEY="+pair.Key,
		"CONFIG_GRPC_XDS_SERVER_TLS_CACERT="+g.authority.File)
}

// proxy returns what the gateway's proxies connect with.
func (g *fakeGateway) proxy() *tls.Config {
	if g.authority == nil {
		return nil
	}
	pair := g.authority.Issue("*.envoy-gateway-system")
	return g.authority.Client(&pair)
}
