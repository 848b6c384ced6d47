package lookup

import (
	"encoding/hex"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/overten/sluice/internal/throttle"
)

const (
	maxInFlight = 4
	// Requests start from minGap to maxGap apart. A slow application gets them evenly spread, so
	// that no key waits for a whole request before its own can start.
	minGap = 12 * time.Millisecond
	maxGap = 50 * time.Millisecond
	// After each failure in a row the gap doubles, up to maxBackoff.
	maxBackoff = 500 * time.Millisecond

	warnEvery = time.Minute
	// slowRefresh is the lag of refreshes that counts as a problem.
	slowRefresh = 5 * time.Second
)

// A Status says how lookups are going. Counters start when the policy gets its key_lookup.
type Status struct {
	Keys int // known keys in the cache

	Succeeded, Failed       uint64 // requests
	Found, Unknown, Invalid uint64 // keys in successful requests, including refreshes
	Dropped                 uint64 // times that a new key was not looked up, because too many waited

	Failure      string        // why the last request failed; "" if it didn't
	FailingFor   time.Duration // since the first of the failures in a row
	InvalidEntry string        // what was wrong with a recent entry; "" if there was none
	RefreshLag   time.Duration // for how long the oldest refresh has been due
}

// Problems returns a sentence for each thing that an operator should fix. s may be nil.
func (s *Status) Problems() (all []string) {
	switch {
	case s == nil:
		return nil
	case s.Failure != "":
		all = append(all, fmt.Sprintf("key lookups have been failing for %v, so new keys can't be verified and changes don't arrive: %s",
			s.FailingFor.Round(time.Second), s.Failure))
	case s.RefreshLag > slowRefresh:
		all = append(all, fmt.Sprintf("key lookups are %v behind, so changes arrive late: speed up the application, or raise key_lookup.ttl",
			s.RefreshLag.Round(time.Second)))
	}
	if s.InvalidEntry != "" {
		all = append(all, "the application returns an invalid entry for "+s.InvalidEntry)
	}
	return all
}

// health tracks how the application responds, and logs what goes wrong.
type health struct {
	log                        *slog.Logger
	failureLines, invalidLines throttle.Throttle

	mu           sync.Mutex // guards the rest
	status       Status     // its counters, Failure and InvalidEntry
	failures     int        // in a row
	failingSince instant
	warned       bool // of the current failures
	probe        Hash // a key of the last request that failed
	invalidAt    instant
	latency      time.Duration // moving average of successful requests
	unknownShare float64       // moving average of the keys that callers waited for
}

// A tally counts what a response said about its keys.
type tally struct {
	found, unknown, invalid int
	invalidKey              Hash
	invalidErr              error
}

func (h *health) succeeded(waited, refreshed tally, took time.Duration, now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.warned {
		h.log.Info("key lookups work again", "failed_for", (now - h.failingSince).Round(time.Millisecond))
	}
	h.failures, h.warned, h.status.Failure = 0, false, ""
	if h.status.Succeeded++; h.status.Succeeded == 1 {
		h.latency = took
	}
	h.latency += (took - h.latency) / 4
	const weightOfPast = 100 // keys
	h.unknownShare = (weightOfPast*h.unknownShare + float64(waited.unknown)) / float64(weightOfPast+waited.found+waited.unknown)
	h.countLocked(&waited, now)
	h.countLocked(&refreshed, now)
}

func (h *health) countLocked(t *tally, now instant) {
	h.status.Found += uint64(t.found)
	h.status.Unknown += uint64(t.unknown)
	h.status.Invalid += uint64(t.invalid)
	if t.invalid == 0 {
		return
	}
	key := hex.EncodeToString(t.invalidKey[:8])
	h.status.InvalidEntry, h.invalidAt = fmt.Sprintf("the key with hash %s: %v", key, t.invalidErr), now
	if entries := h.invalidLines.Add(int64(t.invalid), time.Now(), warnEvery); entries > 0 {
		h.log.Warn("the application returned an invalid entry, so its key keeps its last answer or can't be verified",
			"sha256", key, "error", t.invalidErr.Error(), "entries", entries)
	}
}

func (h *health) failed(err error, key Hash, now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failures++; h.failures == 1 {
		h.failingSince = now
	}
	h.status.Failed++
	h.status.Failure, h.probe = err.Error(), key
	if requests := h.failureLines.Count(time.Now(), warnEvery); requests > 0 {
		h.warned = true
		h.log.Warn("a key lookup failed: known keys keep their last answers, and new keys can't be verified",
			"error", err.Error(), "requests", requests)
	}
}

func (h *health) dropped() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Dropped++
}

// failing reports whether the last request failed, and returns one of its keys.
func (h *health) failing() (key Hash, failing bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.probe, h.failures > 0
}

// gap returns the least time between the starts of two requests.
func (h *health) gap() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.gapLocked()
}

func (h *health) gapLocked() time.Duration {
	gap := min(max(h.latency/maxInFlight, minGap), maxGap)
	if h.failures > 1 { // a single failure delays nothing
		return min(gap<<min(h.failures-1, 8), maxBackoff)
	}
	return gap
}

// seemsDown reports whether the application fails, or takes clearly longer than usual for a lookup
// that has waited for so long.
func (h *health) seemsDown(waited time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failures > 0 || waited > h.gapLocked()+h.latency*3/2
}

// waitingIsFutile reports whether most new keys wait in vain, as in a flood of random keys.
func (h *health) waitingIsFutile() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failures > 0 || h.unknownShare > 0.5
}

func (h *health) snapshot(now instant, ttl time.Duration) *Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.status
	if h.failures > 0 {
		s.FailingFor = now - h.failingSince
	}
	if now-h.invalidAt > max(2*ttl, time.Minute) { // by then a key in use would have been reported again
		s.InvalidEntry = ""
	}
	return &s
}
