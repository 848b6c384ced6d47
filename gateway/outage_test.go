package gateway_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter/contract"
)

// outageRig returns a model rig that fails open, and a function that cuts it off from its node. It
// needs a bubble.
func outageRig(t *testing.T, allowance *client.Allowance, changes ...func(*config.Config)) (r *rig, cut func()) {
	t.Helper()
	return withOutage(t, modelRig, setup{
		config: func(c *config.Config) {
			c.Fail, c.Allowance = client.FailOpen, allowance
			for _, change := range changes {
				change(c)
			}
		},
		upstream: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) },
	})
}

// withOutage returns the rig that build makes of s, and a function that cuts it off from its node.
func withOutage(t *testing.T, build func(*testing.T, setup) *rig, s setup) (r *rig, cut func()) {
	t.Helper()
	limiter, options, change := new(struct{ gateway.Limiter }), []client.Option(nil), s.config
	s.limiter = func(*client.Client) gateway.Limiter { return limiter }
	s.config = func(c *config.Config) {
		change(c)
		options = c.ClientOptions()
	}
	r = build(t, s)
	connected, disconnect := context.WithCancel(t.Context())
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		if connected.Err() != nil {
			return nil, net.ErrClosed
		}
		conn, err := r.network.DialContext(ctx, "tcp", address)
		if err == nil {
			context.AfterFunc(connected, func() { conn.Close() })
		}
		return conn, err
	}
	c, err := client.New(r.node, append(options, client.WithLogger(slog.New(slog.DiscardHandler)), client.WithDialOptions(grpc.WithContextDialer(dial)))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	limiter.Limiter = c
	return r, func() {
		disconnect()
		synctest.Wait() // each connection is closed in a goroutine of its own
	}
}

func TestKeyOverItsLimitStaysDeniedInAnOutage(t *testing.T) {
	paths := []string{"/other", chatPath, "/v1/messages"} // a check, a run and a reservation
	for name, key := range map[string]string{"alone": free, "in an organization": member} {
		runInBubble(t, name, func(t *testing.T) {
			r, cut := outageRig(t, nil)
			post := func(path string) result {
				return r.request(t, "POST", path, key, strings.NewReader(`{"max_tokens":1}`))
			}
			for range 10 {
				post("/other")
			}
			post("/other").wantError(t, contract.RateLimitExceeded)
			cut()
			time.Sleep(30 * time.Second)
			for _, path := range paths {
				if got := post(path); got.status != http.StatusTooManyRequests || got.header.Get("Retry-After") != "30" {
					t.Errorf("%s: %d with Retry-After %q, want 429 and 30", path, got.status, got.header.Get("Retry-After"))
				}
			}
			time.Sleep(31 * time.Second)
			for _, path := range paths {
				if got := post(path); got.status != http.StatusNoContent {
					t.Errorf("%s after the wait: %d, want it to fail open", path, got.status)
				}
			}
		})
	}
}

func TestAllowanceLimitsWhatFailsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cut := outageRig(t, &client.Allowance{PerKey: 1})
		cut()
		for _, got := range []result{
			r.request(t, "GET", "/other", free, nil),
			r.request(t, "GET", "/other", "", nil, header{"X-Api-Key", free}),
			r.request(t, "GET", "/other", pro, nil),
		} {
			if got.status != http.StatusNoContent {
				t.Errorf("within the allowance: %d", got.status)
			}
		}
		r.request(t, "GET", "/other", "", nil, header{"Authorization", "bearer  " + free}).wantError(t, contract.ServiceUnavailable)
	})
}

func TestRejectedRequestsLeaveTheAllowanceToCustomers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, cut := outageRig(t, &client.Allowance{Total: 2})
		cut()
		for range 10 {
			r.request(t, "GET", "/other", "", nil).wantError(t, contract.InvalidAPIKey)
		}
		for i, want := range []int{http.StatusNoContent, http.StatusNoContent, http.StatusServiceUnavailable} {
			if got := r.request(t, "GET", "/other", pro, nil); got.status != want {
				t.Errorf("request %d of the customer: %d, want %d", i, got.status, want)
			}
		}
	})
}
