package httplimit_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

// A whole gateway, and its test at the limit, are in client/example.
func ExampleNew() {
	limiter, err := client.New("127.0.0.1:7070")
	if err != nil {
		log.Fatal(err)
	}
	limit, err := httplimit.New(limiter, httplimit.Config{
		Key: httplimit.Bearer("sk_live_"),
		Run: func(r *http.Request) bool { return r.Method == http.MethodPost && r.URL.Path == "/excel/generate" },
	})
	if err != nil {
		log.Fatal(err)
	}
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello") })
	log.Fatal(http.ListenAndServe("127.0.0.1:8080", limit(api)))
}

// Each key has a limit of its own for reports, beside that for all requests: its tier has a meter of that name. Health checks
// have no key and no limit, so they go around the middleware.
func ExampleConfig_routes() {
	limiter, err := client.New("127.0.0.1:7070")
	if err != nil {
		log.Fatal(err)
	}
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
	log.Fatal(http.ListenAndServe("127.0.0.1:8080", mux))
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
