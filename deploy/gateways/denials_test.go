//go:build gateways

package gateways_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"reflect"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

// remembering are the gateways that remember denials, with the edit that gives /api/reports/ the meter search in place of a cost.
var remembering = map[*program]edit{
	haproxy: {"int(5)", "str(0;search=1)"},
	traefik: {`X-Sluice-Cost: "5"`, `X-Sluice-Cost: "0;search=1"`},
}

func TestRememberedDenials(t *testing.T) {
	for p, meter := range remembering {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			g, node := p.startRelayed(t, p.byRoute, meter)
			for _, c := range []struct {
				name string
				run  func(*testing.T, *gateway, *relay)
			}{
				{"look like the node's", repeatsDenials},
				{"have the request's own id", repeatsWithOwnID},
				{"deny no other key", deniesNoOtherKey},
				{"deny no other route", deniesNoOtherRoute},
				{"are rechecked", rechecksDenials},
				{"outlive an outage", deniesInOutage},
				{"count down to a retry", countsDownToARetry},
				{"end with their wait", endsDenials},
			} {
				node.fails.Store(false)
				node.wait.Store(0)
				t.Run(c.name, func(t *testing.T) { c.run(t, g, node) })
			}
		})
	}
}

// A relay stands between a gateway and a node, counts the calls, and can change their outcome.
type relay struct {
	calls   atomic.Int64
	fails   atomic.Bool            // no call gets a decision
	wait    atomic.Int32           // if not 0, the Retry-After of denials
	forgets atomic.Pointer[string] // a key that the node treats as unused
}

func (p *program) startRelayed(t *testing.T, edits ...edit) (*gateway, *relay) {
	t.Helper()
	node, r := startNode(t, withToken(t)), new(relay)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node.HTTPAddr()})
	proxy.ModifyResponse = func(resp *http.Response) error {
		if wait := r.wait.Load(); wait != 0 && resp.Header.Get("Retry-After") != "" {
			resp.Header.Set("Retry-After", fmt.Sprint(wait))
		}
		return nil
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, call *http.Request) {
		if isCheck(call) {
			r.calls.Add(1)
			if r.fails.Load() {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
		}
		if key := r.forgets.Load(); key != nil && call.Header.Get("Authorization") == "Bearer "+*key {
			call.Header.Set("Authorization", "Bearer "+newKey())
		}
		call.Header.Set("X-Sluice-Token", routeToken) // only the files with byRoute send it
		proxy.ServeHTTP(w, call)
	}))
	t.Cleanup(server.Close)
	s := before(node.Addr(), server.Listener.Addr().String(), startAPI(t).at)
	s.edits = edits
	return p.startWithoutKeysInLog(t, s), r
}

// exhaust uses up a key's limit of two, and returns the node's denial.
func (g *gateway) exhaust(t *testing.T, key string) answer {
	t.Helper()
	for range 2 {
		g.send(t, "GET", "/api/items", key, "").wants(t, 200)
	}
	a := g.send(t, "GET", "/api/items", key, "", "X-Request-Id", "first")
	a.says(t, 429, limited)
	return a
}

// New connections reach all of HAProxy's threads. The node's clock stands still, so its denials are all the same.
func repeatsDenials(t *testing.T, g *gateway, node *relay) {
	key, began := newKey(), time.Now()
	first := g.exhaust(t, key)
	first.header.Del("Date")
	calls := node.calls.Load()
	for range 5 {
		for _, headers := range spellings(key) {
			a := g.send(t, "GET", "/api/items", "", "", append(headers, "X-Request-Id", "first", "Connection", "close")...)
			a.header.Del("Date")
			if !reflect.DeepEqual(a, first) {
				t.Fatalf("%q: got %v, want %v", headers, a, first)
			}
		}
	}
	if n, elapsed := node.calls.Load()-calls, time.Since(began); n > int64(elapsed/time.Second) {
		t.Errorf("%d calls in %v, want one a second", n, elapsed)
	}
}

