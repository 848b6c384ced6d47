//go:build gateways

package gateways_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/overten/sluice/server"
)

// withToken makes a node's HTTP port require routeToken.
func withToken(t *testing.T) func(*server.Config) {
	t.Helper()
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte(routeToken+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return func(c *server.Config) { c.HTTPTokenFile = tokens }
}

// The token is set once for all routes. A gateway can send it before the nodes require it.
func sendsToken(t *testing.T, p *program) {
	for _, node := range []*server.Node{startNode(t, withToken(t)), startNode(t)} {
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits = []edit{p.token}
		g := p.start(t, s)
		g.node = node
		followsContract(t, g)
		clientsSteerNothing(t, g)
		startsRuns(t, g)
	}
}

// Without the right token a gateway doesn't fail open, and a client's copy of the token doesn't help.
func failsClosedWithoutToken(t *testing.T, p *program) {
	node := startNode(t, withToken(t))
	for _, edits := range [][]edit{nil, {p.token, {routeToken, "a-token-that-the-nodes-lack"}}} {
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits = slices.Concat(edits, []edit{p.failOpen})
		g := p.start(t, s)
		for _, path := range []string{"/api/items", "/api/runs/"} {
			g.send(t, "GET", path, newKey(), "").says(t, 503, undecided)
			g.send(t, "GET", path, newKey(), "", "X-Sluice-Token", routeToken).says(t, 503, undecided)
		}
	}
}
