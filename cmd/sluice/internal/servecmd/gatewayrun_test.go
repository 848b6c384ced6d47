package servecmd

import (
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

func TestStoppingGatewaySettlesWithinItsDrainTimeout(t *testing.T) {
	for _, tt := range []struct {
		drainLeft, outage time.Duration
		tokens            uint32
	}{
		{20 * time.Second, 15 * time.Second, 130},
		{10 * time.Second, 15 * time.Second, 32_000},
		{0, 2 * time.Second, 130},
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := clienttest.New(t)
			limiter := nodes.Client(client.WithTimeout(client.DefaultTimeout))
			g, err := limiter.Acquire(t.Context(), client.AcquireRequest{Key: "k", Meters: client.Meter("tokens", 32_000)})
			if err != nil {
				t.Fatal(err)
			}
			nodes.SetDown(true)
			defer time.AfterFunc(tt.outage, func() { nodes.SetDown(false) }).Stop()
			_ = g.Lease.SettleMeters(t.Context(), nil, client.Meter("tokens", 130))
			finishSettlements(t.Context(), limiter, time.Now().Add(tt.drainLeft))
			if used := nodes.MeterUsed("k", "tokens"); used != tt.tokens {
				t.Errorf("%v left to drain, an outage of %v: %d tokens count, want %d", tt.drainLeft, tt.outage, used, tt.tokens)
			}
		})
	}
}

// A gateway refuses to start if it is its own upstream: one request would use up the limit of its key.
func TestGatewayIsNotItsOwnUpstream(t *testing.T) {
	for _, c := range []struct {
		upstream, listen string
		same             bool
	}{
		{"http://127.0.0.1:80", "127.0.0.1:80", true},
		{"http://localhost:80", "127.0.0.1:80", true},
		{"http://127.0.0.1:80", "0.0.0.0:80", true},
		{"http://[::1]:80", "[::]:80", true},
		{"http://127.0.0.1:81", "127.0.0.1:80", false},
		{"http://127.0.0.2:80", "127.0.0.1:80", false},
		{"http://192.0.2.1:80", "0.0.0.0:80", false},
		{"http://api:80", "0.0.0.0:80", false},
	} {
		upstream, err := url.Parse(c.upstream)
		if err != nil {
			t.Fatal(err)
		}
		if same := sameAddress(upstream, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.listen))); same != c.same {
			t.Errorf("%s behind %s: %v", c.upstream, c.listen, same)
		}
	}
	limiter, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer limiter.Close()
	cfg := filepath.Join(t.TempDir(), "gateway.yaml")
	if err := os.WriteFile(cfg, []byte("limiter: "+limiter.Addr().String()), 0o600); err != nil {
		t.Fatal(err)
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	free.Close()
	own := free.Addr().String()
	code, _, stderr := command(t, "", "gateway", "--config", cfg, "--listen", own, "--upstream", "http://"+own)
	if code != cli.ExitFailed || !strings.Contains(stderr, "this gateway's own address") {
		t.Errorf("%d %q", code, stderr)
	}
}

func TestAListOfUpstreams(t *testing.T) {
	for text, isList := range map[string]bool{
		"http://a:1,http://b:2": true, "http://a/v1, https://b/v1": true, "http://a/ http://b/": true,
		"http://a,b": true, "http://a:1/v1,b:2/v1": true,
		"http://a/x,y": false, "http://a/via/http://b": false,
	} {
		if _, err := parseUpstream(text); (err != nil) != isList || isList && !strings.Contains(err.Error(), cli.OneUpstream) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