func repeatsWithOwnID(t *testing.T, g *gateway, _ *relay) {
	for _, key := range []string{newKey(), newKey() + "_of_16_bytes"} {
		g.exhaust(t, key)
		seen := map[string]bool{"first": true}
		for _, sent := range []string{"second", "", "", "not valid", strings.Repeat("i", 129), key, "id." + key} {
			a := g.send(t, "GET", "/api/items", key, "", "X-Request-Id", sent)
			id := a.header.Get("X-Request-Id")
			a.says(t, 429, limited, "X-Request-Id", id)
			keeps := contract.ValidRequestID(sent) && !contract.TellsKey(sent, key)
			if (id == sent) != keeps || seen[id] || !contract.ValidRequestID(id) {
				t.Errorf("sent the id %q, and got %q", sent, id)
			}
			seen[id] = true
		}
	}
}

func deniesNoOtherKey(t *testing.T, g *gateway, _ *relay) {
	key := newKey() + "_é"
	g.exhaust(t, key)
	for _, other := range []string{key + "a", key[1:], strings.ToUpper(key)} {
		g.send(t, "GET", "/api/items", other, "").wants(t, 200)
	}
	for _, headers := range [][]string{
		{"Authorization", key},
		{"Authorization", "Bearer" + key},
		{"Authorization", "Bearer " + key + " more"},
		{"Authorization", "Bearer " + key, "Authorization", "Bearer " + key},
		{"Authorization", "Bearer " + key, "X-Api-Key", newKey()},
		{"Authorization", "Bearer " + newKey(), "X-Api-Key", key},
		{"X-Api-Key", key, "X-Api-Key", key},
		{"X-Api-Key", key + "\u00a0"},
	} {
		if a := g.send(t, "GET", "/api/items", "", "", headers...); a.status != 401 {
			t.Errorf("%q: got %d, want 401", headers, a.status)
		}
	}
}

func deniesNoOtherRoute(t *testing.T, g *gateway, _ *relay) {
	key := newKey()
	g.exhaust(t, key)
	g.send(t, "GET", "/api/partners/", key, "").wants(t, 200, "X-RateLimit-Limit", "100")
	g.send(t, "GET", "/api/reports/", key, "").wants(t, 200)

	// The denial of a meter shows the requests that are left, which other routes change.
	key = newKey()
	g.send(t, "GET", "/api/reports/", key, "").wants(t, 200)
	first := g.send(t, "GET", "/api/reports/", key, "")
	g.send(t, "GET", "/api/reports/", key, "").says(t, 429, first.body, "X-RateLimit-Remaining", "2")
	g.send(t, "GET", "/api/items", key, "").wants(t, 200)
	g.send(t, "GET", "/api/reports/", key, "").says(t, 429, first.body, "X-RateLimit-Remaining", "1")
}

// A key that was reset is served long before its wait is over, and then its denial is forgotten.
func rechecksDenials(t *testing.T, g *gateway, node *relay) {
	key := newKey()
	node.wait.Store(3600)
	g.exhaust(t, key)
	node.forgets.Store(&key)
	testwait.Until(t, "the key is served", func() bool { return g.send(t, "GET", "/api/items", key, "").status == 200 })
	node.fails.Store(true)
	g.send(t, "GET", "/api/items", key, "").wants(t, 200)
}

