//go:build gateways

package gateways_test

import (
	"encoding/json"
	"net"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// simplePrograms returns the proxies with the files of simple/, which forward to sluice gateway.
func simplePrograms(t *testing.T) []*program {
	t.Helper()
	simple := withFilesIn(t, "simple", caddy, haproxy, traefik)
	for _, p := range simple {
		p.sluice = sluiceBinary(t)
	}
	return simple
}

// sluiceFailsOpen is the line that users change in simple/gateway.yaml.
var sluiceFailsOpen = edit{"\nfail: closed\n", "\nfail: open\n"}

// startSluiceGateway starts sluice gateway for the simple setup, and returns its address.
func startSluiceGateway(t *testing.T, sluice string, s setup) string {
	t.Helper()
	s.edits = s.sluiceEdits
	s.listener = freeAddress(t)
	s.sluiceGateway = s.listener
	p := &program{name: "sluice gateway", path: sluice, files: []string{"simple/gateway.yaml"}}
	p.command = func(path, _ string) *exec.Cmd {
		cmd := exec.Command(path, "gateway", "--listen", s.listener, "--upstream", "http://"+s.api, "--config", p.files[0])
		cmd.Env = environment()
		return cmd
	}
	p.start(t, s)
	return s.listener
}

func TestSimpleSetup(t *testing.T) {
	t.Parallel()
	inBothVersions(t, simplePrograms(t), func(t *testing.T, p *program) {
		node, api := startNode(t), startAPI(t)
		s := before(node.Addr(), node.HTTPAddr(), api.at)
		g := p.startWithoutKeysInLog(t, s)
		g.api = api
		for name, run := range map[string]func(*testing.T, *gateway){
			"client's address":    passesClientAddress,
			"API's errors":        leavesAnswersAlone,
			"API's 429":           addsNoLimitToTheAPIs429,
			"API's own limit":     keepsTheLimitOfTheAPIs429,
			"two keys":            countsTheKeyThatTheAPIGets,
			"nothing is repeated": repeatsNothing,
			"host":                passesHost,
			"uploads":             passesUploads,
			"WebSocket":           passesWebSockets,
			"other upgrades":      passesNoOtherUpgrades,
			"event stream":        passesEventsAtOnce,
			"1xx responses":       keepsHeadersAfter1xx,
			"preflights":          passesPreflights,
			"API's own CORS":      exposesHeadersNextToTheAPIs,
			"long waits":          stopsRetriesOfLongWaits,
		} {
			t.Run(name, func(t *testing.T) { run(t, g) })
		}
	})
}

// Without nodes the simple setup fails closed. One line makes it fail open, up to the allowance.
func TestSimpleSetupWithoutNodes(t *testing.T) {
	t.Parallel()
	p := simplePrograms(t)[0]
	s := before(freeAddress(t), freeAddress(t), startAPI(t).at)
	p.start(t, s).send(t, "GET", "/api/items", newKey(), "").says(t, 503, undecided)

	s.sluiceEdits = []edit{sluiceFailsOpen, {"timeout: 1s", "timeout: 1ms"}} // saves time
	c, key := newTally(p.start(t, s)), newKey()
	for range 3 * keyAllowance.burst {
		if c.send(t, "GET", c.path, key, "").fromAPI() {
			c.passed++
		}
	}
	c.wantsAtLeast(t, keyAllowance.burst)
	c.wantsWithin(t, keyAllowance)
}

// The API learns where a request came from, whatever the client claims.
func passesClientAddress(t *testing.T, g *gateway) {
	const address = "127.0.0.9"
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}
	client := http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	r, err := http.NewRequestWithContext(t.Context(), "GET", g.url+"/api/items", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header = http.Header{
		"X-Api-Key": {"without-a-prefix"}, "X-Forwarded-For": {"203.0.113.7"},
		"X-Forwarded-Proto": {"https"}, "X-Forwarded-Host": {"other.example"},
	}
	resp, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var seen received
	if err := json.NewDecoder(resp.Body).Decode(&seen); err != nil {
		t.Fatal(err)
	}
	got := slices.Concat(seen.Header["X-Forwarded-For"], seen.Header["X-Forwarded-Proto"], seen.Header["X-Forwarded-Host"])
	if want := []string{address + ", 127.0.0.1", "http", strings.TrimPrefix(g.url, "http://")}; !slices.Equal(got, want) {
		t.Errorf("the API got %q, want %q", got, want)
	}
}

// Behind a load balancer, each client without a key has its own limit. Nobody else can choose an address.
func TestSimpleSetupBehindALoadBalancer(t *testing.T) {
	t.Parallel()
	const balancer, stranger = "127.0.0.8", "127.0.0.9"
	edits := map[string][]edit{
		"caddy":   {{"# trusted_proxies", "trusted_proxies", "10.0.0.0/8", balancer + "/32"}},
		"traefik": {{"# forwardedHeaders", "forwardedHeaders", "10.0.0.0/8", balancer + "/32"}},
		"haproxy": {{"http-request ", "# ", "# option forwardfor", "option forwardfor"}},
	}
	inBothVersions(t, simplePrograms(t), func(t *testing.T, p *program) {
		node := startNode(t)
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits, s.sluiceEdits = edits[p.name], []edit{{"[127.0.0.1/32]", "[127.0.0.1/32, " + balancer + "/32]"}}
		g := p.start(t, s)
		for i, c := range []struct{ from, claimed, remaining string }{
			{balancer, "203.0.113.1", "59"}, {balancer, "203.0.113.2", "59"}, {balancer, "203.0.113.1", "58"},
			{stranger, "203.0.113.3", "59"}, {stranger, "203.0.113.4", "58"},
		} {
			dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.from)}}
			client := http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
			r, _ := http.NewRequestWithContext(t.Context(), "GET", g.url+"/api/items", nil)
			r.Header.Set("X-Forwarded-For", c.claimed)
			resp, err := client.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if got := resp.Header.Get("X-RateLimit-Remaining"); got != c.remaining {
				t.Errorf("request %d: %q remain, want %s", i+1, got, c.remaining)
			}
		}
	})
}

// The manual's snippets are parts of the files that the tests run.
func TestManualShowsTheFiles(t *testing.T) {
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for _, c := range []struct{ page, text, file string }{
		{"caddy.md", "127.0.0.1:8081", "simple/Caddyfile"},
		{"haproxy.md", "127.0.0.1:8081", "simple/haproxy.cfg"},
		{"traefik.md", "127.0.0.1:8081", "simple/traefik.yaml"},
		{"caddy.md", "/v1/auth", "forward-auth/Caddyfile"},
		{"traefik.md", "/v1/auth", "forward-auth/traefik.yaml"},
	} {
		snippet := recipe(t, "../../docs/gateways/"+c.page, c.text)
		file := (&program{files: []string{c.file}}).read(t)[c.file]
		if !strings.Contains(words(file), words(snippet)) {
			t.Errorf("%s lacks the manual's snippet %q", c.file, snippet)
		}
	}
}
