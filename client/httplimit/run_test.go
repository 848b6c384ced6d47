package httplimit_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

func TestRunIsOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		h := limited(t, limiter.Client(), config(), func(w http.ResponseWriter, r *http.Request) {
			if runs := limiter.Runs(apiKey); len(runs) != 1 {
				t.Errorf("runs %v have a slot while one is served", runs)
			}
			if id := httplimit.LeaseFromContext(r.Context()).ID(); id == "" {
				t.Error("the handler does not see its lease")
			}
			io.WriteString(w, "done")
		})
		w := serve(h, request("POST"))
		if w.Code != 200 || w.Body.String() != "done" {
			t.Errorf("%d %s", w.Code, w.Body)
		}
		wantLimit(t, w.Header(), "60", "59")
		if asked := limiter.Requests(); len(asked) != 1 || asked[0].RunID == "" || asked[0].Cost != 1 || asked[0].Tier != "pro" {
			t.Errorf("asked %+v", asked)
		}
		if runs := limiter.Runs(apiKey); len(runs) != 0 {
			t.Errorf("after the run %v have a slot", runs)
		}
	})
}

func TestThirdRunIsDenied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		limiter.Limit(apiKey, 10)
		limiter.LimitRuns(apiKey, 2)
		finish := make(chan struct{})
		h := limited(t, limiter.Client(), config(), func(w http.ResponseWriter, _ *http.Request) { <-finish })
		done := make(chan int)
		for range 2 {
			go func() { done <- serve(h, request("POST")).Code }()
		}
		synctest.Wait()
		w := serve(h, request("POST"))
		if m := wantError(t, w, 429, "rate_limit_exceeded"); !strings.Contains(m, "concurrent runs") {
			t.Errorf("message %q", m)
		}
		wantLimit(t, w.Header(), "10", "8")
		if got := w.Header().Get("Retry-After"); got != "5" { // a hint
			t.Errorf("Retry-After %s", got)
		}
		close(finish)
		if a, b := <-done, <-done; a != 200 || b != 200 {
			t.Errorf("the two runs: %d, %d", a, b)
		}
		if runs := limiter.Runs(apiKey); len(runs) != 0 {
			t.Errorf("runs %v have a slot", runs)
		}
	})
}

func TestPanicFreesTheSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		h := limited(t, limiter.Client(), config(), func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		func() {
			defer func() {
				if recover() != http.ErrAbortHandler {
					t.Error("the panic did not go on")
				}
			}()
			serve(h, request("POST"))
		}()
		if runs := limiter.Runs(apiKey); len(runs) != 0 {
			t.Errorf("runs %v have a slot", runs)
		}
	})
}

func TestClientGoneFreesTheSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		ctx, cancel := context.WithCancel(t.Context())
		h := limited(t, limiter.Client(), config(), func(_ http.ResponseWriter, r *http.Request) {
			cancel()
			<-r.Context().Done()
		})
		serve(h, request("POST").WithContext(ctx))
		if runs := limiter.Runs(apiKey); len(runs) != 0 {
			t.Errorf("runs %v have a slot", runs)
		}
	})
}

func TestAcceptedRunKeepsItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		var id string
		h := limited(t, limiter.Client(), config(), func(w http.ResponseWriter, r *http.Request) {
			id = httplimit.LeaseFromContext(r.Context()).ID()
			w.WriteHeader(http.StatusEarlyHints) // not the answer yet
			w.WriteHeader(http.StatusAccepted)
		})
		serve(h, request("POST"))
		time.Sleep(29 * time.Second) // a worker has 30 to take the lease over
		worker := limiter.Client().Attach(id, 0)
		synctest.Sleep(5 * time.Minute)
		if len(limiter.Runs(apiKey)) != 1 {
			t.Error("the worker could not keep the lease")
		}
		if err := worker.Release(t.Context()); err != nil || len(limiter.Runs(apiKey)) != 0 {
			t.Errorf("%v, runs %v have a slot", err, limiter.Runs(apiKey))
		}
	})
}

