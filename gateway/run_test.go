package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

func TestThirdRunIsDenied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started, finish := make(chan struct{}), make(chan struct{})
		r := newRig(t, setup{upstream: func(http.ResponseWriter, *http.Request) {
			started <- struct{}{}
			<-finish
		}})
		done := make(chan result)
		for range 2 {
			go func() { done <- r.request(t, "POST", "/run", free, nil) }()
			testwait.Receive(t, "the upstream has the request", started)
		}
		res := r.request(t, "POST", "/run", free, nil)
		if body := res.wantError(t, contract.RateLimitExceeded); !strings.Contains(body.Message, "concurrent runs") {
			t.Errorf("message is %q", body.Message)
		}
		if wait := res.number(t, contract.HeaderRetryAfter); wait < 1 || wait > 60 {
			t.Errorf("Retry-After is %d", wait)
		}
		if got := r.left(t, free); got != 8 {
			t.Errorf("%d units left, want 8: a denial takes nothing", got)
		}
		close(finish)
		for range 2 {
			res := testwait.Receive(t, "the response arrives", done)
			res.wantHeaders(t)
		}
		if n := r.inUse(t, free); n != 0 {
			t.Errorf("%d runs in use", n)
		}
	})
}

// The gateway calls the limiter once for a run, which takes one unit.
func TestRunIsOneAcquire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		r := newRig(t, setup{limiter: func(*client.Client) gateway.Limiter { return limiter.Client() }})
		r.request(t, "POST", "/run", pro, nil)
		r.request(t, "GET", "/run", pro, nil)
		asked := limiter.Requests()
		if len(asked) != 2 || asked[0].RunID == "" || asked[1].RunID != "" || asked[0].Cost != 1 || asked[1].Cost != 1 {
			t.Errorf("asked %+v", asked)
		}
	})
}

// A client cannot exceed its limit by sending the id of a run again: each request is a new run.
func TestRepeatedRunsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		limiter.LimitRuns(free, 2)
		started, finish := make(chan struct{}), make(chan struct{})
		r := newRig(t, setup{
			limiter: func(*client.Client) gateway.Limiter { return limiter.Client() },
			upstream: func(http.ResponseWriter, *http.Request) {
				started <- struct{}{}
				<-finish
			},
		})
		const requests = 15
		answers := make(chan result)
		for range requests {
			go func() {
				answers <- r.request(t, "POST", "/run", free, nil, header{"Idempotency-Key", "order-17"}, header{contract.HeaderRequestID, "req-17"})
			}()
		}
		runs := 0
		for range requests {
			select {
			case <-started:
				runs++
			case res := <-answers:
				res.wantError(t, contract.RateLimitExceeded)
			}
		}
		if runs != 2 {
			t.Errorf("%d runs at a time, want 2", runs)
		}
		close(finish)
		for range runs {
			testwait.Receive(t, "the response arrives", answers)
		}
	})
}

// The slot is free when the client has the response, also after an error.
func TestSlotIsFreeWhenTheResponseIsThere(t *testing.T) {
	tests := map[string]http.HandlerFunc{
		"answer":       func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "done") },
		"no body":      func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) },
		"large answer": func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 1<<20)) },
		"sized answer": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "200000")
			w.Write(make([]byte, 200_000))
		},
		"error of the contract": func(w http.ResponseWriter, _ *http.Request) {
			contract.WriteError(w, contract.Error{Code: contract.PreflightFailed})
		},
		"other error": func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "trace", 500) },
		"reset":       func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	}
	for name, upstream := range tests {
		runInBubble(t, name, func(t *testing.T) {
			r := newRig(t, setup{upstream: upstream})
			for i := range 9 { // with 2 slots
				res := r.request(t, "POST", "/run", free, nil)
				res.wantHeaders(t)
				if res.status == http.StatusTooManyRequests {
					t.Fatalf("run %d was denied", i)
				}
			}
			if n := r.inUse(t, free); n != 0 {
				t.Errorf("%d runs in use", n)
			}
		})
	}
}

