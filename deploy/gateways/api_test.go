//go:build gateways

package gateways_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/websocket"
)

// An api is the API behind the gateways. It answers with the request that it received, but for some paths.
type api struct {
	at string

	mu   sync.Mutex
	seen map[string][]received // by path

	second chan struct{} // lets /api/events send its second event
}

// received is what the API got of a request.
type received struct {
	Method, URL, Host, Body string
	Header                  http.Header
}

// startAPI starts an API. All its answers have an X-Request-Id and limits of its own.
//
//	?status=403          answers with that status
//	?hints               sends 103 Early Hints first
//	?readable            allows every origin, with CORS headers
//	?cacheable           lets all caches store the response
//	?only=NAME           sends no X-RateLimit-Limit, but the header NAME with the value 0, if NAME isn't empty
//	/api/hangup/...      takes the request, and closes the connection
//	/api/events          sends an event at once, and another on request; with ?whole in no chunks, as simple servers do
//	/api/socket          a WebSocket that echoes
func startAPI(t *testing.T) *api {
	t.Helper()
	a := &api{seen: map[string][]received{}, second: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("/", a.echo)
	mux.HandleFunc("/api/hangup/", func(w http.ResponseWriter, r *http.Request) {
		a.record(r)
		panic(http.ErrAbortHandler)
	})
	mux.HandleFunc("/api/events", a.events)
	mux.Handle("/api/socket", websocket.Handler(func(c *websocket.Conn) { _, _ = io.Copy(c, c) }))
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Request-Id", "the-apis-own")
		w.Header().Set("X-RateLimit-Limit", "999")
		w.Header().Set("RateLimit", `"api";r=999`)
		if strings.HasPrefix(r.URL.Path, "/api/") {
			mux.ServeHTTP(w, r)
			return
		}
		a.echo(w, r) // the mux would redirect //api/
	}))
	t.Cleanup(s.Close)
	a.at = s.Listener.Addr().String()
	return a
}

func (a *api) record(r *http.Request) received {
	body, _ := io.ReadAll(r.Body)
	got := received{Method: r.Method, URL: r.URL.String(), Host: r.Host, Body: string(body), Header: r.Header}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seen[r.URL.Path] = append(a.seen[r.URL.Path], got)
	return got
}

// requests returns what came to a path.
func (a *api) requests(path string) []received {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.seen[path]
}

func (a *api) echo(w http.ResponseWriter, r *http.Request) {
	got := a.record(r)
	if r.URL.Query().Has("hints") {
		w.WriteHeader(http.StatusEarlyHints)
	}
	if r.URL.Query().Has("only") {
		w.Header().Del("X-RateLimit-Limit")
		if name := r.URL.Query().Get("only"); name != "" {
			w.Header().Set(name, "0")
		}
	}
	if r.URL.Query().Has("readable") {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		w.Header().Set("Access-Control-Expose-Headers", "X-Total")
	}
	if r.URL.Query().Has("cacheable") {
		w.Header().Set("Cache-Control", "public, max-age=60")
		w.Header().Set("CDN-Cache-Control", "max-age=60")
		w.Header().Set("Vary", "Accept-Language")
	}
	if code, err := strconv.Atoi(r.URL.Query().Get("status")); err == nil {
		w.WriteHeader(code)
	}
	_ = json.NewEncoder(w).Encode(got)
}

func (a *api) events(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	if r.URL.Query().Has("whole") {
		w.Header().Set("Transfer-Encoding", "identity")
	}
	fmt.Fprint(w, "data: 1\n\n")
	_ = http.NewResponseController(w).Flush()
	select {
	case <-a.second:
		fmt.Fprint(w, "data: 2\n\n")
	case <-r.Context().Done():
	}
}
