package gateway_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server"
)

// nodesPatience is how long a key's first request waits for the node's own lookup, which hangs in a lookupRig.
const nodesPatience = 250 * time.Millisecond

func TestNewKeyWaitsForOneLookup(t *testing.T) {
	// A plain check of a key that the gateway has looked up doesn't wait for the node's lookup.
	for request, atTheNode := range map[string]time.Duration{"GET /": 0, "POST /run": nodesPatience} {
		runInBubble(t, request, func(t *testing.T) {
			r := newLookupRig(t, setup{}, "", "")
			r.app.Set(customer, `{"tier": "pro"}`)
			r.app.SetLatency(300 * time.Millisecond)
			method, path, _ := strings.Cut(request, " ")
			start := time.Now()
			r.request(t, method, path, customer, nil).wantPassed(t, 60, 59)
			r.request(t, method, path, customer, nil).wantPassed(t, 60, 58)
			wantElapsed(t, start, 300*time.Millisecond+atTheNode)
			start = time.Now()
			r.request(t, method, path, free, nil).wantPassed(t, 10, 9)
			r.request(t, method, path, free, nil).wantPassed(t, 10, 8)
			wantElapsed(t, start, 300*time.Millisecond+nodesPatience)
			if got := r.app.Stats().Hashes; got != 2 || r.gateway.LookupStatus().Keys != 2 {
				t.Errorf("%d keys were looked up, and the status is %+v", got, r.gateway.LookupStatus())
			}
		})
	}
}

func TestLookedUpKeyFollowsItsEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{}, "ttl: 2s", "")
		change := func(entry string) {
			r.app.Set(customer, entry)
			time.Sleep(3 * time.Second)
		}
		upload := strings.Repeat("a", 2000)
		change(`{"tier": "free"}`)
		r.post(t, "/templates", customer, "").wantError(t, contract.Forbidden)
		r.post(t, "/", customer, upload).wantError(t, contract.PayloadTooLarge)

		change(`{"tier": "pro"}`)
		r.post(t, "/templates", customer, upload).wantPassed(t, 60, 57)
		r.post(t, "/search", customer, "").wantPassed(t, 60, 56)
		r.post(t, "/search", customer, "").wantPassed(t, 60, 55)
		r.post(t, "/search", customer, "").wantError(t, contract.RateLimitExceeded)

		change(`{"limits": "=100/1m"}`)
		r.post(t, "/", customer, upload).wantPassed(t, 100, 94)
		r.post(t, "/templates", customer, "").wantError(t, contract.Forbidden)

		change(`{"tier": "pro", "status": "suspended"}`)
		r.post(t, "/", customer, "").wantError(t, contract.Forbidden)
		change("")
		r.post(t, "/", customer, "").wantError(t, contract.InvalidAPIKey)

		if strings.Contains(r.logs.String(), customer) {
			t.Errorf("the log has the key:\n%s", r.logs)
		}
	})
}

func TestLookupRejectsKeysWithoutTheNodes(t *testing.T) {
	for name, test := range map[string]struct {
		entry      string
		code       contract.Code
		retryAfter string
	}{
		"unknown":                {"", contract.InvalidAPIKey, ""},
		"revoked":                {`{"status": "revoked"}`, contract.InvalidAPIKey, ""},
		"suspended":              {`{"status": "suspended"}`, contract.Forbidden, ""},
		"suspended organization": {`{"tier": "pro", "organization": {"id": "o", "status": "suspended"}}`, contract.Forbidden, ""},
		"invalid entry":          {`{"tier": "gold"}`, contract.ServiceUnavailable, "1"},
	} {
		for _, off := range []bool{false, true} {
			runInBubble(t, fmt.Sprint(name, ", limiting off ", off), func(t *testing.T) {
				r := newLookupRig(t, setup{config: func(c *config.Config) { c.LimitingOff = off }}, "", "default_tier: free")
				r.app.Set(customer, test.entry)
				for _, path := range []string{"/", "/run", "/public", "/unlimited"} {
					got := r.post(t, path, customer, "")
					if got.wantError(t, test.code); got.header.Get("Retry-After") != test.retryAfter {
						t.Errorf("%s: Retry-After is %q", path, got.header.Get("Retry-After"))
					}
				}
				neverSent, upload := io.Pipe()
				defer upload.Close()
				start := time.Now()
				got := r.request(t, "POST", chatPath, customer, neverSent)
				if time.Since(start) >= gateway.PromptSilence {
					t.Error("the gateway waited for the prompt")
				}
				if got.wantUncounted(t); got.status != (contract.Error{Code: test.code}).Status() ||
					got.header.Get("Retry-After") != test.retryAfter || !strings.Contains(string(got.body), `"error":{`) {
					t.Errorf("a model's route: %d with Retry-After %q, %s", got.status, got.header.Get("Retry-After"), got.body)
				}
				var forAddress int64
				if test.code == contract.InvalidAPIKey && !off {
					forAddress = 5
				}
				if n := r.calls.Load(); n != forAddress {
					t.Errorf("the node was called %d times, want %d", n, forAddress)
				}
			})
		}
	}
}