// The gateway releases the slot before it sends the last bytes of the response.
func TestSlotIsFreeBeforeTheLastBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const release = time.Second
		r := newRig(t, setup{
			upstream: func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Length", "200000")
				w.Write(make([]byte, 200_000))
			},
			release: func() { time.Sleep(release) },
		})
		start := time.Now()
		if res := r.request(t, "POST", "/run", free, nil); len(res.body) != 200_000 {
			t.Errorf("%d bytes, %v", len(res.body), res.err)
		}
		wantElapsed(t, start, release)
	})
}

// The gateway writes no response to a client that has gone.
func TestNothingIsWrittenToAClientThatHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{unserved: true})
		ctx, leave := context.WithCancel(context.Background())
		leave()
		w := httptest.NewRecorder()
		defer func() {
			if p := recover(); p != http.ErrAbortHandler || w.Body.Len() > 0 {
				t.Errorf("panic is %v, body %q", p, w.Body)
			}
		}()
		r.gateway.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "POST", "/run", nil))
	})
}

func TestBrokenResponseFreesTheSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, length := range []string{"", "1000"} {
			r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
				if length != "" {
					w.Header().Set("Content-Length", length)
				}
				io.WriteString(w, "half")
				http.NewResponseController(w).Flush()
				panic(http.ErrAbortHandler)
			}})
			// The client must see that a response had begun: without one it would send some requests again.
			res := r.request(t, "POST", "/run", free, nil)
			if res.status != 200 || string(res.body) != "half" || res.err == nil {
				t.Errorf("length %q: status %d, %q, %v; want a body that breaks off", length, res.status, res.body, res.err)
			}
			r.waitInUse(t, free, 0)
			if r.logs.count("the upstream's response ended unexpectedly") != 1 {
				t.Errorf("length %q: log is %s", length, r.logs)
			}
		}
	})
}

// If a client goes away, its slot becomes free and the call of the upstream is canceled.
func TestClientGoneFreesTheSlot(t *testing.T) {
	for _, begun := range []bool{false, true} {
		runInBubble(t, fmt.Sprintf("response begun: %v", begun), func(t *testing.T) {
			working, canceled := make(chan struct{}), make(chan struct{})
			r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
				if begun {
					http.NewResponseController(w).Flush()
				}
				close(working)
				<-r.Context().Done()
				close(canceled)
			}})
			ctx, leave := context.WithCancel(context.Background())
			req, _ := http.NewRequestWithContext(ctx, "POST", r.url+"/run", nil)
			req.Header.Set("Authorization", "bearer "+free)
			gone := make(chan struct{})
			go func() {
				defer close(gone)
				if res, err := r.transport.RoundTrip(req); err == nil {
					_, err = io.ReadAll(res.Body)
					res.Body.Close()
					if err == nil {
						t.Error("the response was complete")
					}
				}
			}()
			testwait.Receive(t, "the upstream has the request", working)
			if n := r.inUse(t, free); n != 1 {
				t.Errorf("%d runs in use, want 1", n)
			}
			leave()
			<-gone
			testwait.Receive(t, "the upstream's request is canceled", canceled)
			r.waitInUse(t, free, 0)
			if r.logs.count("upstream failed") != 0 {
				t.Error("the upstream was blamed")
			}
		})
	}
}

// After 202 the lease stays, for the worker.
func TestAcceptedKeepsTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leases := make(chan string, 1)
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			leases <- r.Header.Get(gateway.LeaseHeader)
			w.Header().Set(gateway.LeaseHeader, r.Header.Get(gateway.LeaseHeader))
			w.WriteHeader(http.StatusAccepted)
			io.WriteString(w, `{"task_id":"task_1"}`)
		}})
		res := r.request(t, "POST", "/run", free, nil)
		res.wantHeaders(t)
		if res.status != 202 {
			t.Fatalf("status %d", res.status)
		}
		if n := r.inUse(t, free); n != 1 {
			t.Errorf("%d runs in use, want 1", n)
		}
		lease := r.client.Attach(<-leases, time.Minute)
		if err := lease.Release(context.Background()); err != nil {
			t.Fatal(err)
		}
		if n := r.inUse(t, free); n != 0 {
			t.Errorf("%d runs in use, want 0", n)
		}
	})
}

