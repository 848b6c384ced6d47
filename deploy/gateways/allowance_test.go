//go:build gateways

package gateways_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// An allowance limits the requests that pass without a decision.
type allowance struct{ perSecond, burst int }

var (
	keyAllowance = allowance{perSecond: 10, burst: 20} // as shipped

	// What program.smallAllowance changes the allowances to.
	smallKeyAllowance   = allowance{perSecond: 2, burst: 5}
	smallTotalAllowance = allowance{perSecond: 4, burst: 30}
)

// TestAllowance checks which requests pass without a decision. A slow machine cannot fail it: the
// lower bounds are bursts, and the upper bounds grow with the measured time.
func TestAllowance(t *testing.T) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			g := p.startUndecided(t)
			t.Run("spellings of a key share one", func(t *testing.T) { sharesAllowanceAmongSpellings(t, g) })
			t.Run("invalid keys share one", func(t *testing.T) { sharesAllowanceAmongInvalidKeys(t, g) })
			t.Run("each key has its own", func(t *testing.T) { keepsAllowancesApart(t, g) })
			t.Run("the gateway's headers stay inside", func(t *testing.T) { hidesAllowanceHeaders(t, g) })
			t.Run("the operator's numbers", func(t *testing.T) { followsEditedAllowances(t, p) })
			t.Run("decided requests need none", func(t *testing.T) { leavesDecidedRequestsAlone(t, p) })
		})
	}
}

// startUndecided makes the program fail open, and starts it in front of a limiter that responds at once,
// but never with a decision. The test fails if the gateway logs an API key.
func (p *program) startUndecided(t *testing.T, edits ...edit) *gateway {
	t.Helper()
	limiter, api := startStrangeLimiter(t), startAPI(t)
	limiter.does.Store(http.StatusUnauthorized)
	s := before(limiter.grpcAt, limiter.httpAt, api.at)
	s.edits = slices.Concat(edits, []edit{p.failOpen})
	g := p.startWithoutKeysInLog(t, s)
	g.api = api
	return g
}

// startWithoutKeysInLog is start, and fails the test if the gateway logs a key from newKey.
func (p *program) startWithoutKeysInLog(t *testing.T, s setup) (g *gateway) {
	t.Helper()
	t.Cleanup(func() { // runs after the gateway has ended
		if g != nil && strings.Contains(g.log.String(), "sk_live_") {
			t.Errorf("%s logged an API key: %.2000s", p.name, g.log)
		}
	})
	return p.start(t, s)
}

// A tally counts the undecided requests that reach the API.
type tally struct {
	*gateway
	path   string
	began  time.Time
	passed int
}

func newTally(g *gateway) *tally { return &tally{gateway: g, path: "/api/items", began: time.Now()} }

// request sends one request, which must reach the API or get the same 503 as with fail closed.
func (c *tally) request(t *testing.T, method string, headers ...string) {
	t.Helper()
	a := c.send(t, method, c.path, "", "some body", headers...)
	if !a.fromAPI() {
		a.says(t, 503, undecided, "Content-Type", "application/json", "Retry-After", "30", "Cache-Control", "no-store")
		return
	}
	c.passed++
	if r := a.received(t); r.Method != method || r.Body != "some body" {
		t.Errorf("the API got %+v", r)
	}
}

func (c *tally) wantsAtLeast(t *testing.T, least int) {
	t.Helper()
	if c.passed < least {
		t.Errorf("%d requests passed, want at least %d", c.passed, least)
	}
}

// wantsWithin fails the test if more requests have passed than the allowance permits by now. It
// tolerates one more, because nginx does not count the first request as part of a burst.
func (c *tally) wantsWithin(t *testing.T, a allowance) {
	t.Helper()
	elapsed := time.Since(c.began)
	if most := float64(a.burst+1) + float64(a.perSecond)*elapsed.Seconds(); float64(c.passed) > most {
		t.Errorf("%d requests passed in %v, want at most %.0f", c.passed, elapsed, most)
	}
}

// spellings returns headers from which a node reads this key.
func spellings(key string) [][]string {
	return [][]string{
		{"Authorization", "Bearer " + key},
		{"Authorization", "bearer " + key},
		{"Authorization", "BEARER    " + key},
		{"Authorization", "Bearer\t" + key},
		{"Authorization", "Bearer \u00a0" + key + "\u2003"},
		{"X-Api-Key", key},
		{"x-api-key", key},
		{"Authorization", "Bearer " + key, "X-Api-Key", key},
		{"Authorization", "Bearer", "X-Api-Key", key},
		{"Authorization", "Basic " + newKey(), "X-Api-Key", key},
		{"Authorization", "Bearer " + fmt.Sprintf("%0257s", newKey()), "X-Api-Key", key},
	}
}

