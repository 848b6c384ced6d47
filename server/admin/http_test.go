package admin_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin"
)

// get requests a page on a new connection.
func (r *rig) get(t *testing.T, path string) (code int, body string) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + r.addr + path)
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("%s: %v", path, err)
	}
	return resp.StatusCode, string(b)
}

// One port serves metrics, profiles, health checks and gRPC.
func TestPagesBesideCalls(t *testing.T) {
	r := serve(t, &fakeCluster{members: func(context.Context) []member { return nil }}, tiers(t))
	for path, want := range map[string]string{
		"/metrics": "some 1\n", "/livez": "ok\n", "/readyz": "ok\n", "/debug/pprof/": "goroutine", "/debug/pprof/goroutine?debug=1": "goroutine profile:", "/debug/pprof/cmdline": "test",
	} {
		if code, body := r.get(t, path); code != 200 || !strings.Contains(body, want) {
			t.Errorf("%s: %d, %q; want it to hold %q", path, code, body, want)
		}
	}
	if code, _ := r.get(t, "/nothing"); code != 404 {
		t.Errorf("an unknown page: %d", code)
	}
	if _, err := r.Members(t.Context(), &adminv1.MembersRequest{}); err != nil {
		t.Error(err)
	}
}

// A profile of an hour does not delay the shutdown.
func TestShutdownEndsProfile(t *testing.T) {
	r := serve(t, &fakeCluster{}, tiers(t))
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		r.get(t, "/debug/pprof/profile?seconds=3600")
	}()
	testwait.Until(t, "the profile has begun", func() bool {
		_, stacks := r.get(t, "/debug/pprof/goroutine?debug=2")
		return strings.Contains(stacks, "pprof.Profile(") || t.Failed()
	})
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
	defer cancel()
	if err := r.server.Shutdown(ctx); err != nil {
		t.Errorf("Shutdown: %v", err)
	}
	testwait.Receive(t, "the request for the profile ends", answered)
}

// A client that sends a part of a body and stalls is answered at once, and its connection is closed. This holds with
// and without a token.
func TestStalledBodyIsClosed(t *testing.T) {
	tokens := pkitest.Write(t, filepath.Join(t.TempDir(), "tokens"), []byte("the token of operators, long enough\n"))
	for path, want := range map[string]string{"/livez": " 200 OK", "/metrics": " 401 Unauthorized"} {
		synctest.Test(t, func(t *testing.T) {
			r, begun := inMemory(t, tokens), time.Now()
			if _, err := io.WriteString(r, "GET "+path+" HTTP/1.1\r\nHost: a\r\nContent-Length: 100\r\n\r\nx"); err != nil {
				t.Fatal(err)
			}
			_ = r.SetReadDeadline(begun.Add(time.Hour))
			answer, err := io.ReadAll(r)
			if took := time.Since(begun); err != nil || took > time.Second || !strings.Contains(string(answer), want) {
				t.Errorf("%s: after %v %q, %v; want %q within 1s", path, took, answer, err, want)
			}
		})
	}
}

// A request without a body may take longer than bodyTime.
func TestRequestWithoutBodyHasNoDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := inMemory(t, "")
		if _, err := io.WriteString(r, "GET /metrics HTTP/1.0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if answer, err := io.ReadAll(r); err != nil || !strings.HasSuffix(string(answer), "a minute later") {
			t.Errorf("%q, %v", answer, err)
		}
	})
}

// inMemory returns a connection to a new server whose /metrics takes a minute. The server requires a token if tokens
// names a file.
func inMemory(t *testing.T, tokens string) net.Conn {
	t.Helper()
	c := admin.Config{Node: "b", Partitions: partitions, Cluster: &fakeCluster{}, Policy: tiers(t), Log: slog.New(slog.DiscardHandler)}
	c.NotReady = alwaysReady
	c.Metrics = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-time.After(time.Minute):
			_, _ = io.WriteString(w, "a minute later")
		}
	})
	if tokens != "" {
		guard, err := secure.Open(secure.Port{Name: "admin", TokenFile: tokens, Probed: true}, c.Log)
		if err != nil {
			t.Fatal(err)
		}
		c.Guard = guard
	}
	server, network := admin.NewServer(c), new(memnet.Network)
	lis, err := network.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(lis) }()
	ours, err := network.Dial(t.Context(), lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = ours.Close()
		if err := errors.Join(server.Shutdown(context.Background()), <-served); err != nil {
			t.Error(err)
		}
	})
	return ours
}
