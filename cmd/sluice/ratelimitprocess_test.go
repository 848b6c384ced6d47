package main

import (
	"crypto/tls"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/pkitest"
)

// One replica with the environment of Envoy Gateway, from a start without rules to SIGTERM.
func TestRatelimitBehindEnvoyGateway(t *testing.T) {
	t.Parallel()
	g := startFakeGateway(t, pkitest.New(t, "gateway"))
	r := startReplica(t, g.proxy(), g.environment(), "-config_path", "/none")
	r.await("is healthy without rules", r.healthy)
	r.expect(gatewayDomain, "user", "ann", "Unavailable")

	g.serve(map[string]uint32{"user": 2})
	r.awaitLimit("user", 2)
	r.expect(gatewayDomain, "user", "ann", "OK", "OK", "OVER_LIMIT")
	r.expect("no/rules", "api_key", "sk_live_abc", slices.Repeat([]string{"OK"}, 11)...) // one more than the default tier has
	r.expect("no/rules", "api_key", "not a key", "OK")
	r.connect(g.authority.Client(nil))
	r.expect(gatewayDomain, "user", "bob", "OK")
	if status := statusOfPage(r.metrics, "/metrics"); status != http.StatusOK {
		t.Errorf("/metrics: %d", status)
	}
	if _, out, errOut := command(t, "", "status", "--admin", r.admin); !strings.Contains(out, "SLUICE_JOIN") {
		t.Errorf("sluice status does not say that the replica counts alone:\n%s%s", out, errOut)
	}
	r.end()
}

// As for the quotas of Envoy AI Gateway: plain text, and no start without rules.
func TestRatelimitWaitsForItsRules(t *testing.T) {
	t.Parallel()
	g := startFakeGateway(t, nil)
	r := startReplica(t, nil, append(g.environment(), "SHADOW_MODE=true"))
	r.await("says that it has no rules", func() bool { return r.ask(gatewayDomain, "user", "ann") == "Unavailable" })
	if r.healthy() {
		t.Error("it is healthy without rules")
	}
	g.serve(map[string]uint32{"user": 1})
	r.await("is healthy", r.healthy)
	r.awaitLimit("user", 1)
	r.expect(gatewayDomain, "user", "ann", "OK", "OK")
}

func TestRatelimitWithFilesAndCertificatesOfCallers(t *testing.T) {
	t.Parallel()
	root, authority := t.TempDir(), pkitest.New(t, "mesh")
	folder := filepath.Join(root, "ratelimit", "config")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"user", "path"} {
		pkitest.Write(t, filepath.Join(folder, key+".yaml"), []byte("{domain: shop, descriptors: [{key: "+key+", rate_limit: {unit: day, requests_per_unit: 1}}]}"))
	}
	own, envoy, other := authority.Issue("ratelimit"), authority.Issue("*.mesh"), authority.Issue("other.mesh")
	proxy := authority.Client(&envoy)
	proxy.MinVersion, proxy.MaxVersion = tls.VersionTLS12, tls.VersionTLS12 // Envoy's default
	r := startReplica(t, proxy, []string{
		"RUNTIME_ROOT=" + root, "RUNTIME_SUBDIRECTORY=ratelimit", "MERGE_DOMAIN_CONFIG=true", "LIMIT_RESPONSE_HEADERS_ENABLED=true", "LIMIT_RESET_HEADER=Again",
		"GRPC_SERVER_USE_TLS=true", "GRPC_SERVER_TLS_CERT=" + own.Cert, "GRPC_SERVER_TLS_KEY=" + own.Key,
		"GRPC_CLIENT_TLS_CACERT=" + authority.File, "GRPC_CLIENT_TLS_SAN=envoy.mesh",
	})
	r.await("is healthy", r.healthy)
	const headers = " RateLimit-Limit RateLimit-Remaining Again"
	r.expect("shop", "user", "ann", "OK"+headers, "OVER_LIMIT"+headers)
	r.expect("shop", "path", "/", "OK"+headers, "OVER_LIMIT"+headers)
	r.log.Await(t, "counts requests on its own")
	if strings.Contains(r.log.String(), "level=ERROR") {
		t.Error("two files with one domain are a mistake")
	}
	for name, caller := range map[string]*pkitest.Pair{"no certificate": nil, "another name": &other} {
		r.connect(authority.Client(caller))
		if resp, err := r.call("shop", "user", "bob"); err == nil {
			t.Errorf("a caller with %s gets %v", name, resp)
		}
	}
}
