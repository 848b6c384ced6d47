package httplimit_test

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
)

// chat answers a request of the key, which belongs to an organization and reserves 60 units. The handler then says that
// it has cost 25.
func chat(t *testing.T, l *clienttest.Limiter, run bool) int {
	t.Helper()
	limit, err := httplimit.New(l.Client(), httplimit.Config{
		Key:     httplimit.Bearer(),
		Cost:    func(*http.Request) uint32 { return 60 },
		Run:     func(*http.Request) bool { return run },
		Reserve: func(*http.Request) bool { return true },
		Also:    func(*http.Request) []client.CheckRequest { return []client.CheckRequest{{Key: "organization"}} },
	})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest(http.MethodPost, "/chat", nil)
	r.Header.Set("Authorization", "Bearer key")
	w := httptest.NewRecorder()
	limit(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		httplimit.SetCost(r.Context(), 1000) // an estimate
		httplimit.SetCost(r.Context(), 25)
	})).ServeHTTP(w, r)
	return w.Code
}

func TestCostIsSettledForAllKeys(t *testing.T) {
	for _, run := range []bool{false, true} {
		l := clienttest.New(t)
		l.Limit("key", 100)
		l.Limit("organization", 70)
		if status := chat(t, l, run); status != http.StatusOK {
			t.Fatalf("run %t: answered %d", run, status)
		}
		// 45 of the organization are left, and 60 are needed.
		if status := chat(t, l, run); status != http.StatusTooManyRequests {
			t.Errorf("run %t: the second request was answered with %d", run, status)
		}
		for key, want := range map[string]uint32{"key": 75, "organization": 45} {
			if d, err := l.Client().Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(0)}); err != nil || d.Remaining != want {
				t.Errorf("run %t: %s has %d units left, want %d (%v)", run, key, d.Remaining, want, err)
			}
			if runs := l.Runs(key); len(runs) > 0 {
				t.Errorf("run %t: %s still has %v", run, key, runs)
			}
		}
	}
}

// A key with a Cost of its own keeps it, also if the request has reserved just as much.
func TestFurtherKeyKeepsItsOwnCost(t *testing.T) {
	for _, reserved := range []uint32{1, 60} {
		for _, method := range []string{http.MethodGet, http.MethodPost} { // a reservation, and a run
			l, cfg := clienttest.New(t), config()
			cfg.Cost = func(*http.Request) uint32 { return reserved }
			cfg.Reserve = func(*http.Request) bool { return true }
			also := []client.CheckRequest{{Key: "requests", Cost: client.Cost(1)}, {Key: "organization"}}
			if method == http.MethodPost { // nodes refuse a reservation of nothing
				also = append(also, client.CheckRequest{Key: "peek", Cost: client.Cost(0)})
			}
			cfg.Also = func(*http.Request) []client.CheckRequest { return also }
			left := map[string]uint32{apiKey: 75, "requests": 99, "organization": 75, "peek": 100}
			for key := range left {
				l.Limit(key, 100)
			}
			c := l.Client()
			serve(limited(t, c, cfg, func(_ http.ResponseWriter, r *http.Request) { httplimit.SetCost(r.Context(), 25) }), request(method))
			for key, want := range left {
				d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(0)})
				if runs := l.Runs(key); err != nil || d.Remaining != want || len(runs) > 0 {
					t.Errorf("%s, %d reserved: %s has %d units left, want %d; runs %v (%v)", method, reserved, key, d.Remaining, want, runs, err)
				}
			}
		}
	}
}

