package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/clitest"
)

func TestReady(t *testing.T) {
	t.Parallel()
	serve := func(status int, body string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/readyz" {
				t.Errorf("the path is %s", r.URL.Path)
			}
			http.Error(w, body, status)
		}))
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	for addr, want := range map[string]struct {
		code int
		text string
	}{
		serve(http.StatusOK, "ok"):                      {0, "ready\n"},
		serve(http.StatusServiceUnavailable, "joining"): {1, "not ready: joining\n"},
		serve(http.StatusNotFound, "<html>"):            {1, "not ready: --admin: got the status 404"},
		"127.0.0.1:1":                                   {1, "not ready: --admin: 127.0.0.1:1 is unreachable"},
	} {
		if code, stdout, stderr := command(t, "", "ready", "--admin", addr); code != want.code || !strings.HasPrefix(stdout, want.text) {
			t.Errorf("exit code %d, %q, %q, want %+v", code, stdout, stderr, want)
		}
	}
}

// Docker's proxy accepts connections to a published port, and closes them if nothing listens in the container.
func TestADeadPublishedPortIsNotBlamedOnTLS(t *testing.T) {
	t.Parallel()
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	go func() {
		for conn, err := proxy.Accept(); err == nil; conn, err = proxy.Accept() {
			conn.Close()
		}
	}()
	for _, args := range [][]string{{"check", "--key=k", "--addr"}, {"status", "--admin"}} {
		// The command may keep trying until its timeout, which is a minute by default in tests.
		_, _, stderr := command(t, "", append(args, proxy.Addr().String(), "--timeout=5s")...)
		clitest.WantAll(t, stderr, "published port", "0.0.0.0")
		if strings.Contains(stderr, "TLS") {
			t.Errorf("%s: %s", args[0], stderr)
		}
	}
}
