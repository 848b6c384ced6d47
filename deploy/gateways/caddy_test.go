//go:build gateways

package gateways_test

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

var caddy = &program{
	name:  "caddy",
	files: []string{"Caddyfile"},
	command: func(path, folder string) *exec.Cmd {
		c := exec.Command(path, "run", "--adapter", "caddyfile", "--config", filepath.Join(folder, "Caddyfile"))
		c.Env = append(os.Environ(), "HOME="+folder, "XDG_DATA_HOME="+folder, "XDG_CONFIG_HOME="+folder)
		return c
	},
	lateListener: "127.0.0.1:7078", // Caddy starts its servers one after the other, in any order

	failClosed: edit{"import only_in_outage # fail open", "import unavailable # fail open"},
	tls:        edit{"# tls_", "tls_"},
	sixAtOnce:  edit{"max_conns_per_host 128", "max_conns_per_host 6", "700ms", "300ms", "lb_try_duration 1s", "lb_try_duration 200ms", "1000.0", "200.0"}, // the others wait for their turn
	token:      edit{"# vars token", "vars token"},
	byRoute:    edit{"# vars", "vars", "# @reports", "@reports", "# @partners", "@partners"},
	cannot: map[string]string{
		"pages":                  "its file lists none: preflights are the API's to answer",
		"allowance":              "it has no counter for each key",
		passesWhileNodesAreReady: "without an allowance it fails open only in an outage",
	},
}

// Caddy has no allowance, so a request without a decision passes only if no node is ready.
func TestCaddyFailsOpenOnlyInAnOutage(t *testing.T) {
	t.Parallel()
	var limiters [3]*strangeLimiter
	api := startAPI(t)
	s := setup{api: api.at}
	for i := range limiters {
		limiters[i] = startStrangeLimiter(t)
		limiters[i].does.Store(http.StatusServiceUnavailable) // Caddy's passive checks then mark it as failed
		s.http[i] = limiters[i].httpAt
	}
	g := caddy.startWithoutKeysInLog(t, s)
	g.api = api
	for _, limiter := range limiters {
		for range 10 {
			failsClosed(t, g)
		}
		limiter.stop()
	}
	failsOpen(t, g)
	g.send(t, "GET", "/api/items", "", "", "X-Api-Key", newKey()).wants(t, 200) // Caddy itself hides only Authorization in its log
}

func TestCaddyTriesAnotherNodeIfOneDoesNotRespond(t *testing.T) {
	inBothVersions(t, []*program{caddy}, func(t *testing.T, p *program) {
		withoutLastResort := edit{"1000.0 >", "0.0 >"} // which may call the same node again
		g, nodes := p.startWithMockNodes(t, withoutLastResort)
		nodes.set(func(node int, _ callCounts) error { return errorIf(node == 0, errNoResponse) })
		testwait.Until(t, "a call goes to the broken node", func() bool {
			g.sendNewKey(t).wants(t, 200, "X-RateLimit-Remaining", "1")
			return nodes.seen().failed > 0
		})
	})
}

// Nodes that accept connections but never respond are an outage too.
func TestCaddyFailsOpenIfAllNodesAreFrozen(t *testing.T) {
	t.Parallel()
	frozen := listen(t)
	defer frozen.Close()
	api := startAPI(t)
	s := before("", frozen.Addr().String(), api.at)
	s.edits = []edit{{"timeout 3s", "timeout 200ms", "health_timeout 1s", "health_timeout 200ms"}}
	g := caddy.start(t, s)
	g.api = api
	failsOpen(t, g)
}
