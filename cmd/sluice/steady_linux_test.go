package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// load is clients that send one request after the other.
type load struct {
	url              string
	passed, refused  atomic.Int64 // refused: the port was closed
	mu               sync.Mutex   // guards failures
	failures         []string
	clients          sync.WaitGroup
	transportsToStop []*http.Transport
}

func (l *load) start(ctx context.Context, clients int) {
	for i := range clients {
		transport := &http.Transport{}
		l.transportsToStop = append(l.transportsToStop, transport)
		l.clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				l.send(ctx, transport, i, n)
			}
		})
	}
}

// wait ends the load once ctx has ended.
func (l *load) wait() {
	l.clients.Wait()
	for _, t := range l.transportsToStop {
		t.CloseIdleConnections()
	}
}

// send sends a request that Go's client does not repeat by itself. Only a closed port is no failure: one
// that closes also resets connections that it has not accepted yet.
func (l *load) send(ctx context.Context, transport *http.Transport, client, n int) {
	reused := false
	traced := httptrace.WithClientTrace(context.WithoutCancel(ctx), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused }})
	req, err := http.NewRequestWithContext(traced, http.MethodPost, l.url, io.MultiReader(strings.NewReader("body")))
	if err != nil {
		l.fail(err.Error())
		return
	}
	req.Header.Set("Authorization", fmt.Sprintf("Bearer sk_live_steady_%d", client))
	res, err := transport.RoundTrip(req)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ECONNRESET) && !reused:
		l.refused.Add(1)
		time.Sleep(5 * time.Millisecond) // leave the processors to the gateway that is starting
		return
	case err != nil:
		l.fail(fmt.Sprintf("request %d of client %d, on a connection that served before: %t: %v", n, client, reused, err))
		return
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		l.fail(fmt.Sprintf("request %d of client %d: status %d, %s, %v", n, client, res.StatusCode, body, err))
		return
	}
	l.passed.Add(1)
}

func (l *load) fail(what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = append(l.failures, what)
}

// service is a command that can be restarted.
type service struct {
	args []string
	cmd  *exec.Cmd
}

// start returns when the log says ready.
func (s *service) start(t *testing.T, ready string) {
	t.Helper()
	if s.cmd == nil {
		t.Cleanup(func() { _ = s.cmd.Wait() }) // it was killed with the test's context
	}
	s.cmd = process(t, s.args...)
	out := start(t, s.cmd, ready)
	go func() { _, _ = io.Copy(io.Discard, out) }()
}

func (s *service) restart(t *testing.T) {
	t.Helper()
	signalTo(t, s.cmd, syscall.SIGTERM)
	if err := s.cmd.Wait(); err != nil {
		t.Fatalf("%s did not end in order: %v", s.args[0], err)
	}
	s.start(t, "msg=ready")
}

// The policy of a gateway under load changes, and each node and the gateway restart. Only requests that find the
// gateway's port closed may fail.
func TestNoRequestFailsWhileAllIsChanged(t *testing.T) {
	shorttest.Skip(t)
	api := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	defer api.Close()
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const tiers = "tiers:\n  usual: {windows: [{limit: 1000000}]}\n  vip: {windows: [{limit: 1000000}]}\ndefault_tier: usual\nkeys:\n"
	vip := func(key string) string { return "  - {sha256: " + policy.HashKey(key) + ", tier: vip}\n" }
	policyFile := write("policy.yaml", tiers+vip("sk_live_old"))

	// Addresses of this process's own: ports that are free while a node is down could be taken by a connection of the load.
	pid := os.Getpid()
	host := func(n int) string { return fmt.Sprintf("127.%d.%d.%d", 100+pid/250%100, pid%250, n) }
	hosts := []string{host(1), host(2), host(3)}
	var nodes []*service
	for i, at := range hosts[:2] {
		nodes = append(nodes, &service{args: []string{
			"serve", "--name", fmt.Sprintf("node-%d", i), "--policy", policyFile, "--join", hosts[0] + ":7946," + hosts[1] + ":7946",
			"--grpc", at + ":7070", "--http", at + ":7080", "--peer", at + ":7071", "--gossip", at + ":7946", "--admin", at + ":7090",
		}})
	}
	for _, n := range nodes {
		n.start(t, "msg=joining") // each is ready only with the other
	}
	status := ""
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the last status: %s", status)
		}
	})
	healthy := func() bool {
		code, out, problem := command(t, "", "status", "--admin", hosts[0]+":7090,"+hosts[1]+":7090")
		status = out + problem
		return code == 0 && strings.Contains(out, "2 nodes are serving")
	}
	testwait.Until(t, "the cluster", healthy)

	config := write("gateway.yaml", fmt.Sprintf("limiter: [\"%s:7070\", \"%s:7070\"]\ntimeout: 10s\npolicy: policy.yaml\nanonymous: {tier: usual}\nroutes: [{pattern: /vip, tiers: [vip]}]\n", hosts[0], hosts[1]))
	gateway := &service{args: []string{"gateway", "--listen", hosts[2] + ":8080", "--admin", hosts[2] + ":8090", "--upstream", api.URL, "--config", config}}
	gateway.start(t, "msg=ready")

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	l := &load{url: "http://" + hosts[2] + ":8080/"}
	l.start(ctx, 8)
	more := func(what string) {
		t.Helper()
		from := l.passed.Load()
		testwait.Until(t, "requests after "+what, func() bool { return l.passed.Load() > from+100 })
	}
	more("the start")

	write("policy.yaml", tiers+vip("sk_live_old")+vip("sk_live_new"))
	testwait.Until(t, "the new policy", func() bool {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, l.url+"vip", nil)
		req.Header.Set("Authorization", "Bearer sk_live_new")
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
	more("the new policy")
	for _, n := range nodes {
		n.restart(t)
		testwait.Until(t, "the cluster", healthy)
		more("the restart of a node")
	}
	closed := l.refused.Load()
	gateway.restart(t)
	more("the restart of the gateway")
	stop()
	l.wait()
	if closed > 0 {
		t.Errorf("the port was closed %d times before the gateway restarted", closed)
	}
	if len(l.failures) > 0 {
		t.Errorf("of %d requests %d failed:\n%s", l.passed.Load(), len(l.failures), strings.Join(l.failures[:min(10, len(l.failures))], "\n"))
	}
	t.Logf("%d requests passed, %d found the port closed", l.passed.Load(), l.refused.Load())
}
