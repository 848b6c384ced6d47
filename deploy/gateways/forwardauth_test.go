//go:build gateways

package gateways_test

import (
	"strings"
	"testing"
)

// snippetPrograms returns the proxies with the files of forward-auth/.
func snippetPrograms(t *testing.T) []*program {
	t.Helper()
	return withFilesIn(t, "forward-auth", caddy, traefik)
}

// The nodes trust the proxy's token, so a client's tier and cost would apply if they got through.
func TestForwardAuth(t *testing.T) {
	t.Parallel()
	inBothVersions(t, snippetPrograms(t), func(t *testing.T, p *program) {
		node, api := startNode(t, withToken(t)), startAPI(t)
		s := before(node.Addr(), node.HTTPAddr(), api.at)
		s.edits = []edit{{"TOKEN", routeToken}}
		g := p.startWithoutKeysInLog(t, s)
		g.api = api
		for name, run := range map[string]func(*testing.T, *gateway){
			"denials":             passesDenialsOn,
			"forged headers":      ignoresForgedHeaders,
			"shared caches":       keepsOutOfSharedCaches,
			"an address as a key": rejectsAnAddressAsTheKey,
			"two keys":            countsTheKeyThatTheAPIGets,
			"other spellings":     countsOtherSpellings,
			"long headers":        countsLongHeaders,
			"long query":          countsLongQueries,
			"nothing is repeated": repeatsNothing,
			"host":                passesHost,
			"uploads":             passesUploads,
			"other upgrades":      passesNoOtherUpgrades,
			"event stream":        passesEventsAtOnce,
		} {
			t.Run(name, func(t *testing.T) { run(t, g) })
		}
		if p.name == "caddy" { // Traefik can't remove only some values of Upgrade
			t.Run("WebSocket", func(t *testing.T) { passesWebSockets(t, g) })
		}
	})
}

func passesDenialsOn(t *testing.T, g *gateway) {
	key := newKey()
	for range 2 {
		r := g.send(t, "POST", "/api/items?a=1", key, "some body").received(t)
		if r.Method != "POST" || r.URL != "/api/items?a=1" || r.Body != "some body" {
			t.Errorf("the API got %+v", r)
		}
	}
	g.send(t, "POST", "/api/items", key, "some body").says(t, 429, limited,
		"Content-Type", "application/json", "Retry-After", "60", "X-RateLimit-Remaining", "0")
	g.send(t, "GET", "/api/items", "", "").says(t, 401, noSuchKey)
	g.send(t, "GET", "/api/items", suspended, "").says(t, 403, forbidden)
	g.send(t, "OPTIONS", "/api/items", "", "", "Access-Control-Request-Method", "GET").wants(t, 401)
}

// Whatever a client sends, its key gets two requests, and the API sees none of Sluice's request
// headers.
func ignoresForgedHeaders(t *testing.T, g *gateway) {
	for query, headers := range map[string][]string{
		"?tier":            {"X-Sluice-Tier", "enterprise", "X_Sluice_Tier", "enterprise"},
		"?cost":            {"X-Sluice-Cost", "0", "X_Sluice_Cost", "0"},
		"?token":           {"X-Sluice-Token", "the client's"},
		"?lease=1&ttl=5s":  {"X-RateLimit-Lease", "the client's"},
		"?deny_status=403": {"X-Sluice-Would-Deny", "the client's"},
		"?dry-run":         {"X-Sluice-Dry-Run", "1"},
		"?scoped=1":        {"X-Sluice-Scope", "other"},
		"?idempotent":      choosesKey,
	} {
		key := newKey()
		for range 2 {
			for name := range g.send(t, "GET", "/api/items"+query, key, "", headers...).received(t).Header {
				if strings.HasPrefix(name, "X-Sluice-") || name == "X-Ratelimit-Lease" {
					t.Errorf("%s: the API got %s", query, name)
				}
			}
		}
		g.send(t, "GET", "/api/items"+query, key, "", headers...).says(t, 429, limited)
	}
}

func keepsOutOfSharedCaches(t *testing.T, g *gateway) {
	for _, query := range []string{"?cacheable", "?cacheable&hints"} {
		a := g.send(t, "GET", "/api/items"+query, newKey(), "")
		a.wants(t, 200, "CDN-Cache-Control", "")
		a.lists(t, "Cache-Control", "private")
	}
	cache := startCache(t, strings.TrimPrefix(g.url, "http://"))
	cache.send(t, "GET", "/api/items?cacheable", "", "", "X-Api-Key", newKey()).received(t)
	cache.send(t, "GET", "/api/items?cacheable", "", "").wants(t, 401)
}

func TestForwardAuthFailsClosed(t *testing.T) {
	t.Parallel()
	inBothVersions(t, snippetPrograms(t), func(t *testing.T, p *program) {
		api, undeciding := startAPI(t), startStrangeLimiter(t)
		undeciding.does.Store(503)
		for name, node := range map[string]string{
			"no node":     freeAddress(t),
			"no decision": undeciding.httpAt,
			"wrong token": startNode(t, withToken(t)).HTTPAddr(),
		} {
			g := p.startWithoutKeysInLog(t, before("", node, api.at))
			a := g.send(t, "GET", "/api/items", "", "", "X-Api-Key", newKey(), "X-Sluice-Token", routeToken)
			if a.status < 500 || len(api.requests("/api/items")) > 0 {
				t.Errorf("%s: got %d %q", name, a.status, a.body)
			}
		}
	})
}

func TestForwardAuthHidesADryRunFromClients(t *testing.T) {
	t.Parallel()
	inBothVersions(t, snippetPrograms(t), func(t *testing.T, p *program) {
		g := p.start(t, before("", startDryRunNode(t).HTTPAddr(), startAPI(t).at))
		g.send(t, "GET", "/api/items", newKey(), "").wants(t, 200, "X-Sluice-Dry-Run", "", "X-RateLimit-Limit", "999")
	})
}

// Nodes without a token file ignore the snippet's placeholder.
func TestForwardAuthWorksUnchanged(t *testing.T) {
	t.Parallel()
	inBothVersions(t, snippetPrograms(t), func(t *testing.T, p *program) {
		passesDenialsOn(t, p.start(t, before("", startNode(t).HTTPAddr(), startAPI(t).at)))
	})
}

// Traefik has no such setting, and waits for 30 seconds.
func TestCaddyGivesUpOnAHungNode(t *testing.T) {
	t.Parallel()
	inBothVersions(t, withFilesIn(t, "forward-auth", caddy), func(t *testing.T, p *program) {
		g := p.start(t, before("", startStrangeLimiter(t).httpAt, startAPI(t).at))
		g.send(t, "GET", "/api/items", newKey(), "").wants(t, 504)
	})
}

// Caddy runs a route block before respond, so a block that forwarded the request would skip this rule.
func TestCaddyKeepsTheSitesOwnRules(t *testing.T) {
	t.Parallel()
	inBothVersions(t, withFilesIn(t, "forward-auth", caddy), func(t *testing.T, p *program) {
		s := before("", startNode(t).HTTPAddr(), startAPI(t).at)
		s.edits = []edit{{"\troute {", "\trespond /api/internal/* 403\n\troute {"}}
		p.start(t, s).send(t, "GET", "/api/internal/", newKey(), "").wants(t, 403)
	})
}
