package httplimit_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
)

// An access log around the middleware shows an outage only if a client is waiting for the response.
func TestClientThatLeftIsNoServerError(t *testing.T) {
	left, leave := context.WithCancel(t.Context())
	leave()
	stopping, stop := context.WithCancelCause(t.Context())
	stop(errors.New("the process is shutting down"))
	late, cancel := context.WithDeadline(t.Context(), time.Time{}.Add(time.Hour))
	defer cancel()
	for ctx, want := range map[context.Context]int{left: 499, stopping: 503, late: 503} {
		for _, policy := range []client.Policy{client.FailClosed, client.FailOpen} {
			for _, method := range []string{"GET", "POST"} {
				api := limited(t, clienttest.New(t).Client(client.WithPolicy(policy)), config(), func(http.ResponseWriter, *http.Request) {
					t.Error("the handler was called without a decision")
				})
				if got := serve(api, request(method).WithContext(ctx)).Code; got != want {
					t.Errorf("%v, %s, fail %v: status %d, want %d", context.Cause(ctx), method, policy, got, want)
				}
			}
		}
	}
}
