package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
)

// greetingOf runs the command line of a demo, whose default for operators is admin, and returns what the demo prints.
func greetingOf(t *testing.T, admin string, args ...string) string {
	t.Helper()
	root := newRoot()
	demo, _, _ := root.Find([]string{"demo"})
	demo.Flags().Lookup("admin").Value.Set(admin)
	r, w := io.Pipe()
	root.SetOut(w)
	root.SetErr(io.Discard)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); cli.Run(ctx, root, args); w.Close() }()
	t.Cleanup(func() { cancel(); <-done })
	var greeting strings.Builder
	for lines := bufio.NewScanner(r); lines.Scan(); {
		if greeting.WriteString(lines.Text() + "\n"); lines.Text() == "Press Ctrl-C to stop the demo." {
			return greeting.String()
		}
	}
	t.Fatalf("%v ended after %q", args, &greeting)
	return ""
}

// With all its ports taken the demo says what to type, and then the commands that it prints work.
func TestCommandsBesideTheDemo(t *testing.T) {
	t.Parallel()
	taken := clitest.TakenAddress(t)
	_, _, stderr := command(t, "", "demo", "--listen", taken, "--grpc", taken, "--admin", taken)
	_, instead, _ := strings.Cut(stderr, "to use free ports, run: sluice ")
	if instead != "demo --listen=127.0.0.1:0 --grpc=127.0.0.1:0 --admin=127.0.0.1:0\n" {
		t.Fatal(stderr)
	}
	greeting := greetingOf(t, taken, strings.Fields(instead)[:3]...)
	d := demoRun{gateway: regexp.MustCompile(`http://[\d.]+:\d+`).FindString(greeting)}
	for range 11 {
		d.get(t, http.MethodGet, "/verify", "sk_live_demo_free", "").Body.Close()
	}
	for name, want := range map[string]string{"check": "denied", "top": "Free Example", "status": "demo", "inspect": "Free Example"} {
		line := regexp.MustCompile(`(?m)^  sluice (` + name + ` .*--ad.*|` + name + ` --ad.*)$`).FindStringSubmatch(greeting)
		if line == nil {
			t.Fatalf("no %s in %s", name, greeting)
		}
		code, out, stderr := command(t, "", strings.Fields(line[1])...)
		if code != 0 && name != "check" || !strings.Contains(out, want) {
			t.Errorf("%s: %d %s%s", line[1], code, out, stderr)
		}
	}
}

func TestTheDemoHasThePortsThatCommandsAsk(t *testing.T) {
	t.Parallel()
	root := newRoot()
	byDefault := func(name, flag string) string {
		cmd, _, _ := root.Find([]string{name})
		return cmd.Flags().Lookup(flag).DefValue
	}
	for _, c := range [][3]string{{"check", "addr", "grpc"}, {"top", "admin", "admin"}, {"status", "admin", "admin"}, {"inspect", "admin", "admin"}} {
		if asked, has := byDefault(c[0], c[1]), byDefault("demo", c[2]); asked != has {
			t.Errorf("%s asks %s, the demo has %s", c[0], asked, has)
		}
	}
}
