package stack

import (
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

// The first arguments with which the running program serves the app.
const (
	httplimitCommand = "httplimit"
	allowanceCommand = "httplimit-allowance"
)

// runHTTPLimit serves an API that limits itself with the Go middleware, until the process is killed.
func runHTTPLimit(nodes string, options ...client.Option) error {
	limiter, err := client.New(nodes, append(options, client.WithPolicy(client.FailOpen))...)
	if err != nil {
		return err
	}
	limit, err := httplimit.New(limiter, httplimit.Config{Key: httplimit.Bearer("sk_live_")})
	if err != nil {
		return err
	}
	reached := newCounter()
	mux := http.NewServeMux()
	mux.HandleFunc(reachedPath, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(reached.json()) })
	mux.Handle("/api/", limit(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { reached.add(r.URL.Path) })))
	return http.ListenAndServe(Address, mux)
}