// A worker may release the lease before its 202 arrives. That is no reason for a warning.
func TestWorkerFasterThanItsAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r *rig
		r = newRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) {
			// Another client, as a worker has: the gateway's own would know the lease.
			if err := r.release(req.Header.Get(gateway.LeaseHeader)); err != nil {
				t.Error(err)
			}
			w.WriteHeader(http.StatusAccepted)
		}})
		if res := r.request(t, "POST", "/run", free, nil); res.status != 202 {
			t.Fatalf("status %d", res.status)
		}
		if strings.Contains(r.logs.String(), "run may stay counted") {
			t.Errorf("log is %s", r.logs)
		}
		if n := r.inUse(t, free); n != 0 {
			t.Errorf("%d runs in use", n)
		}
	})
}

// If the limiter cannot be told that a run is over, the log says what that does to the run's slot.
func TestTheLogSaysThatASlotMayStayTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		r := newRig(t, setup{
			limiter: func(*client.Client) gateway.Limiter {
				return limiter.Client(client.WithTimeout(client.DefaultTimeout))
			},
			upstream: func(http.ResponseWriter, *http.Request) { limiter.SetDown(true) },
		})
		r.request(t, "POST", "/run", free, nil)
		r.logs.Await(t, "run may stay counted until the lease expires")
	})
}

// Only the upstream gets the lease's id. No header, trailer or early hint brings it to a client, and no client can
// send one.
func TestLeaseHeaderStaysInside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan http.Header, 1)
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			seen <- r.Header
			lease := r.Header.Get(gateway.LeaseHeader)
			h := w.Header()
			h["X-Ratelimit-Lease"], h["X_RateLimit_Lease"] = []string{lease, lease}, []string{lease}
			h.Set("Link", "</style.css>")
			w.WriteHeader(http.StatusEarlyHints)
			h.Set("Trailer", "X-RateLimit-Lease, X-Sum")
			io.WriteString(w, "fine")
			h.Set("X-Sum", "1")
			h.Set(http.TrailerPrefix+"X-RateLimit-Lease", lease)
		}})
		hints := 0
		ctx := withHints(context.Background(), func(h http.Header) {
			hints++
			if h.Get("Link") == "" || len(h) != 1 {
				t.Errorf("early hints are %v", h)
			}
		})
		for path, run := range map[string]bool{"/run": true, "/files": false} {
			req, _ := http.NewRequestWithContext(ctx, "POST", r.url+path, nil)
			req.Header = http.Header{
				"Authorization":     {"Bearer " + pro},
				"X-Ratelimit-Lease": {"forged"},
				"X_RateLimit_Lease": {"forged"},
				"Connection":        {"X-RateLimit-Lease"},
			}
			res := r.do(t, req)
			res.wantHeaders(t)
			for name := range res.trailer {
				if strings.Contains(strings.ToLower(name), "lease") {
					t.Errorf("%s: the trailer is %v", path, res.trailer)
				}
			}
			if res.trailer.Get("X-Sum") != "1" {
				t.Errorf("%s: the upstream's own trailer is lost: %v", path, res.trailer)
			}
			h := <-seen
			if got := h.Values(gateway.LeaseHeader); run != (len(got) == 1 && len(got[0]) > 20) || !run && len(got) != 0 {
				t.Errorf("%s: the upstream got the lease ids %q", path, got)
			}
			if _, ok := h["X_ratelimit_lease"]; ok {
				t.Errorf("%s: the upstream got %v", path, h)
			}
			for name, values := range h {
				if strings.Contains(fmt.Sprint(values), "forged") {
					t.Errorf("%s: the client's own %s reached the upstream", path, name)
				}
			}
		}
		if hints != 2 {
			t.Errorf("%d early hints, want 2", hints)
		}
	})
}

func TestBugIsAnInternalError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{limiter: func(*client.Client) gateway.Limiter { return &failingLimiter{bug: true} }})
		res := r.request(t, "GET", "/", free, nil)
		res.wantError(t, contract.InternalError)
		log := r.logs.String()
		if !strings.Contains(log, "bug in the gateway") || !strings.Contains(log, res.header.Get(contract.HeaderRequestID)) || strings.Contains(log, free) {
			t.Errorf("log is %s", log)
		}
	})
}