// With one slot, a client can start its next run as soon as it has the response to the last.
func TestSlotIsFreeWhenTheResponseIsThere(t *testing.T) {
	limiter := clienttest.New(t)
	limiter.LimitRuns(apiKey, 1)
	srv := httptest.NewServer(limited(t, limiter.Client(), config(), func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "done")
	}))
	defer srv.Close()
	for i := range 100 {
		req, err := http.NewRequest("POST", srv.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", apiKey)
		res, err := srv.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		io.Copy(io.Discard, res.Body)
		res.Body.Close()
		if res.StatusCode != 200 {
			t.Fatalf("run %d: %s", i+1, res.Status)
		}
	}
}

func TestRunIDs(t *testing.T) {
	limiter := clienttest.New(t)
	h := limited(t, limiter.Client(), config(), nil)
	for range 2 {
		r := request("POST")
		r.Header.Set("X-Request-Id", "same")
		serve(h, r)
	}
	a, b := limiter.Requests()[0].RunID, limiter.Requests()[1].RunID
	if a == b || !strings.HasPrefix(a, "same-") || !strings.HasPrefix(b, "same-") {
		t.Errorf("run ids %q and %q, want two that begin with the request id", a, b)
	}
}

// whileRuns serves n simultaneous requests, whose handlers return when each request is being served or was refused. It
// returns how many were answered with each status.
func whileRuns(wrap func(http.HandlerFunc) http.Handler, run string, n int) map[int]int {
	finish, answers := make(chan struct{}), make(chan int, n)
	h := wrap(func(http.ResponseWriter, *http.Request) { <-finish })
	for range n {
		go func() {
			r := request("POST")
			r.Header.Set("Idempotency-Key", run)
			answers <- serve(h, r).Code
		}()
	}
	synctest.Wait()
	close(finish)
	statuses := map[int]int{}
	for range n {
		statuses[<-answers]++
	}
	return statuses
}

// A client that chooses the id of its run must not get past a limit by repeating it.
func TestRepeatedRunIsRefused(t *testing.T) {
	for name, run := range map[string]string{
		"id": "order-17", "long id": strings.Repeat("x", 300), "no text": "\xff", "the key": apiKey,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				limiter := clienttest.New(t)
				limiter.LimitRuns(apiKey, 2)
				cfg := config()
				cfg.RunID = func(r *http.Request) string { return r.Header.Get("Idempotency-Key") }
				wrap := func(next http.HandlerFunc) http.Handler { return limited(t, limiter.Client(), cfg, next) }
				for range 2 { // when the run is over its id begins another
					if got := whileRuns(wrap, run, 15); got[200] != 1 || got[409] != 14 {
						t.Errorf("15 simultaneous requests with one id were answered %v, want one 200 and 14 times 409", got)
					}
				}
				if got := whileRuns(wrap, "", 15); got[200] != 2 || got[429] != 13 {
					t.Errorf("15 simultaneous requests without an id were answered %v, want two 200 and 13 times 429", got)
				}
				for _, asked := range limiter.Requests() {
					if asked.RunID == apiKey {
						t.Error("the key is a run id, which is logged")
					}
				}
			})
		})
	}
}

// In a run a handler can use all abilities of its ResponseWriter.
func TestResponseWriterOfARun(t *testing.T) {
	srv := httptest.NewServer(limited(t, clienttest.New(t).Client(), config(), func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/flush":
			io.WriteString(w, "part")
			w.(http.Flusher).Flush()
			if err := http.NewResponseController(w).Flush(); err != nil {
				t.Errorf("Flush: %v", err)
			}
			<-r.Context().Done() // the client has read the part, and goes
		case "/copy":
			if _, ok := w.(io.ReaderFrom); !ok {
				t.Error("no io.ReaderFrom")
			}
			io.Copy(w, strings.NewReader("copied"))
		case "/hijack":
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Errorf("Hijack: %v", err)
				return
			}
			io.WriteString(conn, "HTTP/1.1 299 mine\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
			conn.Close()
		}
	}))
	defer srv.Close()
	post := func(path string, n int) (int, string) {
		req, err := http.NewRequest("POST", srv.URL+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", apiKey)
		res, err := srv.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		b := make([]byte, n)
		io.ReadFull(res.Body, b)
		return res.StatusCode, string(b)
	}
	for _, tt := range []struct {
		path, body string
		status     int
	}{{"/flush", "part", 200}, {"/copy", "copied", 200}, {"/hijack", "", 299}} {
		if status, body := post(tt.path, len(tt.body)); status != tt.status || body != tt.body {
			t.Errorf("%s: %d %q", tt.path, status, body)
		}
	}
}

