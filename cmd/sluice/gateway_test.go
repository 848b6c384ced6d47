package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// gatewayAddresses starts `sluice gateway` as a process, and returns where it listens for clients and operators.
func gatewayAddresses(t *testing.T, args ...string) (listen, admin string) {
	t.Helper()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "fine") }))
	t.Cleanup(api.Close)
	cmd := process(t, append([]string{"gateway", "--upstream", api.URL, "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"}, args...)...)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed with the test's context
	ready := find(t, stderr, regexp.MustCompile(`msg=ready (listen=\S+ admin=\S+)`))
	parts := strings.Fields(ready)
	return strings.TrimPrefix(parts[0], "listen="), strings.TrimPrefix(parts[1], "admin=")
}

// get returns the status and the body of a page.
func get(t *testing.T, c *http.Client, url string, token string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := c.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(body)
}

// On the port for operators probes need no token, but metrics do. Clients use TLS.
func TestGatewayPorts(t *testing.T) {
	t.Parallel()
	const token = "a token of operators"
	ca := pkitest.New(t, "ca")
	pair := ca.Issue("127.0.0.1")
	dir := t.TempDir()
	config := filepath.Join(dir, "gateway.yaml")
	tokens := filepath.Join(dir, "tokens")
	for path, text := range map[string]string{config: "limiter: 127.0.0.1:1\nroutes: [{pattern: GET /health, public: true, unlimited: true}]", tokens: token} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	listen, admin := gatewayAddresses(t, "--config", config, "--admin-token-file", tokens, "--listen-tls-cert", pair.Cert, "--listen-tls-key", pair.Key, "--tls-ca", ca.File)

	transport := &http.Transport{TLSClientConfig: ca.Client(nil), ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport}
	for path, want := range map[string]int{"/health": http.StatusOK, "/": http.StatusServiceUnavailable} {
		if status, body := get(t, client, "https://"+listen+path, "sk_live_a"); status != want {
			t.Errorf("%s: status %d, %s; want %d", path, status, body, want)
		}
	}
	old := ca.Client(nil)
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	conn, err := tls.Dial("tcp", listen, old)
	if err != nil {
		t.Fatalf("a client with TLS 1.2: %v", err)
	}
	chain := conn.ConnectionState().VerifiedChains[0]
	first, authority := chain[0], chain[len(chain)-1]
	conn.Close()
	expiry := func(port string, of *x509.Certificate) string {
		return fmt.Sprintf("sluice_certificate_expiry_timestamp_seconds{port=%q} %g", port, float64(of.NotAfter.Unix()))
	}

	// There is no node, so the gateway isn't ready.
	for path, want := range map[string]int{"/livez": http.StatusOK, "/readyz": http.StatusServiceUnavailable, "/metrics": http.StatusUnauthorized} {
		if status, body := get(t, client, "http://"+admin+path, ""); status != want {
			t.Errorf("%s: status %d, %s; want %d", path, status, body, want)
		}
	}
	if status, body := get(t, client, "http://"+admin+"/healthz", token); status != http.StatusNotFound || !strings.Contains(body, "/readyz") {
		t.Errorf("another page: %d %q, want one that names those that are there", status, body)
	}
	var metrics string
	testwait.Until(t, "the gateway has seen the TLS 1.2 client close its connection", func() bool {
		_, metrics = get(t, client, "http://"+admin+"/metrics", token)
		return !strings.Contains(metrics, "sluice_gateway_connections 2\n")
	})
	for _, want := range []string{
		`sluice_gateway_requests_total{code="",outcome="passed"} 1`,
		`sluice_gateway_requests_total{code="service_unavailable",outcome="refused"} 1`,
		`sluice_gateway_connections 1`, `sluice_credential_reloads_total{port="listen",result="applied"} 0`,
		expiry("limiter", authority), expiry("listen", first),
	} {
		if !strings.Contains(metrics, want+"\n") {
			t.Errorf("the metrics lack %s:\n%s", want, metrics)
		}
	}

	ca.IssueTo(pair, 48*time.Hour, "127.0.0.1")
	testwait.Until(t, "the new certificate is served", func() bool {
		conn, err := tls.Dial("tcp", listen, ca.Client(nil))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return !conn.ConnectionState().PeerCertificates[0].Equal(first)
	})
}

