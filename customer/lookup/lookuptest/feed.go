package lookuptest

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const changesPath = "/changes"

// PageSize is how many changes a response of the feed has at most.
const PageSize = 100

// A feed is an App's log of changes. A cursor is an index into it.
type feed struct {
	changes  []string // the hash of each key that was set
	oldest   int      // lower cursors have expired
	latency  time.Duration
	override http.HandlerFunc
	polls    int
}

// ChangesURL returns the URL of an App's feed, given the result of Serve.
func ChangesURL(url string) string { return strings.TrimSuffix(url, "/keys") + changesPath }

// ExpireCursors makes the feed respond with 410 to a poll that has missed any change so far.
func (a *App) ExpireCursors() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.feed.oldest = len(a.feed.changes)
}

// SetFeedLatency is SetLatency for the feed.
func (a *App) SetFeedLatency(d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.feed.latency = d
}

// OverrideFeed is Override for the feed.
func (a *App) OverrideFeed(h http.HandlerFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.feed.override = h
}

// Polls returns how many requests the feed has received.
func (a *App) Polls() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.feed.polls
}

func (a *App) serveChanges(w http.ResponseWriter, r *http.Request) {
	var req struct{ Since string }
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil || r.Method != http.MethodPost {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	a.mu.Lock()
	a.feed.polls++
	page, latency, override := a.pageLocked(req.Since), a.feed.latency, a.feed.override
	a.mu.Unlock()
	select {
	case <-time.After(latency):
	case <-r.Context().Done():
		return
	}
	switch {
	case override != nil:
		override(w, r)
	case page == nil:
		w.WriteHeader(http.StatusGone)
	case json.NewEncoder(w).Encode(page) != nil:
		w.WriteHeader(http.StatusInternalServerError)
	}
}

// pageLocked returns the response to a poll, or nil if the cursor is not valid.
func (a *App) pageLocked(since string) map[string]any {
	f, keys := &a.feed, make(map[string]json.RawMessage)
	from, err := strconv.Atoi(since)
	switch {
	case since == "":
		from = len(f.changes)
	case err != nil || from < f.oldest || from > len(f.changes):
		return nil
	}
	to := min(from+PageSize, len(f.changes))
	for _, hash := range f.changes[from:to] {
		keys[hash] = a.entries[hash]
	}
	return map[string]any{"keys": keys, "cursor": strconv.Itoa(to)}
}
