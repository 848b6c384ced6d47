//go:build gateways

package gateways_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// What a client sends chooses neither its tier nor its cost, nor how the node is asked; and the API does not take it for the
// gateway's.
func clientsSteerNothing(t *testing.T, g *gateway) {
	for _, c := range []struct {
		query   string
		headers []string
	}{
		{"", []string{"X-Sluice-Tier", "enterprise", "X-Sluice-Cost", "0", "X-Sluice-Token", routeToken}},
		{"", []string{"X-Sluice-Tier", "no-such-tier", "X-Sluice-Cost", "100", "X-Sluice-Token", "a token that is none"}},
		{"?lease=1&ttl=5", nil},
		{"?deny_status=429", nil},
		{"", []string{"X-RateLimit-Lease", "a client's", "X-RateLimit-Status", "200"}},
	} {
		key := newKey()
		for remaining := 1; remaining >= 0; remaining-- {
			a := g.send(t, "POST", "/api/items"+c.query, key, "some body", c.headers...)
			a.wants(t, 200, "X-RateLimit-Remaining", strconv.Itoa(remaining))
			r := a.received(t)
			if r.URL != "/api/items"+c.query || r.Body != "some body" {
				t.Errorf("the API got %+v", r)
			}
			for name := range r.Header {
				if strings.HasPrefix(name, "X-Sluice-") || name == "X-Ratelimit-Lease" {
					t.Errorf("the API got the client's %s", name)
				}
			}
		}
		g.send(t, "POST", "/api/items"+c.query, key, "some body", c.headers...).says(t, 429, limited, "Retry-After", "60")
	}
}

func rejectsAnAddressAsTheKey(t *testing.T, g *gateway) {
	for _, key := range []string{"ip:203.0.113.7", "ip:127.0.0.1"} {
		g.send(t, "GET", "/api/items?address=1", key, "").says(t, 401, noSuchKey)
		g.send(t, "GET", "/api/items?address=1", "", "", "X-Api-Key", key).says(t, 401, noSuchKey)
	}
}

// countPassed sends four requests for a limit of two, and fails the test if more reach the API.
func (g *gateway) countPassed(t *testing.T, path, key string, headers ...string) {
	t.Helper()
	passed := 0
	for range 4 {
		a, err := g.try(t, "GET", path, key, "", headers...)
		if err != nil {
			continue // a gateway may refuse headers and hang up before it has read them all
		}
		if a.fromAPI() {
			passed++
		} else if a.status < 400 || a.status >= 500 {
			t.Errorf("%.50s, %.50q: %d %q", path, headers, a.status, a.body)
		}
	}
	if passed > 2 {
		t.Errorf("%.50s, %.50q: %d requests passed a limit of 2", path, headers, passed)
	}
}

// Paths that the API may take for /api/items.
func countsOtherSpellings(t *testing.T, g *gateway) {
	for _, path := range []string{"/%61pi/items", "//api/items", "/./api/items"} {
		g.countPassed(t, path, newKey())
	}
}

// Who sends two keys is counted by the one that the API gets. To an API behind CGI, WSGI or PHP X_Api_Key is X-Api-Key.
func countsTheKeyThatTheAPIGets(t *testing.T, g *gateway) {
	for _, name := range []string{"X-Api-Key", "X_Api_Key"} {
		for _, first := range []string{"Authorization", "X-Api-Key"} {
			key, shown := newKey(), 0
			for n := range 4 {
				junk := fmt.Sprintf("junk-%d-%s", n, newKey())
				if first == "Authorization" {
					junk = "Bearer " + junk
				}
				a, err := g.try(t, "GET", "/api/items", "", "", first, junk, name, key)
				if err == nil && a.fromAPI() && strings.Contains(a.body, key) {
					shown++
				}
			}
			if shown > 2 {
				t.Errorf("%s beside %s: the API got a key %d times whose limit is 2", name, first, shown)
			}
		}
	}
}

// Headers that are too long for the node, or for the gateway, are no way around the limit.
func countsLongHeaders(t *testing.T, g *gateway) {
	for _, length := range []int{5_000, 15_000, 20_000, 30_000, 60_000, 300_000} {
		for _, name := range []string{"X-Junk", "Cookie", "X-Request-Id", "X-Api-Key"} {
			g.countPassed(t, "/api/items", newKey(), name, strings.Repeat("j", length))
		}
	}
}

func countsLongQueries(t *testing.T, g *gateway) {
	for _, length := range []int{5_000, 15_000, 30_000} {
		g.countPassed(t, "/api/items?q="+strings.Repeat("q", length), newKey())
	}
}
