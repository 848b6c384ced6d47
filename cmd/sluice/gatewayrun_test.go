package main

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// A gateway that no node answers logs that it is ready, then warns, and serves by its fail policy.
func TestGatewayWarnsWithoutANode(t *testing.T) {
	t.Parallel()
	api := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer api.Close()
	dir := t.TempDir()
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	pair := pkitest.New(t, "ca").Issue("127.0.0.1")
	guarded := func(port secure.Port) string {
		node, err := server.Start(server.Config{GRPC: cli.AnyPort, MaxKeys: 10, Ports: server.Ports{GRPC: port}, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Shutdown(context.Background()) })
		return node.Addr()
	}
	for _, c := range []struct {
		limiter, fail, timeout string
		status                 int
	}{
		{clitest.TakenAddress(t), "closed", "50ms", 503},
		{api.Listener.Addr().String(), "open", "50ms", 200},
		{guarded(secure.Port{Cert: pair.Cert, Key: pair.Key}), "closed", "50ms", 503},
		{guarded(secure.Port{TokenFile: write("tokens", "a token of gateways")}), "open", "10s", 500}, // the node must answer; 10s is the most allowed
	} {
		config := write("gateway.yaml", "{timeout: "+c.timeout+", limiter: '"+c.limiter+"', fail: "+c.fail+"}")
		cmd := process(t, "gateway", "--upstream", api.URL, "--listen", cli.AnyPort, "--config", config)
		stderr, err := cmd.StderrPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() }) // it was killed with the test's context
		lines := bufio.NewScanner(stderr)
		lines.Scan()
		_, listen, ready := strings.Cut(lines.Text(), "msg=ready listen=")
		lines.Scan()
		if want := `level=WARN .* limiter=` + c.limiter + ` cause=`; !ready || !regexp.MustCompile(want).MatchString(lines.Text()) {
			t.Fatalf("ready first: %v, then %s\nwant %s", ready, lines.Text(), want)
		}
		t.Log(lines.Text())
		if status, _ := get(t, http.DefaultClient, "http://"+strings.Fields(listen)[0], "sk_live_"+strconv.Itoa(c.status)); status != c.status {
			t.Errorf("%s: a request got %d", lines.Text(), status)
		}
	}
}

// The gateway rejects the customer without calling a node, and the nodes have no trouble of their own.
func TestStatusShowsAGatewayWhoseLookupsFail(t *testing.T) {
	t.Parallel()
	c := startTwoNodes(t)
	app := httptest.NewServer(http.HandlerFunc(lookuptest.Fail))
	defer app.Close()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"policy.yaml":  "{tiers: {free: {windows: [{limit: 10}]}}, key_lookup: {url: '" + app.URL + "'}}",
		"gateway.yaml": "{limiter: '" + c.addr + "', policy: policy.yaml, anonymous: {tier: free}}",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	listen, _ := gatewayAddresses(t, "--config", filepath.Join(dir, "gateway.yaml"))
	_, port, _ := strings.Cut(listen, ":")
	want := regexp.MustCompile(`^not healthy: customers are affected\. .*\n  - gateway \S+:` + port + ":")
	testwait.NoError(t, "the status names the gateway", func() error {
		if status, _ := get(t, http.DefaultClient, "http://"+listen, "sk_live_customer"); status != 503 {
			t.Fatalf("a request got %d", status)
		}
		if _, out, _ := command(t, "", "status", "--admin", c.admin); !want.MatchString(out) {
			return errors.New(out)
		}
		return nil
	})
}

func TestGatewayWarnsIfItLacksTheNodesPolicy(t *testing.T) {
	c := startTwoNodes(t)
	nodes, err := policy.Load(c.policy)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	pkitest.Write(t, filepath.Join(dir, "policy.yaml"), []byte("tiers: {free: {windows: [{limit: 10}]}}"))
	for field, warning := range map[string]string{
		"":                      "the nodes have a policy file and this gateway has none",
		"\npolicy: policy.yaml": "nodes_policy=" + nodes.Fingerprint(),
	} {
		config := pkitest.Write(t, filepath.Join(dir, "gateway.yaml"), []byte("limiter: '"+c.addr+"'"+field))
		cmd := process(t, "gateway", "--upstream", "http://127.0.0.1:9000", "--listen", cli.AnyPort, "--config", config)
		start(t, cmd, warning)
		t.Cleanup(func() { _ = cmd.Wait() }) // it was killed with the test's context
	}
}
