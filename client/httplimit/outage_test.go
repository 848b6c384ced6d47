package httplimit_test

import (
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/limiter/contract"
)

func TestSpellingsOfAKeyShareTheAllowance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		limiter.SetDown(true)
		c := limiter.Client(client.WithPolicy(client.FailOpen), client.WithAllowance(client.Allowance{PerKey: 1}), client.WithTimeout(time.Millisecond))
		h := limited(t, c, httplimit.Config{Key: httplimit.Bearer()}, nil)
		send := func(name, value string) *http.Request {
			r := request("GET")
			r.Header = http.Header{name: {value}}
			return r
		}
		for _, r := range []*http.Request{send("Authorization", "Bearer "+apiKey), send("X-Api-Key", apiKey), send("X-Api-Key", "other")} {
			if w := serve(h, r); w.Code != http.StatusNoContent {
				t.Errorf("%v: %d, want it to fail open", r.Header, w.Code)
			}
		}
		wantError(t, serve(h, send("Authorization", "bearer   "+apiKey)), 503, contract.ServiceUnavailable)
	})
}

func TestKeyOverItsLimitGets429InAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := fakelimiter.Start(t)
		limiter.Units = 1
		c, err := client.New(fakelimiter.Target, client.WithDialOptions(limiter.DialOption()),
			client.WithPolicy(client.FailOpen), client.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		h := limited(t, c, config(), nil)
		serve(h, request("GET"))
		wantError(t, serve(h, request("GET")), 429, contract.RateLimitExceeded)

		limiter.Before("Check", fakelimiter.Fail(codes.Unavailable))
		limiter.Before("Acquire", fakelimiter.Fail(codes.Unavailable))
		time.Sleep(30 * time.Second)
		for _, method := range []string{"GET", "POST"} {
			w := serve(h, request(method))
			wantError(t, w, 429, contract.RateLimitExceeded)
			wantLimit(t, w.Header(), "1", "0")
			if got := w.Header().Get("Retry-After"); got != "13" {
				t.Errorf("%s: Retry-After is %s with 12.4 s left", method, got)
			}
		}
	})
}
