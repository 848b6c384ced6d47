package httplimit_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

// allowAll is a limiter that costs nothing, so that a benchmark measures only the middleware.
type allowAll struct{ httplimit.Limiter }

func (allowAll) Check(context.Context, client.CheckRequest) (client.Decision, error) {
	return client.Decision{Allowed: true, Exactness: client.Exact, Limit: 1000, Remaining: 999, Reset: time.Minute}, nil
}

// headersOnly is a writer that discards the status and the body.
type headersOnly http.Header

func (h headersOnly) Header() http.Header       { return http.Header(h) }
func (headersOnly) WriteHeader(int)             {}
func (headersOnly) Write(b []byte) (int, error) { return len(b), nil }

func BenchmarkPlainRequest(b *testing.B) {
	wrap, err := httplimit.New(allowAll{}, config())
	if err != nil {
		b.Fatal(err)
	}
	api := wrap(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	r := request(http.MethodGet)
	b.ReportAllocs()
	for b.Loop() {
		api.ServeHTTP(headersOnly{}, r)
	}
}