func TestTheNodesLearnOfAListedOrganizationsSuspension(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{}, "", "default_tier: free")
		r.nodeApp.Override(nil)
		for _, app := range []*lookuptest.App{r.app, r.nodeApp} {
			app.Set(customer, `{"organization": {"id": "acme", "status": "suspended"}}`)
		}
		for range 5 {
			r.request(t, "GET", "/", customer, nil).wantError(t, contract.Forbidden)
		}
		worker, err := r.newClient()
		if err != nil {
			t.Fatal(err)
		}
		defer worker.Close()
		d, err := worker.Check(t.Context(), client.CheckRequest{Key: "acme", Tier: policy.OrganizationTier})
		if calls := r.calls.Load(); err != nil || d.Reason != client.KeySuspended || calls != 1 {
			t.Errorf("after %d calls, the node says %+v, %v", calls, d, err)
		}
	})
}

func TestTheApplicationBlocksAListedKeyOnEveryRoute(t *testing.T) {
	for entry, want := range map[string]contract.Code{
		`{"status": "revoked"}`:                                contract.InvalidAPIKey,
		`{"organization": {"id": "o", "status": "suspended"}}`: contract.Forbidden,
		`{"tier": "pro", "status": "terminated"}`:              contract.ServiceUnavailable,
	} {
		for _, key := range []string{free, customer} {
			synctest.Test(t, func(t *testing.T) {
				r := newLookupRig(t, setup{}, "on_failure: default_tier", "default_tier: free")
				r.app.Set(key, entry)
				for _, path := range []string{"/unlimited", "/", "/run"} {
					r.post(t, path, key, "").wantError(t, want)
				}
			})
		}
	}
}

func TestANodeThatKnowsBetterDeniesTheGatewaysCustomer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{}, "", "")
		r.nodeApp.Override(nil)
		r.app.Set(customer, `{"tier": "pro"}`)
		r.nodeApp.Set(customer, `{"tier": "pro"}`)
		r.post(t, "/", customer, "").wantPassed(t, 60, 59)
		r.app.Override(lookuptest.Fail)
		r.nodeApp.Set(customer, `{"status": "revoked"}`)
		time.Sleep(32 * time.Second)
		r.post(t, "/", customer, "").wantError(t, contract.InvalidAPIKey)
		r.post(t, "/", free, "").wantPassed(t, 10, 9)
	})
}

func TestSlowLookupDeniesAndFinishesInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{}, "", "")
		r.app.Set(customer, `{"tier": "pro"}`)
		r.app.SetLatency(1500 * time.Millisecond)
		start := time.Now()
		got := r.post(t, "/", customer, "")
		wantElapsed(t, start, time.Second)
		if got.wantError(t, contract.ServiceUnavailable); got.number(t, "Retry-After") != 1 {
			t.Errorf("Retry-After is %q", got.header.Get("Retry-After"))
		}
		time.Sleep(time.Second)
		r.post(t, "/", customer, "").wantPassed(t, 60, 59)
		wantElapsed(t, start, 2*time.Second)
		r.wantMetric(t, `sluice_gateway_requests_total{code="lookup_pending",outcome="refused"} 1`)
	})
}

func TestUnverifiedKeysGetTheDefaultTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{}, "on_failure: default_tier", "default_tier: free\nrequire_known_keys: true")
		r.app.Set(customer, `{"tier": "pro"}`)
		r.post(t, "/", customer, "").wantPassed(t, 60, 59)
		r.post(t, "/", unlisted, "").wantError(t, contract.InvalidAPIKey)

		r.app.Override(lookuptest.Fail)
		for i := range 5 {
			key := fmt.Sprint(unlisted, i)
			r.post(t, "/", key, "").wantPassed(t, 10, 9)
			r.post(t, "/run", key, "").wantPassed(t, 10, 8)
		}
		r.logs.want(t, "a key lookup failed", 1)
	})
}

func TestLeasesWithLookedUpLimitsAreRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{upstream: func(_ http.ResponseWriter, req *http.Request) {
			if req.URL.RawQuery == "long" {
				time.Sleep(4 * client.DefaultTTL)
			}
		}}, "", "")
		for _, key := range []string{customer, colleague} {
			r.app.Set(key, `{"limits": "=100/1m;1", "organization": {"id": "17", "limits": "=200/1m;1"}}`)
		}
		status := make(chan int)
		go func() { status <- r.post(t, "/run?long", customer, "").status }()
		time.Sleep(3 * client.DefaultTTL)
		for _, key := range []string{customer, colleague} {
			r.post(t, "/run", key, "").wantError(t, contract.RateLimitExceeded)
		}
		if got := <-status; got != 200 {
			t.Errorf("the run ended with %d", got)
		}
		synctest.Wait()
		r.post(t, "/run", colleague, "").wantPassed(t, 100, 99)
	})
}

func TestAddressesAreNeverLookedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const origin = "https://app.example"
		r := newLookupRig(t, setup{config: func(c *config.Config) { c.CORS.Origins = []string{origin} }}, "", "")
		r.request(t, "GET", "/public", "", nil).wantPassed(t, 5, 4)
		r.request(t, "GET", "/", "", nil).wantError(t, contract.InvalidAPIKey)
		r.request(t, "OPTIONS", "/", "", nil, header{"Origin", origin}, header{"Access-Control-Request-Method", "GET"}).wantPassed(t, 6000, 5999)
		time.Sleep(time.Second)
		if own, node := r.app.Stats().Hashes, r.nodeApp.Stats().Hashes; own != 0 || node != 0 {
			t.Errorf("the gateway looked up %d addresses, and the node %d", own, node)
		}
	})
}

func TestWarnsIfNodesRejectLookedUpKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{node: testPolicy(t, "require_known_keys: true")}, "", "")
		r.app.Set(customer, `{"tier": "pro"}`)
		r.post(t, "/", customer, "").wantError(t, contract.InvalidAPIKey)
		r.logs.want(t, "the nodes rejected a key that this gateway looked up", 1)
	})
}

func TestNodeRestartsWhileTheApplicationIsDown(t *testing.T) {
	var app lookuptest.App
	app.Set(customer, `{"limits": "=100/1m;5", "organization": {"id": "17", "tier": "pro"}}`)
	app.Set(colleague, `{"tier": "pro"}`)
	p := lookupPolicy(t, app.Serve(t, listen(t, loopback{})), "", "require_known_keys: true")

	// Each start gets a new port, as another process could take the old one in between.
	var node atomic.Pointer[server.Node]
	start := func() {
		n, err := server.Start(server.Config{GRPC: "127.0.0.1:0", Policy: p, MaxKeys: 1000, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
		node.Store(n)
	}
	start()
	defaults := config.Default()
	defaults.Timeout, defaults.HasTimeout = testwait.Deadline, true
	dial := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return loopback{}.DialContext(ctx, "tcp", node.Load().Addr())
	})
	limiter, err := client.New(node.Load().Addr(), append(defaults.ClientOptions(), client.WithDialOptions(dial), client.WithLogger(slog.New(slog.DiscardHandler)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = limiter.Close() })
	r := newRig(t, setup{
		network: loopback{}, limiter: func(*client.Client) gateway.Limiter { return limiter },
		config: func(c *config.Config) {
			c.Policy, c.LookupTimeout, c.Routes = p, 10*time.Second, c.Routes[:1]
		},
	})
	wantCustomersPass := func() {
		t.Helper()
		for _, key := range []string{customer, colleague} {
			r.post(t, "/", key, "").wantPassed(t, 60, 59)
			r.post(t, "/run", key, "").wantPassed(t, 60, 58)
		}
	}
	wantCustomersPass()

	app.Override(lookuptest.Fail)
	old := node.Load()
	start()
	if err := old.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the new node responds", func() bool { return limiter.Ready(t.Context()) == nil })
	wantCustomersPass() // the new node has no counts, so the numbers start again
	r.post(t, "/", unlisted, "").wantError(t, contract.ServiceUnavailable)
}