func TestGatewayWritesTheAccessLogToStandardOutput(t *testing.T) {
	t.Parallel()
	cmd := process(t, "gateway", "--upstream", "http://"+clitest.TakenAddress(t), "--listen", cli.AnyPort, "--access-log", "-")
	stdout, err1 := cmd.StdoutPipe()
	stderr, err2 := cmd.StderrPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed with the test's context
	listen := find(t, stderr, regexp.MustCompile(`msg=ready listen=(\S+)`))
	status, _ := get(t, &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}, "http://"+listen, "")
	if line, _ := bufio.NewReader(stdout).ReadString('\n'); !strings.Contains(line, fmt.Sprintf(`"status":%d,`, status)) {
		t.Errorf("status %d, but the line is %q", status, line)
	}
}

func TestGatewayRefusesFlags(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, c := range []struct{ flag, value, want string }{
		{"--drain-timeout", "-1s", "--drain-timeout: is -1s, must not be negative"},
		{"--max-connections", "-1", "--max-connections: is -1, must not be negative"},
		{"--listen-tls-cert", "x.pem", "--listen-tls-key: is missing"},
		{"--access-log", t.TempDir(), "--access-log: open "},
		{"--admin", "nowhere", "--admin: "},
		{"--admin", taken.Addr().String(), "--admin: "},
	} {
		code, _, stderr := command(t, "", "gateway", "--listen", "127.0.0.1:0", "--upstream", "http://127.0.0.1:1", c.flag, c.value)
		if code != cli.ExitFailed || !strings.Contains(stderr, c.want) {
			t.Errorf("%s %s: %d %q; want %q", c.flag, c.value, code, stderr, c.want)
		}
	}
}

// What the standard library logs appears in the gateway's log, without data from the upstream.
func TestGatewayLogsForTheStandardLibrary(t *testing.T) {
	t.Parallel()
	const secret = "sk_live_of_a_customer"
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 21\r\n\r\n"+secret) // to HEAD, which has no body
		_, _ = io.Copy(io.Discard, conn)
	}))
	defer api.Close()
	config := filepath.Join(t.TempDir(), "gateway.yaml")
	if err := os.WriteFile(config, []byte("limiter: "+api.Listener.Addr().String()+"\nroutes: [{pattern: /, public: true, unlimited: true}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := process(t, "gateway", "--upstream", api.URL, "--listen", "127.0.0.1:0", "--config", config)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed with the test's context
	lines := bufio.NewScanner(stderr)
	if !lines.Scan() || !strings.Contains(lines.Text(), "msg=ready listen=") {
		t.Fatalf("the gateway logged %q", lines.Text())
	}
	_, listen, _ := strings.Cut(lines.Text(), "listen=")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := client.Head("http://" + strings.Fields(listen)[0])
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	if !lines.Scan() || !strings.Contains(lines.Text(), `level=WARN msg="the upstream sent extra data after its response`) || strings.Contains(lines.Text(), secret) {
		t.Errorf("the gateway logged %q", lines.Text())
	}
}

func TestGatewayStartsWithAnEmptyFileAndWarns(t *testing.T) {
	t.Parallel()
	config := filepath.Join(t.TempDir(), "gateway.yaml")
	if err := os.WriteFile(config, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := process(t, "gateway", "--upstream", "http://"+clitest.TakenAddress(t), "--listen", cli.AnyPort, "--config", config)
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed with the test's context
	warned := false
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		warned = warned || strings.Contains(lines.Text(), "level=WARN") && strings.Contains(lines.Text(), "the file is empty")
		if strings.Contains(lines.Text(), "msg=ready") {
			if !warned {
				t.Error("the gateway did not warn of the empty file")
			}
			return
		}
	}
	t.Error("the gateway did not start")
}
