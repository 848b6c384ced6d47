//go:build gateways

package gateways_test

import (
	"fmt"
	"strings"
	"testing"
)

// What a client sees is the contract's.
func followsContract(t *testing.T, g *gateway) {
	key := newKey()
	a := g.send(t, "POST", "/api/items?a=1", key, "some body")
	a.wants(t, 200, "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1", "X-RateLimit-Reset", "1800000060", "Retry-After", "",
		"RateLimit-Policy", `"60s";q=2;w=60`, "RateLimit", `"60s";a=1;w=60`)
	if r := a.received(t); r.Method != "POST" || r.URL != "/api/items?a=1" || r.Body != "some body" {
		t.Errorf("the API got %+v", r)
	}
	g.send(t, "GET", "/api/items", key, "").wants(t, 200, "X-RateLimit-Remaining", "0")
	g.send(t, "POST", "/api/items", key, "some body").says(t, 429, limited,
		"Content-Type", "application/json", "Retry-After", "60", "Cache-Control", "no-store",
		"X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "0", "X-RateLimit-Reset", "1800000060",
		"RateLimit-Policy", `"60s";q=2;w=60`, "RateLimit", `"60s";a=0;w=60`, "WWW-Authenticate", "", "X-Should-Retry", "")

	for _, none := range []string{"", "caf\xe9", strings.Repeat("k", 257)} {
		g.send(t, "GET", "/api/items", none, "").says(t, 401, noSuchKey, "Content-Type", "application/json", "Retry-After", "",
			"WWW-Authenticate", `Bearer realm="api"`, "X-RateLimit-Limit", "", "X-RateLimit-Remaining", "")
	}
	usersToken := "Bearer " + strings.Repeat("eyJ.", 100)
	g.send(t, "GET", "/api/items", "", "", "Authorization", usersToken, "X-Api-Key", key).wants(t, 429)
	g.send(t, "GET", "/api/items", suspended, "").says(t, 403, forbidden, "Content-Type", "application/json")
}

// What the API itself answers is not taken for a denial.
func leavesAnswersAlone(t *testing.T, g *gateway) {
	for _, status := range []int{401, 403, 500, 503} {
		a := g.send(t, "GET", fmt.Sprintf("/api/items?status=%d", status), newKey(), "")
		a.wants(t, status, "Retry-After", "", "X-RateLimit-Remaining", "1")
		a.received(t)
	}
}

// A client that waits for X-RateLimit-Reset after the API's own 429 must not get the time of Sluice's limit.
func addsNoLimitToTheAPIs429(t *testing.T, g *gateway) {
	a := g.send(t, "GET", "/api/items?status=429", newKey(), "")
	a.wants(t, 429, "Retry-After", "", "X-RateLimit-Remaining", "", "X-RateLimit-Reset", "")
	a.received(t)
}

func keepsTheLimitOfTheAPIs429(t *testing.T, g *gateway) {
	g.send(t, "GET", "/api/items?status=429", newKey(), "").wants(t, 429, "X-RateLimit-Limit", "999")
}

// Some SDKs sleep for any Retry-After, unless X-Should-Retry tells them not to.
func stopsRetriesOfLongWaits(t *testing.T, g *gateway) {
	g.send(t, "GET", "/api/items", daily, "").wants(t, 200, "X-Should-Retry", "")
	for range 2 { // the second denial may be a remembered one
		g.send(t, "GET", "/api/items", daily, "").wants(t, 429, "X-Should-Retry", "false")
	}
}
