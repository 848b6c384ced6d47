package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/admincmd"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// process returns the program as a process of its own, which ends with the test at the latest.
func process(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	shorttest.Skip(t)
	// It would inherit that SIGHUP is ignored, as where nohup runs the tests.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(hangups) })
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), asSluice+"=1")
	return cmd
}

// start runs cmd until a line of its output matches ready, and returns the reader of its output.
func start(t *testing.T, cmd *exec.Cmd, ready string) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	cmd.Stdout, cmd.Stderr = w, w
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	w.Close()
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if strings.Contains(lines.Text(), ready) {
			return r
		}
	}
	t.Fatalf("%v ended without being ready", cmd.Args[1:])
	return nil
}

// services returns the arguments of each command that runs until it is stopped. They use free ports.
func services(t *testing.T) map[string][]string {
	api := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(api.Close)
	// The gateway's limiter is the test's own too: at the default address may be somebody else's node.
	config := filepath.Join(t.TempDir(), "gateway.yaml")
	if err := os.WriteFile(config, []byte("limiter: "+api.Listener.Addr().String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const free = "127.0.0.1:0"
	return map[string][]string{
		"serve":   {"serve", "--name", "a", "--grpc", free, "--http", free, "--peer", free, "--gossip", free, "--admin", free},
		"gateway": {"gateway", "--listen", free, "--upstream", api.URL, "--config", config},
		"demo":    {"demo", "--listen", free, "--grpc", free, "--admin", free},
	}
}

// A service keeps running when the reader of its log has gone, and still drains when it is stopped.
func TestServicesOutliveTheReaderOfTheirLog(t *testing.T) {
	t.Parallel()
	for name, args := range services(t) {
		cmd := process(t, args...)
		start(t, cmd, "msg=ready").Close()
		signalTo(t, cmd, syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// SIGHUP never ends a service without a drain, however often it comes. A demo ends in good order when its terminal is
// closed.
func TestHangupKillsNoService(t *testing.T) {
	t.Parallel()
	for name, args := range services(t) {
		cmd := process(t, args...)
		out := start(t, cmd, "msg=ready")
		var rest bytes.Buffer
		read := make(chan struct{})
		go func() { defer close(read); _, _ = io.Copy(&rest, out) }()
		signalTo(t, cmd, syscall.SIGHUP)
		signalTo(t, cmd, syscall.SIGHUP)
		if name != "demo" {
			signalTo(t, cmd, syscall.SIGTERM)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		<-read
		if !strings.Contains(rest.String(), "msg=stopped") {
			t.Errorf("%s did not end in order:\n%s", name, &rest)
		}
	}
}

func signalTo(t *testing.T, cmd *exec.Cmd, s syscall.Signal) {
	t.Helper()
	if err := cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Error(err)
	}
}

// A reader that does not read the log keeps a node neither from answering nor from leaving its cluster. When the
// reader continues, it gets all lines.
func TestANodeGoesOnWhileNobodyReadsItsLog(t *testing.T) {
	t.Parallel()
	stderr, errWriter := io.Pipe()
	root := newRoot()
	root.SetOut(io.Discard)
	root.SetErr(errWriter)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan int, 1)
	go func() {
		done <- cli.Run(ctx, root, services(t)["serve"])
		errWriter.Close()
	}()
	var node string
	lines := bufio.NewScanner(stderr)
	for node == "" && lines.Scan() {
		if m := regexp.MustCompile(`msg=ready grpc=(\S+)`).FindStringSubmatch(lines.Text()); m != nil {
			node = m[1]
		}
	}
	if code, _, errOut := command(t, "", "check", "--addr", node, "--key", "k"); code != 0 {
		t.Errorf("check: %d %s", code, errOut)
	}
	cancel()
	testwait.Until(t, "the node closes its port while nobody reads its log", func() bool {
		conn, err := net.Dial("tcp", node)
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	rest, _ := io.ReadAll(stderr)
	if code := <-done; code != 0 || !regexp.MustCompile(`(?s)shutting down.*msg=stopped`).Match(rest) {
		t.Errorf("exit code %d, the log ends with\n%s", code, rest)
	}
}

// Commands connect to nodes directly, even if the environment names a proxy.
func TestNodesAreNotAskedThroughAProxy(t *testing.T) {
	t.Parallel()
	proxy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the proxy was asked for %s", r.Host)
	}))
	defer proxy.Close()
	d := startDemo(t)
	admin := (&clitest.Cluster{}).Serve(t)
	for _, args := range [][]string{{"check", "--key", "sk_live_demo_free", "--addr", d.node}, {"status", "--admin", admin}} {
		// No proxy is ever asked for localhost, but for it in capitals.
		last := len(args) - 1
		args[last] = strings.Replace(args[last], "127.0.0.1", "LOCALHOST", 1)
		cmd := process(t, append(args, "--timeout", clitest.Patience)...)
		cmd.Env = append(cmd.Env, "HTTPS_PROXY="+proxy.URL, "NO_PROXY=")
		out, err := cmd.CombinedOutput()
		if exit := (*exec.ExitError)(nil); err != nil && (!errors.As(err, &exit) || args[0] == "check" || exit.ExitCode() == admincmd.ExitUnreachable) {
			t.Errorf("%v: %v %s", args, err, out)
		}
	}
}
