//go:build gateways

package gateways_test

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

var envoy = &program{
	name:  "envoy",
	files: []string{"envoy.yaml"},
	command: func(path, _ string) *exec.Cmd {
		return exec.Command(path, "-c", "envoy.yaml", "--concurrency", "1",
			"--use-dynamic-base-id", "--log-level", "error")
	},
	failOpen:  edit{"failure_mode_allow: false", "failure_mode_allow: true"},
	tls:       uncommented("envoy.yaml", "# For TLS to the nodes, uncomment this block. Nodes accept only TLS 1.3."),
	sixAtOnce: edit{"max_requests: 1000", "max_requests: 6"},
	byRoute:   uncommented("envoy.yaml", "# Two example routes:"),
	smallAllowance: edit{
		"max_tokens: 20, tokens_per_fill: 10,", "max_tokens: 5, tokens_per_fill: 2,",
		"max_tokens: 1000, tokens_per_fill: 1000,", "max_tokens: 30, tokens_per_fill: 4,",
	},
	cannot: map[string]string{
		"pages":    "lists no pages",
		"token":    "it calls the gRPC port",
		"no token": "it calls the gRPC port",
	},
}

// The file has the rate limit service as a comment, to take the place of external authorization.
func TestEnvoyRateLimitService(t *testing.T) {
	file, err := os.ReadFile("envoy.yaml")
	if err != nil {
		t.Fatal(err)
	}
	start, end := strings.Index(string(file), "- name: envoy.filters.http.ext_authz\n"), strings.Index(string(file), "# Alternative 1:")
	node, api := startNode(t), startAPI(t)
	limiter := before(node.Addr(), node.HTTPAddr(), api.at)
	limiter.edits = []edit{
		uncommented("envoy.yaml", "# To limit API keys this way, replace the two filters above with this filter:"),
		{string(file[start:end]), ""},
	}
	g := envoy.start(t, limiter)
	key := newKey()
	for _, remaining := range []string{"1", "0"} {
		g.send(t, "GET", "/api/items", "", "", "X-Api-Key", key).wants(t, 200, "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", remaining)
	}
	g.send(t, "GET", "/api/items", "", "", "X-Api-Key", key).says(t, 429, limited, "Content-Type", "application/json", "Retry-After", "60")
	keepsResponsesPrivate(t, g)
}

// Istio and Envoy Gateway lack the sample's script, so there the node's headers must be enough.
func TestEnvoyGetsPrivateHeadersFromTheNode(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{envoy}, func(t *testing.T, p *program) {
		node := startNode(t)
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits = []edit{{"then make_private(response:headers()) end", "then end"}}
		a := p.start(t, s).send(t, "GET", "/api/items?cacheable", newKey(), "")
		a.lists(t, "Cache-Control", "max-age=60", "private")
		a.lists(t, "Vary", "Accept-Language", "X-Api-Key")
	})
}

