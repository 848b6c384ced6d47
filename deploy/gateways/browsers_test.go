//go:build gateways

package gateways_test

import (
	"slices"
	"strings"
	"testing"
)

// A browser asks without the key whether its page may send a request. That passes, whether the gateway answers or the API;
// an OPTIONS with a key counts like all else.
func passesPreflights(t *testing.T, g *gateway) {
	for range 3 {
		a := g.send(t, "OPTIONS", "/api/items", "", "", "Origin", "https://other.example", "Access-Control-Request-Method", "POST")
		if a.status != 200 && a.status != 204 {
			t.Errorf("a preflight: %d %q", a.status, a.body)
		}
	}
	g.send(t, "OPTIONS", "/api/items", "", "").wants(t, 401)
	g.send(t, "GET", "/api/items", "", "", "Access-Control-Request-Method", "GET", "X-Forwarded-Method", "OPTIONS").wants(t, 401)
	for _, header := range []string{"Authorization", "X-Api-Key"} {
		key := newKey()
		if header == "Authorization" {
			key = "Bearer " + key
		}
		g.countPassed(t, "/api/items", "", header, key) // uses the limit up
		g.send(t, "OPTIONS", "/api/items", "", "", header, key, "Access-Control-Request-Method", "POST").says(t, 429, limited)
	}
}

// Pages that the file lists may call the API from a browser, and read denials; others may not, unless the API lets them.
func letsPagesReadDenials(t *testing.T, g *gateway) {
	for origin, listed := range map[string]string{"https://app.example": "https://app.example", "https://other.example": ""} {
		a := g.send(t, "OPTIONS", "/api/preflight", "", "", "Origin", origin,
			"Access-Control-Request-Method", "POST", "Access-Control-Request-Headers", "authorization")
		a.wants(t, a.status, "Access-Control-Allow-Origin", listed)
		if listed != "" {
			a.wants(t, 204, "Access-Control-Allow-Headers", "authorization")
		}
		key := newKey()
		for _, c := range []struct {
			query, page string
			status      int
		}{{"", listed, 200}, {"?readable", "*", 200}, {"", listed, 429}} {
			a := g.send(t, "GET", "/api/items"+c.query, key, "", "Origin", origin)
			a.wants(t, c.status, "Access-Control-Allow-Origin", c.page)
			a.exposes(t, "X-RateLimit-Remaining", "Retry-After")
		}
	}
}

// If the API allows an origin, its scripts can read the rate limit headers as well as the API's.
func exposesHeadersNextToTheAPIs(t *testing.T, g *gateway) {
	for _, expect := range [][]string{nil, {"Expect", "100-continue"}} {
		a := g.send(t, "POST", "/api/items?readable", newKey(), "some body", append(expect, "Origin", "https://other.example")...)
		a.wants(t, 200, "Access-Control-Allow-Origin", "*")
		a.exposes(t, "X-Total", "X-RateLimit-Limit", "X-RateLimit-Remaining", "X-RateLimit-Reset", "X-Request-Id")
	}
}

// exposes fails the test unless Access-Control-Expose-Headers lists the names.
func (a answer) exposes(t *testing.T, names ...string) {
	t.Helper()
	list := strings.Join(a.header.Values("Access-Control-Expose-Headers"), ",")
	exposed := strings.Split(strings.ToLower(strings.ReplaceAll(list, " ", "")), ",")
	for _, name := range names {
		if !slices.Contains(exposed, strings.ToLower(name)) {
			t.Errorf("a response with status %d exposes %q, but not %s", a.status, list, name)
		}
	}
}
