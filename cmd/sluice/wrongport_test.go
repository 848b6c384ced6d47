package main

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/admincmd"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
)

// Whoever asks the wrong port, or speaks TLS on one side only, reads which flag and address it is, the cause and the remedy.
func TestWrongPorts(t *testing.T) {
	t.Parallel()
	plain := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(plain.Close)
	secured := httptest.NewUnstartedServer(http.NotFoundHandler())
	secured.EnableHTTP2 = true
	secured.StartTLS()
	t.Cleanup(secured.Close)
	node, operators := startDemo(t).node, clitest.ThreeNodes().Serve(t)
	const closed = "127.0.0.1:1"
	const noGateways, noOperators = " is not a node's gRPC port, which is 7070 by default", " is not a node's admin port, which is 7090 by default"
	const refused = " is unreachable: dial tcp 127.0.0.1:1: connect: connection refused: nothing is listening at this address: start the node, or fix the address"
	const wantsTLS = " is unreachable: the port requires TLS: add --"
	const plainText = " is unreachable: the port speaks plain text: leave out the TLS options, or use the port that has TLS"
	const distrusted = "certificate signed by unknown authority: add the CA that signed the server's certificate to the TLS options"
	for _, c := range []struct {
		command []string
		flag    string
		wants   map[string]string // what the command prints, by address
		wantTLS map[string]string // the same with TLS
	}{
		{
			[]string{"check", "--key=k"}, "--addr",
			map[string]string{plain.Listener.Addr().String(): noGateways, operators: noGateways, closed: refused, secured.Listener.Addr().String(): wantsTLS},
			map[string]string{node: plainText, secured.Listener.Addr().String(): distrusted},
		},
		{
			[]string{"release", "--lease-id=a"}, "--addr",
			map[string]string{plain.Listener.Addr().String(): noGateways, operators: noGateways, closed: refused, secured.Listener.Addr().String(): wantsTLS},
			map[string]string{node: plainText, secured.Listener.Addr().String(): distrusted},
		},
		{
			[]string{"status"}, "--admin",
			map[string]string{plain.Listener.Addr().String(): noOperators, node: noOperators, closed: refused, secured.Listener.Addr().String(): wantsTLS},
			map[string]string{operators: plainText, secured.Listener.Addr().String(): distrusted},
		},
	} {
		ask := func(addr, want string, more ...string) {
			t.Run(c.command[0]+want, func(t *testing.T) {
				t.Parallel()
				_, _, stderr := command(t, "", slices.Concat(c.command, []string{c.flag, addr, "--timeout=5s"}, more)...)
				if !strings.HasPrefix(stderr, "sluice: "+c.flag+": "+addr) || !strings.Contains(stderr, want) || strings.Count(stderr, "\n") != 1 {
					t.Errorf("%s %v: %s, want %s", addr, more, stderr, want)
				}
			})
		}
		for addr, want := range c.wants {
			ask(addr, want)
		}
		for addr, want := range c.wantTLS {
			ask(addr, want, map[string]string{"--addr": "--tls", "--admin": "--admin-tls"}[c.flag])
		}
	}
}

// The exit code for a cluster that is unreachable differs from that for one that is not healthy.
func TestStatusUnreachable(t *testing.T) {
	t.Parallel()
	code, out, stderr := command(t, "", "status", "--admin", "127.0.0.1:1")
	if code != admincmd.ExitUnreachable || out != "" || !strings.Contains(stderr, "127.0.0.1:1 is unreachable") || !strings.Contains(stderr, "refused") {
		t.Errorf("%d %q %q", code, out, stderr)
	}
	for flag, value := range map[string]string{"-o": "xml", "--admin-token-file": "/no/such/file", "--nonsense": "nonsense", "--timeout": "soon"} {
		if code, _, stderr := command(t, "", "status", flag, value); code != admincmd.ExitUnreachable || !strings.Contains(stderr, strings.TrimPrefix(value, "/")) {
			t.Errorf("%s %s: %d %q", flag, value, code, stderr)
		}
	}
	d := startDemo(t)
	code, _, stderr = command(t, "", "status", "--admin", d.node)
	if code != admincmd.ExitUnreachable || !strings.Contains(stderr, "is not a node's admin port") {
		t.Errorf("the gateways' port: %d %q", code, stderr)
	}
}
