// Command example is an HTTP server with limits, runs and an error body of its own. Its test needs no node.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

// newGateway returns a handler that passes the requests which limiter allows on to api. Each POST is a run.
func newGateway(limiter *client.Client, api *url.URL) http.Handler {
	limit, err := httplimit.New(limiter, httplimit.Config{
		Key:    httplimit.Bearer("sk_live_"),
		Run:    func(r *http.Request) bool { return r.Method == http.MethodPost },
		RunID:  func(r *http.Request) string { return r.Header.Get("Idempotency-Key") },
		Refuse: refuse,
	})
	if err != nil {
		log.Fatal(err)
	}
	return limit(httputil.NewSingleHostReverseProxy(api))
}

// refuse writes the error body of this API. The status and all headers but Content-Type are set already.
func refuse(w http.ResponseWriter, _ *http.Request, e contract.Error) {
	w.Header().Set("Content-Type", "application/problem+json")
	_ = json.NewEncoder(w).Encode(map[string]any{"title": e.Message, "status": e.Status()})
}

func main() {
	limiter, err := client.New("127.0.0.1:7070")
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("127.0.0.1:8080", newGateway(limiter, &url.URL{Scheme: "http", Host: "127.0.0.1:9000"})))
}