func deniesInOutage(t *testing.T, g *gateway, node *relay) {
	key, lacksSlot, began := newKey(), newKey(), time.Now()
	g.exhaust(t, key)
	g.send(t, "POST", "/api/runs/", key, "").says(t, 429, limited)
	g.send(t, "POST", "/api/runs/", lacksSlot, "").wants(t, 200)
	g.send(t, "POST", "/api/runs/", lacksSlot, "").wants(t, 429)

	node.fails.Store(true)
	g.send(t, "POST", "/api/runs/", lacksSlot, "").wants(t, 200)
	testwait.Until(t, "the wait counts down", func() bool {
		a := g.send(t, "GET", "/api/items", key, "", "Connection", "close")
		wait, _ := strconv.Atoi(a.header.Get("Retry-After"))
		a.says(t, 429, limited, "X-RateLimit-Remaining", "0", "X-RateLimit-Reset", "1800000060", "RateLimit", fmt.Sprintf(`"60s";a=0;w=%d`, wait))
		if least := 60 - int(time.Since(began)/time.Second); wait < least {
			t.Fatalf("Retry-After is %d, want at least %d", wait, least)
		}
		return wait < 60
	})
	g.send(t, "POST", "/api/runs/", key, "").says(t, 429, limited)
}

// Retry-After: 1 may stand for a millisecond, so the next request is the node's to decide.
func endsDenials(t *testing.T, g *gateway, node *relay) {
	node.wait.Store(1)
	refilled, key := newKey(), newKey()
	g.exhaust(t, refilled)
	node.forgets.Store(&refilled)
	g.send(t, "GET", "/api/items", refilled, "").wants(t, 200)

	g.exhaust(t, key)
	node.fails.Store(true)
	testwait.Until(t, "the key is served", func() bool { return g.send(t, "GET", "/api/items", key, "").status == 200 })
}

// beforeAllowance is the last release whose configurations have no allowance.
const beforeAllowance = "00633dd"

// Users who replace only the script or the plugins keep their configuration. They get remembered denials, and no allowance.
func TestReleasedConfigurationsWork(t *testing.T) {
	for p := range remembering {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			g, node := p.configuredAsIn(t, beforeAllowance).startRelayed(t)
			followsContract(t, g)
			repeatsDenials(t, g, node)
			node.fails.Store(true)
			key := newKey()
			for range 3 * keyAllowance.burst {
				g.send(t, "GET", "/api/items", key, "").wants(t, 200)
			}
		})
	}
}

// beforeOwnCORS is the last release whose HAProxy configuration has no rule for an API's own CORS headers.
const beforeOwnCORS = "a6f9c3d4"

// The configurations of all releases after the first pass the basic cases with today's script and plugins.
func TestLaterReleasedConfigurationsWork(t *testing.T) {
	for _, commit := range releases(t)[1:] {
		for p := range remembering {
			t.Run(p.name+"/"+commit, func(t *testing.T) {
				t.Parallel()
				released := p.configuredAsIn(t, commit)
				released.cannot = maps.Clone(p.cannot)
				if p == haproxy {
					released.cannot[privateResponses] = "that takes rules which the configurations up to 0.6.0 lack"
				}
				if p == haproxy && commit == beforeOwnCORS {
					released.cannot["API's own CORS"] = "that takes a rule which the configuration of 0.2.0 lacks"
				}
				released.runCases(t)
			})
		}
	}
}

// configuredAsIn returns the program with the configuration of a commit, and today's script or plugins.
func (p *program) configuredAsIn(t *testing.T, commit string) *program {
	t.Helper()
	released := *p
	released.texts = p.read(t)
	for name := range released.texts {
		if strings.HasSuffix(name, ".cfg") || strings.HasSuffix(name, ".yaml") {
			text, err := exec.Command("git", "show", commit+":./"+name).Output()
			if err != nil {
				t.Fatal(err)
			}
			released.texts[name] = string(text)
		}
	}
	return &released
}

// A remembered denial has X-Should-Retry only while the rest of its wait is long.
func countsDownToARetry(t *testing.T, g *gateway, node *relay) {
	node.wait.Store(121)
	key := newKey()
	g.exhaust(t, key)
	node.fails.Store(true)
	testwait.Until(t, "the wait is down to two minutes", func() bool {
		a := g.send(t, "GET", "/api/items", key, "")
		if a.header.Get("Retry-After") == "121" {
			a.wants(t, 429, "X-Should-Retry", "false")
			return false
		}
		a.wants(t, 429, "X-Should-Retry", "")
		return true
	})
}
