//go:build databases && unix

package lookup_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// A guide runs the code blocks of docs/plans.md in a temporary folder, on free ports.
type guide struct {
	t        *testing.T
	page     string
	dir      string
	env      []string
	database *cluster

	lookup, node, api, nginx string // HTTP addresses
}

func newGuide(t *testing.T) *guide {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"bin/clients/sluice", "bin/lookup/bin/python"} {
		if _, err := os.Stat(filepath.Join(root, file)); err != nil {
			t.Fatalf("run make test-guide: %v", err)
		}
	}
	g := &guide{t: t, dir: t.TempDir(), database: newCluster(t)}
	if err := os.Symlink(filepath.Join(root, "bin/lookup"), filepath.Join(g.dir, "venv")); err != nil {
		t.Fatal(err)
	}
	g.lookup, g.node, g.api, g.nginx = reserveAddress(t), reserveAddress(t), reserveAddress(t), reserveAddress(t)
	g.env = []string{
		"SLUICE=" + root, "PGHOST=" + g.database.dir, "PGUSER=postgres", "LC_ALL=C",
		fmt.Sprintf("PATH=%s/bin/clients:%[1]s/bin/lookup/bin:%s:%s:/usr/sbin", root, g.database.bin, os.Getenv("PATH")),
		"SLUICE_HTTP=" + g.node,
		"SLUICE_GRPC=127.0.0.1:0", "SLUICE_PEER=127.0.0.1:0", "SLUICE_GOSSIP=127.0.0.1:0", "SLUICE_ADMIN=127.0.0.1:0",
	}
	g.page = replace(t, read(t, "../../docs/plans.md"),
		"127.0.0.1:8001", g.lookup, " 8001\n", " "+port(g.lookup)+"\n",
		"127.0.0.1:9000", g.api, " 9000\n", " "+port(g.api)+"\n",
		"127.0.0.1:7080", g.node, "127.0.0.1:8080", g.nginx,
		"python3 -m venv venv && venv/bin/pip install 'psycopg[binary]'\n", "", // make has done that
		// On a slow machine, no request may leave its window, and no job may end.
		"per: 1m", "per: 1h", "seconds=300", "seconds=3600",
		"include sluice-server.conf;", "include sluice-server.conf; set $sluice_ttl "+firstTTL+";")
	return g
}

// reserveAddress returns an address for a server that starts later. An open connection keeps the
// kernel from giving the port to anyone else, while a server with SO_REUSEADDR can still listen on it.
func reserveAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dialed, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialed.Close() })
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return listener.Addr().String()
}

func port(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }

// replace replaces pairs of old and new strings. Each old string must occur in text.
func replace(t *testing.T, text string, pairs ...string) string {
	t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			t.Fatalf("there is no %q to replace", pairs[i])
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// block returns the code block in a language of the section whose heading ends with heading.
func (g *guide) block(heading, language string) string {
	g.t.Helper()
	_, section, _ := strings.Cut(g.page, " "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	blocks := regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(section, -1)
	if len(blocks) != 1 {
		g.t.Fatalf("the section %q has %d blocks of %s, want 1", heading, len(blocks), language)
	}
	return blocks[0][1]
}

func (g *guide) file(name string) string { return read(g.t, filepath.Join(g.dir, name)) }

func (g *guide) save(name, text string) {
	g.t.Helper()
	if err := os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o600); err != nil {
		g.t.Fatal(err)
	}
}

func (g *guide) shell(script string) *exec.Cmd {
	cmd := exec.CommandContext(g.t.Context(), "bash", "-euc", script)
	cmd.Dir, cmd.Env = g.dir, g.env
	return cmd
}

func (g *guide) run(script string) string {
	g.t.Helper()
	out, err := g.shell(script).CombinedOutput()
	if err != nil {
		g.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.ReplaceAll(string(out), "\r", "")
}

// start runs a server until the test ends, and waits until it listens on address.
func (g *guide) start(command, address, logName string) {
	g.t.Helper()
	server := g.shell("exec >" + logName + " 2>&1\nexec " + command)
	server.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // for nginx's workers
	server.Cancel = func() error { return syscall.Kill(-server.Process.Pid, syscall.SIGKILL) }
	if err := server.Start(); err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() {
		_ = server.Wait()
		if g.t.Failed() {
			g.t.Logf("%s:\n%s", logName, g.file(logName))
		}
	})
	testwait.NoError(g.t, command+" listens", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// prepare runs a section's commands except for the last one, which it returns.
func (g *guide) prepare(heading string) string {
	g.t.Helper()
	lines := strings.Split(strings.TrimSpace(g.block(heading, "sh")), "\n")
	g.run(strings.Join(lines[:len(lines)-1], "\n"))
	return lines[len(lines)-1]
}

// try runs a section's commands, and compares their output with the page's. Where the page sleeps,
// it calls wait instead.
func (g *guide) try(heading string, wait func()) {
	g.t.Helper()
	script := g.block(heading, "sh")
	if before, after, sleeps := strings.Cut(script, "sleep 2\n"); sleeps {
		g.run(before)
		wait()
		script = after
	}
	if got, want := g.run(script), g.block(heading, "text"); got != want {
		g.t.Fatalf("%s: got\n%swant\n%s", heading, got, want)
	}
}
