//go:build gateways

package gateways_test

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
)

var haproxy = &program{
	name:  "haproxy",
	files: []string{"haproxy.cfg", "haproxy.lua"},
	command: func(path, folder string) *exec.Cmd {
		return exec.Command(path, "-f", filepath.Join(folder, "haproxy.cfg"))
	},
	failClosed:     edit{"SLUICE_FAIL_CLOSED 0", "SLUICE_FAIL_CLOSED 1"},
	smallAllowance: edit{"KEY_RATE 10", "KEY_RATE 2", "KEY_BURST 20", "KEY_BURST 5", "TOTAL_RATE 1000", "TOTAL_RATE 4", "TOTAL_BURST 1000", "TOTAL_BURST 30"},
	tls:            edit{"# default-server ssl", "default-server ssl"},
	sixAtOnce:      edit{"maxconn 500", "maxconn 2"},
	token:          edit{"# http-request set-var(txn.x_sluice_token)", "http-request set-var(txn.x_sluice_token)"},
	byRoute:        edit{"# http-request set-var", "http-request set-var"},
	cannot:         map[string]string{"pages": "its file lists none: preflights are the API's to answer"},
}

// An error in haproxy.lua is no decision: it does not let requests pass where HAProxy fails closed.
func TestHAProxyFailsClosedAfterLuaErrors(t *testing.T) {
	api, node := startAPI(t), startNode(t)
	s := before(node.Addr(), node.HTTPAddr(), api.at)
	s.edits = []edit{{"core.tcp()", `error("a fault")`}}
	g := haproxy.start(t, s)
	g.api = api
	failsOpen(t, g)
	s.edits = append(s.edits, haproxy.failClosed)
	failsClosed(t, haproxy.start(t, s))
}

// Each thread of HAProxy has its own copy of the script, and all take from the same allowance.
func TestHAProxyThreadsShareTheAllowance(t *testing.T) {
	t.Parallel()
	g := haproxy.startUndecided(t, edit{"global\n", "global\n  nbthread 4\n", "KEY_RATE 10", "KEY_RATE 1", "KEY_BURST 20", "KEY_BURST 100"})
	key, began := newKey(), time.Now()
	var passed atomic.Int32
	var clients sync.WaitGroup
	for range 20 {
		clients.Go(func() {
			for range 20 {
				if a, err := g.try(t, "GET", "/api/items", key, "", "Connection", "close"); err == nil && a.fromAPI() {
					passed.Add(1)
				}
			}
		})
	}
	clients.Wait()
	if n, most := int(passed.Load()), 100+int(time.Since(began).Seconds()); n < 100 || n > most {
		t.Errorf("%d requests passed, want 100 to %d", n, most)
	}
}

// Whoever can read HAProxy's stick tables and maps finds the hash of a key, and neither the key nor a token.
func TestHAProxyStoresOnlyHashes(t *testing.T) {
	t.Parallel()
	stats := freeAddress(t)
	_, statsPort, _ := strings.Cut(stats, ":")
	g, node := haproxy.startRelayed(t, haproxy.byRoute, edit{"global\n", "global\n  stats socket ipv4@localhost:" + statsPort + " level admin\n"})
	denied, undecided := newKey(), newKey()
	g.exhaust(t, denied)
	node.fails.Store(true)
	g.send(t, "GET", "/api/items", undecided, "").wants(t, http.StatusOK)

	for command, key := range map[string]string{"show map /dev/./null": denied, "show table allowances": undecided} {
		conn, err := net.Dial("tcp", stats)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(conn, command)
		out, err := io.ReadAll(conn)
		conn.Close()
		text := strings.ToLower(string(out))
		if err != nil || !strings.Contains(text, fmt.Sprint(policy.HashKey(key))) || strings.Contains(text, key) || strings.Contains(text, routeToken) {
			t.Errorf("%s: %q, %v", command, out, err)
		}
	}
}

