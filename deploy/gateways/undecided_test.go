//go:build gateways

package gateways_test

import (
	"net/http"
	"sync"
	"testing"
)

// What a gateway does with requests that no node decided.
const (
	failOpen   = "fail open"
	failClosed = "fail closed"
)

// strange is what limiters do that decide nothing.
var strange = []struct {
	name string
	does int32
}{
	{"hangs", hangs},
	{"cannot decide", 503},
	{"does not know the gateway", 401},
	{"refuses the gateway", 403},
}

// Without a decision requests pass if the gateway fails open, and else get 503.
func TestUndecided(t *testing.T) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			api := startAPI(t)
			for name, check := range map[string]func(*testing.T, *gateway){failOpen: failsOpen, failClosed: failsClosed} {
				limiter := startStrangeLimiter(t)
				s := before(limiter.grpcAt, limiter.httpAt, api.at)
				if name == failOpen {
					s.edits = []edit{p.failOpen}
				}
				g := p.startWithoutKeysInLog(t, s)
				g.api = api
				for _, s := range strange {
					limiter.does.Store(s.does)
					t.Run(name+", limiter "+s.name, func(t *testing.T) { check(t, g) })
				}
				limiter.stop()
				t.Run(name+", limiter is gone", func(t *testing.T) { check(t, g) })
			}
		})
	}
}

func failsOpen(t *testing.T, g *gateway) {
	a := g.send(t, "POST", "/api/items", newKey(), "some body")
	a.wants(t, 200, "X-RateLimit-Remaining", "")
	if r := a.received(t); r.Method != "POST" || r.Body != "some body" {
		t.Errorf("the API got %+v", r)
	}
	repeatsNothing(t, g)
	keepsResponsesPrivate(t, g)
}

func failsClosed(t *testing.T, g *gateway) {
	g.send(t, "POST", "/api/items", newKey(), "some body").says(t, 503, undecided,
		"Content-Type", "application/json", "Retry-After", "30", "Cache-Control", "no-store")
}

// Of many requests at once only as many wait for nodes as the file allows: that limits the gateway's connections.
// The others get none. A gateway sends each of the six up to four times in a second, and a slow limiter may see the last begin
// before any has ended: 24. Without a bound all 60 wait.
func TestRequestsAtOnceAreBounded(t *testing.T) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			limiter := startStrangeLimiter(t)
			limiter.does.Store(http.StatusUnauthorized) // after time-outs gateways would ask no node for a while
			s := before(limiter.grpcAt, limiter.httpAt, startAPI(t).at)
			s.edits = []edit{p.sixAtOnce, p.failOpen}
			g := p.startWithoutKeysInLog(t, s)
			limiter.does.Store(hangs)
			var all sync.WaitGroup
			for range 60 {
				all.Go(func() {
					a, err := g.try(t, "GET", "/api/items", newKey(), "")
					if err != nil {
						t.Error(err)
						return
					}
					a.wants(t, http.StatusOK, "X-RateLimit-Remaining", "")
				})
			}
			all.Wait()
			if most := limiter.most.Load(); most < 1 || most > 30 {
				t.Errorf("%d of 60 requests waited for nodes at once, want some 6", most)
			}
		})
	}
}

// Requests that the API is answering don't wait for nodes, so the bound leaves them out.
func TestOpenStreamsLeaveRoomForOtherRequests(t *testing.T) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			node := startNode(t)
			s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
			s.edits = []edit{p.sixAtOnce}
			g := p.start(t, s)
			for range 20 {
				r, err := http.NewRequestWithContext(t.Context(), "GET", g.url+"/api/events", nil)
				if err != nil {
					t.Fatal(err)
				}
				r.Header.Set("X-Api-Key", newKey())
				resp, err := http.DefaultClient.Do(r)
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close() // the stream has no end until then
				if !counted(resp.Header) {
					t.Fatalf("a request passed uncounted: %v", resp.Header)
				}
			}
		})
	}
}

func TestAPIIsGone(t *testing.T) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			node := startNode(t)
			tellsThatTheAPIIsGone(t, p.start(t, before(node.Addr(), node.HTTPAddr(), freeAddress(t))))
		})
	}
}