func TestHeadersAreThoseOfTheKeyThatRefuses(t *testing.T) {
	l := clienttest.New(t)
	l.Deny("organization", 17*time.Second)
	limit, err := httplimit.New(l.Client(), httplimit.Config{
		Key: httplimit.Bearer(),
		Also: func(*http.Request) []client.CheckRequest {
			return []client.CheckRequest{{Key: "organization", Tier: "pro"}}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("Authorization", "Bearer key")
	w := httptest.NewRecorder()
	limit(nil).ServeHTTP(w, r)
	if h := w.Header(); w.Code != 429 || h.Get("Retry-After") != "17" || h.Get("X-RateLimit-Limit") != "60" {
		t.Errorf("answered %d with %v", w.Code, h)
	}
}

func TestLongestWaitOfTheKeysThatRefuse(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		for _, slow := range []string{apiKey, "organization"} {
			l, cfg := clienttest.New(t), config()
			l.Deny(apiKey, time.Second)
			l.Deny("organization", time.Second)
			l.Deny(slow, time.Hour)
			cfg.Also = func(*http.Request) []client.CheckRequest { return []client.CheckRequest{{Key: "organization"}} }
			soonest := time.Now().Add(time.Hour).Unix()
			h := serve(limited(t, l.Client(), cfg, nil), request(method)).Header()
			if reset, _ := strconv.ParseInt(h.Get("X-RateLimit-Reset"), 10, 64); h.Get("Retry-After") != "3600" || reset < soonest {
				t.Errorf("%s, %s waits an hour: %v", method, slow, h)
			}
		}
	}
}

// After Settle the slots of all middlewares are free and the cost is settled, while the handler still runs.
func TestSettleBeforeTheHandlerReturns(t *testing.T) {
	outer, inner, cfg := clienttest.New(t), clienttest.New(t), config()
	inner.Limit(apiKey, 100)
	cfg.Cost = func(*http.Request) uint32 { return 60 }
	c := inner.Client()
	wantLeft := func(when string) {
		d, err := c.Check(t.Context(), client.CheckRequest{Key: apiKey, Cost: client.Cost(0)})
		if runs := len(outer.Runs(apiKey)) + len(inner.Runs(apiKey)); err != nil || d.Remaining != 75 || runs > 0 {
			t.Errorf("%s: %d units left, want 75; %d runs (%v)", when, d.Remaining, runs, err)
		}
	}
	serve(limited(t, outer.Client(), config(), limited(t, c, cfg, func(_ http.ResponseWriter, r *http.Request) {
		httplimit.SetCost(r.Context(), 25)
		httplimit.Settle(r.Context())
		wantLeft("in the handler")
		httplimit.SetCost(r.Context(), 1)
	}).ServeHTTP), request(http.MethodPost))
	wantLeft("after the handler")
}

// Only a release settles, so a handler that says the cost ends its run also with 202, unless a goroutine has taken the lease.
func TestCostEndsAnAcceptedRun(t *testing.T) {
	for _, goesOn := range []bool{false, true} {
		l := clienttest.New(t)
		l.Limit(apiKey, 100)
		c := l.Client()
		var taken *client.Lease
		serve(limited(t, c, config(), func(w http.ResponseWriter, r *http.Request) {
			if goesOn {
				taken = httplimit.TakeLease(r.Context())
			}
			httplimit.SetCost(r.Context(), 25)
			w.WriteHeader(http.StatusAccepted)
		}), request(http.MethodPost))
		if runs := l.Runs(apiKey); (len(runs) > 0) != goesOn {
			t.Errorf("lease taken %t: runs %v have a slot", goesOn, runs)
		}
		if err := taken.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		if d, err := c.Check(t.Context(), client.CheckRequest{Key: apiKey, Cost: client.Cost(0)}); err != nil || d.Remaining != 75 {
			t.Errorf("lease taken %t: %d units are left, want 75 (%v)", goesOn, d.Remaining, err)
		}
	}
}

func TestSetCostReachesTheNestedMiddlewaresThatReserved(t *testing.T) {
	always := func(*http.Request) bool { return true }
	kinds := map[string]func(*httplimit.Config){
		"reserves": func(c *httplimit.Config) {
			c.Run, c.Reserve, c.Cost = nil, always, func(*http.Request) uint32 { return 1000 }
		},
		"runs": func(*httplimit.Config) {},
		"meters": func(c *httplimit.Config) {
			c.Run, c.Reserve, c.Meters = nil, always, func(*http.Request) client.Meters { return client.Meter("tokens", 9) }
		},
	}
	for _, c := range []struct {
		outer, inner string
		want         [2]uint32
	}{
		{"reserves", "runs", [2]uint32{5000, 1}},
		{"runs", "reserves", [2]uint32{1, 5000}},
		{"reserves", "reserves", [2]uint32{5000, 5000}},
		{"reserves", "meters", [2]uint32{5000, 1}},
		{"meters", "runs", [2]uint32{1, 5000}},
		{"runs", "runs", [2]uint32{1, 5000}},
	} {
		l, keys := clienttest.New(t), [2]string{"organization", "user"}
		nodes := l.Client()
		layer := func(key, kind string, next http.HandlerFunc) http.HandlerFunc {
			l.Limit(key, 10_000)
			l.LimitMeter(key, "tokens", 100)
			cfg := config()
			cfg.Key = func(*http.Request) (string, string, error) { return key, "pro", nil }
			kinds[kind](&cfg)
			return limited(t, nodes, cfg, next).ServeHTTP
		}
		setCost := func(_ http.ResponseWriter, r *http.Request) { httplimit.SetCost(r.Context(), 5000) }
		serve(layer(keys[0], c.outer, layer(keys[1], c.inner, setCost)), request(http.MethodPost))
		for i, key := range keys {
			d, err := nodes.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(0)})
			if got := d.Limit - d.Remaining; err != nil || got != c.want[i] {
				t.Errorf("outer %s, inner %s: the %s has used %d, want %d (%v)", c.outer, c.inner, key, got, c.want[i], err)
			}
		}
	}
}
