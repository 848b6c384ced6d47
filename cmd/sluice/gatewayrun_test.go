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

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/gateway"
	"github.com/overten/sluice/internal/memnet"
	"github.com/overten/sluice/internal/racetest"
	"github.com/overten/sluice/internal/testlog"
	"github.com/overten/sluice/internal/testwait"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/lookup/lookuptest"
	"github.com/overten/sluice/server/secure"
	"github.com/overten/sluice/server/secure/pkitest"
	"github.com/overten/sluice/server/secure/securerpc"
)

// A gateway that no node answers logs that it is ready, then warns, and serves by its fail policy.
func TestGatewayWarnsWithoutANode(t *testing.T) {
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
		node, err := server.Start(server.Config{GRPC: anyPort, MaxKeys: 10, Ports: server.Ports{GRPC: port}, Log: slog.New(slog.DiscardHandler)})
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
		{takenAddress(t), "closed", "50ms", 503},
		{api.Listener.Addr().String(), "open", "50ms", 200},
		{guarded(secure.Port{Cert: pair.Cert, Key: pair.Key}), "closed", "50ms", 503},
		{guarded(secure.Port{TokenFile: write("tokens", "a token of gateways")}), "open", "10s", 500}, // the node must answer; 10s is the most allowed
	} {
		config := write("gateway.yaml", "{timeout: "+c.timeout+", limiter: '"+c.limiter+"', fail: "+c.fail+"}")
		cmd := process(t, "gateway", "--upstream", api.URL, "--listen", anyPort, "--config", config)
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

// The warning names the cause, what clients get meanwhile, and the flags that fix it.
func TestWarningWithoutANodeNamesTheFix(t *testing.T) {
	needsTLS := func(t *testing.T) grpc.ServerOption {
		pair := pkitest.New(t, "ca").Issue("127.0.0.1")
		creds, err := credentials.NewServerTLSFromFile(pair.Cert, pair.Key)
		if err != nil {
			t.Fatal(err)
		}
		return grpc.Creds(creds)
	}
	needsToken := func(*testing.T) grpc.ServerOption {
		return grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error { return securerpc.Denial(secure.ErrUnknown) })
	}
	for _, c := range []struct {
		node func(*testing.T) grpc.ServerOption // nil: the port never answers
		fail client.Policy
		want string
	}{
		{nil, client.FailClosed, `cause=".+meanwhile="the gateway fails closed: requests get 503.*remedy="start a node`},
		{nil, client.FailOpen, `cause=".+meanwhile="the gateway fails open.*remedy="start a node`},
		{needsTLS, client.FailClosed, `requires TLS.*add --tls.*remedy=".*check that the --tls-\* flags`},
		{needsToken, client.FailOpen, `meanwhile="requests get 500" remedy="check that --token-file`},
	} {
		racetest.Bubble(t, func(t *testing.T) {
			network, log := new(memnet.Network), new(testlog.Log)
			lis := listenOn(t, network)
			if c.node != nil {
				node := grpc.NewServer(c.node(t))
				go node.Serve(lis)
				defer node.Stop()
			}
			limiter, err := client.New(lis.Addr().String(),
				client.WithDialOptions(grpc.WithContextDialer(network.Dial)), client.WithLogger(slog.New(slog.DiscardHandler)))
			if err != nil {
				t.Fatal(err)
			}
			defer limiter.Close()
			run := gatewayRun{config: gateway.Config{Fail: c.fail}, log: log.Logger(slog.LevelWarn)}
			run.warnWithoutNode(t.Context(), limiter)
			if !regexp.MustCompile(c.want).MatchString(log.String()) {
				t.Errorf("the log is %q, want %s", log, c.want)
			}
		})
	}
}
