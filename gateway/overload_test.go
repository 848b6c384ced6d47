package gateway_test

import (
	"context"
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
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
)

func TestDeniedKeyDoesNotFailOpenDuringOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := new(struct{ gateway.Limiter })
		r := modelRig(t, setup{
			limiter:  func(*client.Client) gateway.Limiter { return limiter },
			upstream: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) },
		})
		var overloaded atomic.Bool
		reject := func(ctx context.Context, method string, req, res any, conn *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if overloaded.Load() {
				return rpcerror.Overloaded()
			}
			return call(ctx, method, req, res, conn, opts...)
		}
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			return r.network.DialContext(ctx, "tcp", address)
		}
		c, err := client.New(r.node, client.WithPolicy(client.FailOpen), client.WithLogger(slog.New(slog.DiscardHandler)),
			client.WithDialOptions(grpc.WithContextDialer(dial)), interceptCalls(reject))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		limiter.Limiter = c
		post := func(path, key string) result {
			return r.request(t, "POST", path, key, strings.NewReader(`{"max_tokens":1}`))
		}

		for range 10 {
			post("/other", member)
		}
		time.Sleep(58 * time.Second)
		post("/other", member).wantError(t, contract.RateLimitExceeded)
		overloaded.Store(true)
		post("/other", member).wantError(t, contract.RateLimitExceeded)
		time.Sleep(5 * time.Second)
		for _, path := range []string{"/other", chatPath, "/v1/messages"} { // a check, a run and a reservation
			if got := post(path, member); got.status != http.StatusServiceUnavailable {
				t.Errorf("%s after the wait: %d, want 503", path, got.status)
			}
		}
		if got := post(chatPath, pro); got.status != http.StatusNoContent {
			t.Errorf("a key that was not denied: %d, want it to fail open", got.status)
		}
	})
}