// With the files of envoyproxy/ratelimit Envoy needs no API key.
func TestEnvoyByTheFilesOfRatelimit(t *testing.T) {
	file, err := os.ReadFile("envoy.yaml")
	if err != nil {
		t.Fatal(err)
	}
	start, end := strings.Index(string(file), "- name: envoy.filters.http.ext_authz\n"), strings.Index(string(file), "# Alternative 1:")
	node, api := startNode(t, func(c *server.Config) { c.EnvoyConfig = "ratelimit.yaml" }), startAPI(t)
	limiter := before(node.Addr(), node.HTTPAddr(), api.at)
	limiter.edits = []edit{
		uncommented("envoy.yaml", "# To use such rules, replace the two active filters above with this filter:"),
		{string(file[start:end]), ""},
	}
	g := envoy.start(t, limiter)
	g.send(t, "GET", "/api/items", "", "").wants(t, 200, "X-RateLimit-Limit", "100")
	for _, remaining := range []string{"1", "0"} {
		g.send(t, "GET", "/api/reports/1", "", "").wants(t, 200, "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", remaining)
	}
	g.send(t, "GET", "/api/reports/1", "", "").wants(t, 429, "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "0", "Retry-After", "60")
	for _, same := range []string{
		"/api/reports/1?n=1", "/api/reports/1?", "/api//reports/./1", "/api/reports/%31",
		"/api/Reports/1", "/api/reports/1/", "/api/reports/1.json", "/api/reports;v=1/1", "/api/reports%2F1",
	} {
		g.send(t, "GET", same, "", "").wants(t, 429)
	}
	g.send(t, "GET", "/api/reports/2", "", "").wants(t, 200, "X-RateLimit-Remaining", "1")
}

// The client that envoyproxy/ratelimit comes with is answered as by its own server.
func TestReferenceClient(t *testing.T) {
	program := filepath.Join(t.TempDir(), "client_cmd")
	build := exec.Command("go", "build", "-C", "../../bench/peers/ratelimit", "-o", program, "github.com/envoyproxy/ratelimit/src/client_cmd")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	at, key := startNode(t).Addr(), newKey()
	for i, want := range []string{"overall_code:OK", "overall_code:OK", "overall_code:OVER_LIMIT"} {
		out, err := exec.Command(program, "-dial_string", at, "-domain", "api", "-descriptors", "api_key="+key).CombinedOutput()
		// protobuf's text has one space or two between fields and after names, at random.
		got := strings.ReplaceAll(string(out), " ", "")
		if err != nil || !strings.Contains(got, strings.ReplaceAll(want, " ", "")) {
			t.Errorf("%d: %v: %s, want %s", i, err, out, want)
		}
	}
}

// Behind a Kubernetes Service, an open connection stays with a hung node while new connections,
// including those of the health checks, reach a healthy one.
func TestEnvoyLeavesAHungConnection(t *testing.T) {
	t.Parallel()
	service := startService(t, startNode(t).Addr())
	s := before(service.address, service.address, startAPI(t).at)
	const endpoint = "- endpoint: {address: {socket_address: {address: "
	s.edits = []edit{{endpoint + "127.0.0.2", "# ", endpoint + "127.0.0.3", "# "}}
	g := envoy.start(t, s)
	decided := func() bool { return counted(g.send(t, "GET", "/api/items", newKey(), "").header) }
	testwait.Until(t, "requests are decided", decided)
	service.hang()
	if decided() {
		t.Fatal("a request was decided on a hung connection")
	}
	testwait.Until(t, "requests are decided again", decided)
}

func TestEnvoyReconnectsWhenItsConnectionIsOld(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{envoy}, func(t *testing.T, p *program) {
		for _, edits := range [][]edit{nil, rateLimitService(t)} {
			node := startNode(t, func(c *server.Config) { c.Ports.MaxConnectionAge = 100 * time.Millisecond })
			service := startService(t, node.Addr())
			s := before(service.address, service.address, startAPI(t).at)
			s.edits = edits
			g := p.start(t, s)
			remaining := func() string {
				return g.send(t, "GET", "/api/items", "", "", "X-Api-Key", newKey()).header.Get("X-RateLimit-Remaining")
			}
			testwait.Until(t, "requests are decided", func() bool { return remaining() != "" })
			first := service.connections.Load()
			testwait.Until(t, "Envoy has reconnected many times", func() bool {
				if got := remaining(); got != "1" {
					t.Fatalf("X-RateLimit-Remaining is %q after the first of two requests", got)
				}
				return service.connections.Load() >= first+20
			})
		}
	})
}

// A clusterIP relays connections to a node.
type clusterIP struct {
	address     string
	connections atomic.Int32 // so far
	hangs       atomic.Int32
}

// hang makes the open connections silent.
func (s *clusterIP) hang() { s.hangs.Add(1) }

