package main

import (
	"bufio"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/secure"
	"github.com/overten/sluice/server/secure/pkitest"
)

// A gateway that no node answers serves, and says what its clients get.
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
		limiter, fail string
		status        int
		want          string
	}{
		{takenAddress(t), "closed", 503, `meanwhile="requests get 503.*remedy="start a node`},
		{api.Listener.Addr().String(), "open", 200, `meanwhile="requests pass uncounted.*remedy="start a node`},
		{guarded(secure.Port{Cert: pair.Cert, Key: pair.Key}), "closed", 503, `speaks TLS.*add --tls.*remedy=".*make the flags --tls`},
		{guarded(secure.Port{TokenFile: write("tokens", "a token of gateways")}), "open", 500, `meanwhile="requests get 500" remedy="make --token-file`},
	} {
		config := write("gateway.yaml", "{timeout: 1s, limiter: '"+c.limiter+"', fail: "+c.fail+"}")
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
		if want := `WARN msg="no node answers this gateway" limiter=` + c.limiter + ` cause=".+` + c.want; !ready || !regexp.MustCompile(want).MatchString(lines.Text()) {
			t.Fatalf("ready first: %v, then %s\nwant %s", ready, lines.Text(), want)
		}
		t.Log(lines.Text())
		if status, _ := get(t, http.DefaultClient, "http://"+strings.Fields(listen)[0], "sk_live_"+strconv.Itoa(c.status)); status != c.status {
			t.Errorf("%s: a request got %d", lines.Text(), status)
		}
	}
}