// invalidKeys returns headers in which a node finds no valid key. They differ with each call.
func invalidKeys() [][]string {
	return [][]string{
		nil,
		{"Authorization", newKey()},
		{"Authorization", "Basic " + newKey()},
		{"Authorization", "Bearer " + newKey(), "X-Api-Key", newKey()},
		{"Authorization", "Bearer\u00a0" + newKey(), "X-Api-Key", newKey()},
		{"Authorization", "Bearer a b", "X-Api-Key", newKey()},
		{"Authorization", "Bearer " + newKey() + " more"},
		{"Authorization", "Bearer " + newKey() + ",more"},
		{"Authorization", "Bearer " + newKey() + "\xe9"},
		{"Authorization", "Bearer " + fmt.Sprintf("%0257s", newKey())},
		{"X-Api-Key", newKey() + " more"},
		{"X-Api-Key", newKey() + "\u00a0"},
		{"X-Api-Key", fmt.Sprintf("%0257s", newKey())},
	}
}

func sharesAllowanceAmongSpellings(t *testing.T, g *gateway) {
	c, key := newTally(g), newKey()
	for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE", "GET", "POST", "POST"} {
		for _, headers := range spellings(key) {
			c.request(t, method, headers...)
		}
		c.path = "/api/runs/" // runs share it too
	}
	c.wantsAtLeast(t, keyAllowance.burst)
	c.wantsWithin(t, keyAllowance)
}

func sharesAllowanceAmongInvalidKeys(t *testing.T, g *gateway) {
	c := newTally(g)
	for range 8 {
		for _, headers := range invalidKeys() {
			c.request(t, "POST", headers...)
		}
	}
	c.wantsAtLeast(t, keyAllowance.burst-1) // start has sent one request without a key
	c.wantsWithin(t, keyAllowance)

	// No valid key is the name of their allowance.
	for _, key := range []string{"-", "none", "invalid", "0"} {
		g.send(t, "GET", "/api/items", key, "").wants(t, 200)
	}
}

// Keys that resemble a busy key are still served, up to the longest that is valid.
func keepsAllowancesApart(t *testing.T, g *gateway) {
	busy, key := newTally(g), fmt.Sprintf("%0255s", newKey())
	for _, other := range []string{newKey(), strings.ToUpper(key), key + "a", key + "b", key[1:]} {
		for range keyAllowance.burst {
			busy.request(t, "GET", "X-Api-Key", key)
		}
		g.send(t, "GET", "/api/items", other, "").wants(t, 200)
	}
	busy.wantsWithin(t, keyAllowance)
}

// allowanceHeaders returns headers that gateways use for the allowance, as a client might send them.
func allowanceHeaders(undecided string) []string {
	return []string{"X-Envoy-Auth-Failure-Mode-Allowed", undecided, "X-Sluice-Key", newKey()}
}

// A client gains nothing from the gateway's own headers, and neither it nor the API sees them.
func hidesAllowanceHeaders(t *testing.T, g *gateway) {
	c, key := newTally(g), newKey()
	a := g.send(t, "GET", "/api/items", key, "")
	for name, values := range a.received(t).Header {
		if name != "Authorization" && strings.Contains(fmt.Sprint(values), key) || strings.HasPrefix(name, "X-Envoy-Auth-") {
			t.Errorf("the API got the header %s", name)
		}
	}
	for range 3 * keyAllowance.burst {
		c.request(t, "GET", append(allowanceHeaders("false"), "X-Api-Key", key)...)
	}
	c.wantsWithin(t, keyAllowance)
	for _, a := range []answer{a, g.send(t, "GET", "/api/items", key, "")} {
		if strings.Contains(fmt.Sprint(a.header), key) {
			t.Errorf("the client got its key back in %v", a.header)
		}
	}
}

// Each allowance is used until it has been refilled a few times, which shows its rate.
func followsEditedAllowances(t *testing.T, p *program) {
	g := p.startUndecided(t, p.smallAllowance)
	c, key := newTally(g), newKey()
	for range 2 * smallTotalAllowance.burst {
		c.request(t, "GET", "X-Api-Key", key)
	}
	c.wantsAtLeast(t, smallKeyAllowance.burst)
	testwait.Until(t, "the key's allowance is refilled", func() bool {
		c.request(t, "GET", "X-Api-Key", key)
		return c.passed >= smallKeyAllowance.burst+2
	})
	c.wantsWithin(t, smallKeyAllowance)

	for range 2 * smallTotalAllowance.burst {
		c.request(t, "GET", "X-Api-Key", newKey())
	}
	// The busy key's rejected requests have not used up the total. start has sent one request.
	c.wantsAtLeast(t, smallTotalAllowance.burst-1)
	refilled := c.passed + 3
	testwait.Until(t, "the total allowance is refilled", func() bool {
		c.request(t, "GET", "X-Api-Key", newKey())
		return c.passed >= refilled
	})
	c.wantsWithin(t, smallTotalAllowance)
}

func leavesDecidedRequestsAlone(t *testing.T, p *program) {
	node := startNode(t)
	s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
	s.edits = []edit{p.smallAllowance}
	g := p.start(t, s)
	for n := range 2 * smallTotalAllowance.burst {
		g.send(t, "GET", "/api/items", large, "", allowanceHeaders("true")...).wants(t, 200, "X-RateLimit-Remaining", fmt.Sprint(99-n))
	}
}
