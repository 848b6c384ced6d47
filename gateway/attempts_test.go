package gateway_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/overten/sluice/limiter/contract"
)

// A request at which the upstream crashes reaches it at most twice, however many idle connections there are.
func TestRequestIsRepeatedOnce(t *testing.T) {
	const connections = 8
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			var together sync.WaitGroup
			together.Add(connections)
			var crashes atomic.Int32
			upstream := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/crash" {
					crashes.Add(1)
					panic(http.ErrAbortHandler)
				}
				together.Done()
				together.Wait() // so that each request needs a connection of its own
				io.WriteString(w, "fine")
			}))
			if scheme == "http" {
				upstream.Start()
			} else {
				upstream.StartTLS() // speaks HTTP/1.1 only
			}
			t.Cleanup(upstream.Close)
			r := newRig(t, setup{network: loopback{}, at: upstream.URL})
			if scheme == "https" {
				r.gateway.TrustUpstream(upstream.Certificate())
			}
			var all sync.WaitGroup
			for range connections {
				all.Go(func() { r.request(t, "GET", "/", enterprise, nil) })
			}
			all.Wait()
			r.request(t, "GET", "/crash", enterprise, nil).wantError(t, contract.UpstreamError)
			if n := crashes.Load(); n < 1 || n > 2 {
				t.Errorf("the upstream got the request %d times, want once or twice", n)
			}
		})
	}
}