// A reload keeps the master's environment, which has the values that the file set before.
func TestHAProxyReloadAppliesChangedSettings(t *testing.T) {
	for name, tt := range map[string]struct {
		env    []string
		change edit
		passed int // of 3 requests
	}{
		"fail closed":     {nil, haproxy.failClosed, 0},
		"allowance":       {nil, edit{"KEY_RATE 10", "KEY_RATE 1", "KEY_BURST 20", "KEY_BURST 1"}, 1},
		"the environment": {[]string{"SLUICE_FAIL_CLOSED=1"}, edit{}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var file string
			control := freeAddress(t)
			p := *haproxy
			p.command = func(path, folder string) *exec.Cmd {
				file = filepath.Join(folder, "haproxy.cfg")
				master := exec.Command(path, "-W", "-S", control, "-f", file)
				master.Env = append(os.Environ(), tt.env...)
				return master
			}
			g := p.startUndecided(t)
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			marker := edit{"  default_backend app", "  http-after-response set-header Reloaded yes\n  default_backend app"}
			if err := os.WriteFile(file, []byte(strings.NewReplacer(append(marker, tt.change...)...).Replace(string(text))), 0o600); err != nil {
				t.Fatal(err)
			}
			// SIGUSR2 would be simpler, but the master ignores it until it has started.
			testwait.Until(t, "the master takes commands", func() bool { return masterResponds(control) })
			conn, err := net.Dial("tcp", control)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			fmt.Fprintln(conn, "reload")
			key, reloaded, passed := newKey(), 0, 0
			began := time.Now()
			testwait.Until(t, "the new process has got three requests", func() bool {
				if a, err := g.try(t, "GET", "/api/items", key, "", "Connection", "close"); err == nil && a.header.Get("Reloaded") != "" {
					if reloaded++; a.fromAPI() {
						passed++
					}
				}
				return reloaded == 3
			})
			if most := tt.passed * (1 + int(time.Since(began).Seconds())); passed < tt.passed || passed > most {
				t.Errorf("%d of 3 requests passed, want %d to %d", passed, tt.passed, most)
			}
		})
	}
}

// masterResponds reports whether HAProxy's master answers a command. An open port is not enough: the
// master executes itself again during startup, which resets the connections made before.
func masterResponds(control string) bool {
	conn, err := net.Dial("tcp", control)
	if err != nil {
		return false
	}
	defer conn.Close()
	fmt.Fprintln(conn, "show version")
	_, err = bufio.NewReader(conn).ReadString('\n')
	return err == nil
}

// HAProxy calls the nodes through a listener of its own, which stops accepting at the global maxconn.
func TestHAProxyAtItsMaxconn(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		frontend string
		status   int
		warns    bool
	}{
		"with room for the calls": {"maxconn 19", http.StatusUnauthorized, false},
		"without room":            {"", http.StatusServiceUnavailable, true},
	} {
		t.Run(name, func(t *testing.T) {
			node := startNode(t)
			s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
			s.edits = []edit{
				{"\nglobal\n", "\nglobal\n  maxconn 40\n  nbthread 1\n", "maxconn 4000", c.frontend + "\n  backlog 100"},
				{"and may_keep_socket()", "and false"}, // each call needs a new connection, as after a pause
				{"  default_backend", "  http-request return status 200 hdr Clients %[fe_conn] content-type text/plain string ok if { path /clients }\n  default_backend"},
			}
			var g *gateway
			t.Cleanup(func() { // runs after HAProxy has ended
				if g != nil && strings.Contains(g.log.String(), "Set maxconn in each frontend") != c.warns {
					t.Errorf("want a warning: %t, got the log %s", c.warns, g.log)
				}
			})
			g = haproxy.start(t, s)
			get := g.connect(t)
			get("/clients")
			for range 45 {
				g.connect(t)
			}
			full := cmp.Or(strings.TrimPrefix(c.frontend, "maxconn "), "40")
			testwait.Until(t, "the frontend is full", func() bool { return get("/clients").header.Get("Clients") == full })
			get("/api/items").wants(t, c.status)
		})
	}
}

// The rules for costs and runs can't match a path that url_dec fails on.
func TestHAProxyRejectsInvalidEscapes(t *testing.T) {
	t.Parallel()
	node := startNode(t)
	g := haproxy.start(t, before(node.Addr(), node.HTTPAddr(), freeAddress(t)))
	g.connect(t)("/api/runs/100%").wants(t, http.StatusBadRequest, "Content-Type", "application/json")
}

// connect opens a connection for the rest of the test. It returns a function that sends a request
// without a key on that connection.
func (g *gateway) connect(t *testing.T) func(path string) answer {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(g.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	responses := bufio.NewReader(conn)
	return func(path string) answer {
		fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: api\r\n\r\n", path)
		resp, err := http.ReadResponse(responses, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return answer{status: resp.StatusCode, header: resp.Header}
	}
}
