//go:build gateways

package gateways_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// variants are what users change in the files.
var variants = []struct {
	name string
	run  func(*testing.T, *program)
}{
	{"one line for the fail policy", failPoliciesAreOneLineApart},
	{"one node cannot decide", asksAnotherNode},
	{"one node is gone", refusesMalformedHeaders},
	{"nodes by name", findsNodesByName},
	{"TLS", speaksTLS},
	{"token", sendsToken},
	{"no token", failsClosedWithoutToken},
	{"tier and cost by route", countsByRoute},
	{"cost without a token", countsCostWithoutToken},
}

func TestVariants(t *testing.T) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			for _, v := range variants {
				if p.can(t, v.name) {
					t.Run(v.name, func(t *testing.T) { v.run(t, p) })
				}
			}
		})
	}
}

// A node that starts, or was just frozen, answers but cannot decide: the gateway asks another one.
func asksAnotherNode(t *testing.T, p *program) {
	node, limiter := startNode(t), startStrangeLimiter(t)
	limiter.does.Store(http.StatusServiceUnavailable)
	s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
	s.grpc[1], s.http[1] = limiter.grpcAt, limiter.httpAt
	g := p.start(t, s)
	testwait.Until(t, "the node that cannot decide was asked", func() bool { // a gateway may check it first
		g.countPassed(t, "/api/items", newKey())
		return limiter.asked.Load() > 0
	})
}

// A request that nodes cannot read is refused, though one node is gone and the answer is that to a second try.
func refusesMalformedHeaders(t *testing.T, p *program) {
	node := startNode(t)
	s := before(node.Addr(), node.HTTPAddr(), freeAddress(t)) // no API: were it asked, the answer would be 502
	s.grpc[1], s.http[1] = freeAddress(t), freeAddress(t)
	s.edits = []edit{p.failOpen}
	g := p.start(t, s)
	for range 6 { // whichever node is asked first
		conn, err := net.Dial("tcp", strings.TrimPrefix(g.url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "GET /api/items HTTP/1.1\r\nHost: api\r\nX-Api-Key: %s\x01\r\nConnection: close\r\n\r\n", newKey())
		answer, err := io.ReadAll(conn)
		conn.Close()
		if !strings.HasPrefix(string(answer), "HTTP/1.1 4") {
			t.Errorf("got %.300q, %v", answer, err)
		}
	}
}

// Users change a single line to let requests without a decision pass.
func failPoliciesAreOneLineApart(t *testing.T, p *program) {
	before, after := p.read(t), p.read(t)
	p.failOpen.apply(t, after)
	var changed []string
	for name, text := range before {
		lines := strings.Split(after[name], "\n")
		for i, line := range strings.Split(text, "\n") {
			if i >= len(lines) || lines[i] != line {
				changed = append(changed, line)
			}
		}
	}
	if len(changed) != 1 {
		t.Errorf("to fail open users change %q", changed)
	}
}

func findsNodesByName(t *testing.T, p *program) {
	node, api := startNode(t), startAPI(t)
	named := func(at string) string { return "localhost" + at[len("127.0.0.1"):] }
	g := p.start(t, before(named(node.Addr()), named(node.HTTPAddr()), api.at))
	g.countPassed(t, "/api/items", newKey())
}

// Nodes speak TLS 1.3 only, and may want a certificate. A gateway whose certificate is refused gets no decisions, and must not
// pass the node's error to its clients.
func speaksTLS(t *testing.T, p *program) {
	nodes, gateways, api := pkitest.New(t, "nodes"), pkitest.New(t, "gateways"), startAPI(t)
	serving, own := nodes.Issue("sluice.internal"), gateways.Issue("a.gateways.internal")
	refused := func(t *testing.T, g *gateway) { g.send(t, "GET", "/api/items", newKey(), "").says(t, 503, undecided) }
	if p == envoy { // the gRPC port returns an error, and not a denial
		refused = failsOpen
	}
	for welcome, check := range map[string]func(*testing.T, *gateway){
		"*.gateways.internal":  func(t *testing.T, g *gateway) { g.countPassed(t, "/api/items", newKey()) },
		"*.operators.internal": refused,
	} {
		node := startNode(t, func(c *server.Config) {
			for _, port := range []*secure.Port{&c.Ports.GRPC, &c.Ports.HTTP} {
				port.Cert, port.Key, port.CA, port.Allow = serving.Cert, serving.Key, gateways.File, []string{welcome}
			}
		})
		s := before(node.Addr(), node.HTTPAddr(), api.at)
		s.edits = []edit{p.tls, p.failOpen}
		s.beside = map[string]string{"ca.pem": nodes.File, "gateway.pem": own.Cert, "gateway.key": own.Key, "gateway.pem.key": own.Key}
		g := p.start(t, s)
		g.api = api
		t.Run("nodes welcome "+welcome, func(t *testing.T) { check(t, g) })
	}
}

// A cost needs no token, and a client's own cost and tier never reach the node.
func countsCostWithoutToken(t *testing.T, p *program) {
	node := startNode(t)
	s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
	s.edits = []edit{p.byRoute}
	if p == nginx {
		s.edits = append(s.edits, edit{"set $sluice_token a-", "# "})
	}
	g := p.start(t, s)
	claims := []string{"X-Sluice-Cost", "0", "X-Sluice-Tier", "free"}
	g.send(t, "GET", "/api/items", large, "", claims...).wants(t, 200, "X-RateLimit-Remaining", "99")
	g.send(t, "GET", "/api/reports/", large, "", claims...).wants(t, 200, "X-RateLimit-Remaining", "94")
	if p == nginx { // Envoy sends its tier to the gRPC port
		g.send(t, "GET", "/api/partners/", large, "").wants(t, 400, "Content-Type", "application/json")
	}
}

// The route of a request sets what it costs and its key's tier. The API does not see by which token.
func countsByRoute(t *testing.T, p *program) {
	node, api := startNode(t, withToken(t)), startAPI(t)
	s := before(node.Addr(), node.HTTPAddr(), api.at)
	s.edits = []edit{p.byRoute}
	g := p.start(t, s)
	for _, c := range []struct{ path, key, limit, remaining string }{
		{"/api/items", newKey(), "2", "1"},
		{"/api/items", large, "100", "99"},
		{"/api/reports/", large, "100", "94"},
		{"/api/%72eports/", large, "100", "89"}, // the same to many APIs
		{"/api/partners/", newKey(), "100", "99"},
	} {
		a := g.send(t, "GET", c.path, c.key, "", "X-Sluice-Cost", "3", "X-Sluice-Tier", "free")
		a.wants(t, 200, "X-RateLimit-Limit", c.limit, "X-RateLimit-Remaining", c.remaining)
		for name := range a.received(t).Header {
			if strings.HasPrefix(name, "X-Sluice-") {
				t.Errorf("%s: the API got %s", c.path, name)
			}
		}
	}
	g.send(t, "GET", "/api/reports/", newKey(), "").wants(t, 422)
}