// A goroutine that goes on after the response keeps the run's slot by a lease of its own, so that a third run is
// denied.
func TestGoroutineKeepsTheSlot(t *testing.T) {
	for name, take := range map[string]func(*client.Client, *http.Request) *client.Lease{
		"by TakeLease": func(_ *client.Client, r *http.Request) *client.Lease { return httplimit.TakeLease(r.Context()) },
		"by Attach": func(c *client.Client, r *http.Request) *client.Lease {
			return c.Attach(httplimit.LeaseFromContext(r.Context()).ID(), 0)
		},
	} {
		for _, status := range []int{http.StatusAccepted, http.StatusOK, http.StatusInternalServerError} {
			synctest.Test(t, func(t *testing.T) {
				limiter := clienttest.New(t)
				limiter.LimitRuns(apiKey, 2)
				c := limiter.Client()
				finish, finished := make(chan struct{}), make(chan error)
				h := limited(t, c, config(), func(w http.ResponseWriter, r *http.Request) {
					lease := take(c, r)
					go func() {
						<-finish
						finished <- lease.Release(context.Background())
					}()
					w.WriteHeader(status)
				})
				for range 2 {
					serve(h, request("POST"))
				}
				time.Sleep(10 * time.Minute)
				if w := serve(h, request("POST")); w.Code != 429 {
					t.Errorf("%s, after %d: a third run got %d, want 429", name, status, w.Code)
				}
				close(finish)
				for range 2 {
					if err := <-finished; err != nil {
						t.Error(err)
					}
				}
				if runs := limiter.Runs(apiKey); len(runs) != 0 {
					t.Errorf("%s, after %d: when all is over %v have a slot", name, status, runs)
				}
			})
		}
	}
}

// The goroutine may end before the handler returns.
func TestGoroutineThatIsDoneEarlyFreesTheSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		h := limited(t, limiter.Client(), config(), func(w http.ResponseWriter, r *http.Request) {
			if err := httplimit.TakeLease(r.Context()).Release(r.Context()); err != nil {
				t.Error(err)
			}
			w.WriteHeader(http.StatusAccepted)
		})
		serve(h, request("POST"))
		if runs := limiter.Runs(apiKey); len(runs) != 0 {
			t.Errorf("runs %v have a slot", runs)
		}
	})
}

func TestTakeLeaseWithoutARun(t *testing.T) {
	if l := httplimit.TakeLease(t.Context()); l != nil {
		t.Errorf("%v", l)
	}
}

// If the tier allows no runs, waiting does not help, and the client gets no Retry-After.
func TestDenialOfATierWithoutRuns(t *testing.T) {
	for wait, want := range map[time.Duration]contract.Code{0: contract.Forbidden, time.Second: contract.RateLimitExceeded} {
		if e, told := httplimit.Denial(client.ConcurrencyLimited, wait); e.Code != want || told != wait {
			t.Errorf("with a wait of %v: %v, told %v", wait, e, told)
		}
	}
}

// The handler or a worker in another process may end the run before the response with 202 is sent. Nothing is logged
// then.
func TestWorkDoneBeforeItsAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		worker := limiter.Client()
		var log bytes.Buffer
		cfg := config()
		cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		for name, release := range map[string]func(*client.Lease) error{
			"handler": func(l *client.Lease) error { return l.Release(t.Context()) },
			"worker":  func(l *client.Lease) error { return worker.Attach(l.ID(), 0).Release(t.Context()) },
		} {
			h := limited(t, limiter.Client(), cfg, func(w http.ResponseWriter, r *http.Request) {
				if err := release(httplimit.LeaseFromContext(r.Context())); err != nil {
					t.Error(err)
				}
				w.WriteHeader(http.StatusAccepted)
			})
			serve(h, request("POST"))
			if runs := limiter.Runs(apiKey); len(runs) != 0 || log.Len() > 0 {
				t.Errorf("%s: runs %v have a slot; the log says %q", name, runs, log.String())
			}
		}
	})
}
