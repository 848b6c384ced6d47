// Package lookuptest is a fake application that serves key lookups. Only tests import it.
package lookuptest

import (
	"encoding/json"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
)

// An App is an http.Handler with a database of keys. The zero App has no keys, and responds at once.
// It is safe for concurrent use.
type App struct {
	mu       sync.Mutex // guards the rest
	entries  map[string]json.RawMessage
	latency  time.Duration
	override http.HandlerFunc
	stats    Stats
	asked    map[string]int
	inFlight int
	feed     feed
}

// Stats counts the lookups that an App has received.
type Stats struct {
	Requests, Hashes           int
	MostInFlight, LargestBatch int
	Authorization              string // of the last request
}

// Serve serves a on lis until the test ends, and returns its URL.
func (a *App) Serve(t testing.TB, lis net.Listener) string {
	server := &http.Server{Handler: a, ReadHeaderTimeout: time.Hour}
	go func() { _ = server.Serve(lis) }()
	t.Cleanup(func() { _ = server.Close() })
	return "http://" + lis.Addr().String() + "/keys"
}

// Set gives a raw key an entry in JSON, such as {"tier": "pro"}. An empty entry deletes the key.
// The feed of changes reports it.
func (a *App) Set(key, entry string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.feed.changes = append(a.feed.changes, policy.HashKey(key))
	if a.entries == nil {
		a.entries = make(map[string]json.RawMessage)
	}
	if entry == "" {
		delete(a.entries, policy.HashKey(key))
	} else {
		a.entries[policy.HashKey(key)] = json.RawMessage(entry)
	}
}

// SetLatency delays the response to each lookup by d. The response has the entries of when the request arrived.
func (a *App) SetLatency(d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.latency = d
}

// Override has h write the responses to all lookups, until it is called with nil.
func (a *App) Override(h http.HandlerFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.override = h
}

// Fail is a handler for Override that responds with status 500.
func Fail(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) }

// Hang is a handler for Override that never responds.
func Hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// Stats returns the counts so far.
func (a *App) Stats() Stats {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stats
}

// Asked returns in how many requests a raw key has been, if it had an entry then.
func (a *App) Asked(key string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.asked[policy.HashKey(key)]
}

func (a *App) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == changesPath {
		a.serveChanges(w, r)
		return
	}
	var req struct{ SHA256 []string }
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil || r.Method != http.MethodPost {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	keys, latency, override := a.begin(req.SHA256, r.Header.Get("Authorization"))
	defer a.end()
	select {
	case <-time.After(latency):
	case <-r.Context().Done():
		return
	}
	if override != nil {
		override(w, r)
	} else if err := json.NewEncoder(w).Encode(map[string]any{"keys": keys}); err != nil {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func (a *App) begin(hashes []string, authorization string) (map[string]json.RawMessage, time.Duration, http.HandlerFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.asked == nil {
		a.asked = make(map[string]int)
	}
	a.inFlight++
	s := &a.stats
	s.Requests, s.Hashes, s.Authorization = s.Requests+1, s.Hashes+len(hashes), authorization
	s.MostInFlight, s.LargestBatch = max(s.MostInFlight, a.inFlight), max(s.LargestBatch, len(hashes))
	keys := make(map[string]json.RawMessage)
	for _, hash := range hashes {
		if entry, ok := a.entries[hash]; ok {
			keys[hash] = entry
			a.asked[hash]++
		}
	}
	return keys, a.latency, a.override
}

func (a *App) end() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inFlight--
}
