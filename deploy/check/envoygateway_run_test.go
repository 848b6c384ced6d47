package check_test

import (
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	apps "k8s.io/api/apps/v1"
)

// Processes with the command, variables, files and probes of the gateway's Deployment become a healthy cluster, as the page's
// command shows, and end well.
func TestEnvoyGatewayPodsAreACluster(t *testing.T) {
	t.Parallel()
	d, c := gatewayDeployment(t)
	set := &apps.StatefulSet{Spec: apps.StatefulSetSpec{Replicas: d.Spec.Replicas, Template: d.Spec.Template}}
	w := &world{t: t, net: 49, set: set, container: c, dir: t.TempDir(), pki: newPKI(t)}
	for file, content := range map[string]string{
		"/certs/ca.crt": w.pki.ca, "/certs/tls.crt": w.pki.cert, "/certs/tls.key": w.pki.key,
		"/etc/sluice/key": strings.Repeat("0123456789abcdef", 4), "/etc/sluice/gossip-key": base64.StdEncoding.EncodeToString(make([]byte, 32)),
	} {
		if err := os.MkdirAll(filepath.Dir(w.dir+file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(w.dir+file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	program := filepath.Join(w.dir, filepath.Base(c.Command[0]))
	if err := os.Symlink(binary, program); err != nil {
		t.Fatal(err)
	}
	gateway := serveNoRules(t)
	for i := range int(*d.Spec.Replicas) {
		name, pod := fmt.Sprint("pod-", i), exec.Command(program)
		for _, e := range c.Env {
			if strings.HasPrefix(e.Value, "/") {
				e.Value = w.dir + e.Value
			}
			pod.Env = append(pod.Env, e.Name+"="+e.Value)
		}
		// Loopback stands in for the network of pods. Of two values the later one counts.
		pod.Env = append(pod.Env, "HOSTNAME="+name, "HOST="+w.ip(i), "GRPC_HOST="+w.ip(i), "PROMETHEUS_ADDR="+w.ip(i)+":0",
			"SLUICE_JOIN="+w.ip(0)+":7946,"+w.ip(1)+":7946", "CONFIG_GRPC_XDS_SERVER_URL="+gateway, "CONFIG_GRPC_XDS_SERVER_USE_TLS=false")
		w.run(name, pod)
	}
	for i := range w.running {
		w.probe(i, c.ReadinessProbe)
	}
	_, section, _ := strings.Cut(string(must(os.ReadFile(gatewayPage))(t)), "\n### Verify the migration\n")
	w.agree(strings.TrimPrefix(strings.Split(section, "```")[1], "sh"))
	w.stop(w.running[:1])
	w.stop(w.running[1:])
}

// noRules is the xDS server of a gateway without rate limits.
type noRules struct {
	discovery.UnimplementedAggregatedDiscoveryServiceServer
}

func (noRules) StreamAggregatedResources(stream discovery.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	request, err := stream.Recv()
	if err != nil {
		return err
	}
	if err := stream.Send(&discovery.DiscoveryResponse{TypeUrl: request.GetTypeUrl(), VersionInfo: "1", Nonce: "1"}); err != nil {
		return err
	}
	<-stream.Context().Done()
	return nil
}

// serveNoRules runs noRules until the test ends, and returns its address.
func serveNoRules(t *testing.T) string {
	t.Helper()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	server := grpc.NewServer()
	discovery.RegisterAggregatedDiscoveryServiceServer(server, noRules{})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}
