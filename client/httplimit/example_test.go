package httplimit_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// dial stands for client.New("127.0.0.1:7070"): it connects to a limiter in memory, which allows 10 units.
func dial() (c *client.Client, stop func()) {
	limiter, end := fakelimiter.Serve()
	c, err := client.New(fakelimiter.Target, client.WithTimeout(time.Minute), client.WithDialOptions(limiter.DialOption()))
	if err != nil {
		log.Fatal(err)
	}
	return c, func() { c.Close(); end() }
}

// show prints the status of a GET with an API key, and how many requests the key has left.
func show(handler http.Handler, path string) {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
	r.Header.Set("Authorization", "Bearer sk_live_example")
	handler.ServeHTTP(w, r)
	fmt.Println(path, w.Code, w.Header().Values("X-RateLimit-Remaining"))
}

// A whole gateway, and its test at the limit, are in client/example.
func ExampleNew() {
	limiter, stop := dial()
	defer stop()
	limit, err := httplimit.New(limiter, httplimit.Config{
		Key: httplimit.Bearer("sk_live_"),
		Run: func(r *http.Request) bool { return r.Method == http.MethodPost && r.URL.Path == "/excel/generate" },
	})
	if err != nil {
		log.Fatal(err)
	}
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello") })
	handler := limit(api) // pass it to http.ListenAndServe

	show(handler, "/")
	// Output:
	// / 200 [9]
}

// Each key has a limit of its own for reports, beside that for all requests: its tier has a meter of that name. Health checks
// have no key and no limit, so they go around the middleware.
func ExampleConfig_routes() {
	limiter, stop := dial()
	defer stop()
	limit, err := httplimit.New(limiter, httplimit.Config{
		Key: httplimit.Bearer("sk_live_"),
		Meters: func(r *http.Request) client.Meters {
			if r.URL.Path != "/reports" {
				return client.Meters{}
			}
			return client.Meter("reports", 1)
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello") })
	mux := http.NewServeMux()
	mux.Handle("/", limit(api))
	mux.HandleFunc("GET /healthz", func(http.ResponseWriter, *http.Request) {})

	show(mux, "/reports")
	show(mux, "/healthz")
	// Output:
	// /reports 200 [9]
	// /healthz 200 []
}

// A handler that answers at once and goes on working keeps the run's slot by a lease of its own.
func ExampleTakeLease() {
	api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		lease := httplimit.TakeLease(r.Context()) // before the handler returns
		go func() {
			defer lease.Release(context.Background())
			generateReport(lease.Lost()) // which stops if the slot is lost
		}()
		w.WriteHeader(http.StatusAccepted)
	})

	w := httptest.NewRecorder()
	api.ServeHTTP(w, httptest.NewRequest("POST", "/reports", nil)) // in life, behind httplimit.New
	fmt.Println(w.Code)
	// Output:
	// 202
}

func generateReport(<-chan struct{}) {}