func startService(t *testing.T, node string) *clusterIP {
	lis, err := net.Listen("tcp", "127.0.0.4:0") // like a ClusterIP, it is no node's IP address
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lis.Close() })
	s := &clusterIP{address: lis.Addr().String()}
	relay := func(caller net.Conn, hangsBefore int32) {
		defer caller.Close()
		conn, err := net.Dial("tcp", node)
		if err != nil {
			return
		}
		defer conn.Close()
		go func() { _, _ = io.Copy(caller, conn) }()
		for data := make([]byte, 4096); err == nil; {
			var n int
			if n, err = caller.Read(data); s.hangs.Load() == hangsBefore {
				_, _ = conn.Write(data[:n])
			}
		}
	}
	go func() {
		for caller, err := lis.Accept(); err == nil; caller, err = lis.Accept() {
			s.connections.Add(1)
			go relay(caller, s.hangs.Load())
		}
	}()
	return s
}

// rateLimitService returns the manual's steps for using the rate limit service.
func rateLimitService(t *testing.T) []edit {
	t.Helper()
	return rateLimitFilter(t, "# To limit API keys this way, replace the two filters above with this filter:")
}

// rateLimitFilter replaces external authorization with the filter in the comment below a heading.
func rateLimitFilter(t *testing.T, heading string) []edit {
	t.Helper()
	file := envoy.read(t)["envoy.yaml"]
	start, end := strings.Index(file, "- name: envoy.filters.http.ext_authz\n"), strings.Index(file, "# Alternative 1:")
	return []edit{uncommented("envoy.yaml", heading), {file[start:end], ""}}
}

// Both of the sample's rate limit filters fail closed, and one line makes them fail open.
func TestEnvoysRateLimitFiltersWithoutNodes(t *testing.T) {
	t.Parallel()
	for _, heading := range []string{
		"# To limit API keys this way, replace the two filters above with this filter:",
		"# To use such rules, replace the two active filters above with this filter:",
	} {
		s := before(freeAddress(t), freeAddress(t), startAPI(t).at)
		s.edits = rateLimitFilter(t, heading)
		envoy.start(t, s).send(t, "GET", "/api/items", "", "", "X-Api-Key", newKey()).says(t, 503, undecided)
		s.edits = append(s.edits, edit{"failure_mode_deny: true", "failure_mode_deny: false"})
		envoy.start(t, s).send(t, "GET", "/api/items", "", "", "X-Api-Key", newKey()).wants(t, 200)
	}
}

// rateLimitServiceWithRetries also gives the filter the retries of external authorization.
func rateLimitServiceWithRetries(t *testing.T) []edit {
	t.Helper()
	authz, alternatives, _ := strings.Cut(envoy.read(t)["envoy.yaml"], "# Alternative 1:")
	metadata := regexp.MustCompile(`\{key: x-envoy-.*\}`).FindAllString(authz, -1)
	own := regexp.MustCompile(`initial_metadata:.*(\n.*\{key: .*)+`).FindString(alternatives)
	own = regexp.MustCompile(`(?m)^( +)# `).ReplaceAllString(own, "$1")
	return append(rateLimitService(t), edit{own, "initial_metadata: [" + strings.Join(metadata, ", ") + "]"})
}

func TestEnvoysRateLimitServiceRepeatsNoCountedCall(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{envoy}, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t, rateLimitService(t)...)
		for _, fault := range []error{errUnknownOutcome, errLost} {
			key := newKey()
			nodes.set(failFirstCall(fault))
			g.send(t, "GET", "/api/items", "", "", "X-Api-Key", key).says(t, 503, undecided)
			g.send(t, "GET", "/api/items", "", "", "X-Api-Key", key).wants(t, 200, "X-RateLimit-Remaining", "0")
		}
	})
}

func TestARunThatEnvoyRetriesTakesOneSlot(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{envoy}, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t)
		for _, fault := range []error{errUnknownOutcome, errLost} {
			key := newKey()
			nodes.set(failFirstCall(fault))
			g.send(t, "POST", "/api/runs/", key, "").wants(t, 200, "X-RateLimit-Remaining", "1")
			g.send(t, "POST", "/api/runs/", key, "").wants(t, 429)
		}
	})
}
