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
)

// health tracks how the application responds, and logs what goes wrong.
type health struct {
	log                        *slog.Logger
	failureLines, invalidLines throttle.Throttle

	mu           sync.Mutex // guards the rest
	status       Status     // its counters, Failure and InvalidEntry
	failures     int        // in a row
	failingSince instant
	warned       bool    // of the current failures
	lastGood     instant // when the newest request that succeeded was sent
	invalidAt    instant
	latency      time.Duration // moving average of successful requests
	unknownShare float64       // moving average of the keys that callers waited for
}

// A tally counts what a response said about its keys.
type tally struct{ found, unknown int }

func (h *health) succeeded(r *request, took time.Duration, waited, refreshed *tally, now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.warned {
		h.log.Info("key lookups are working again", "failed_for", (now - h.failingSince).Round(time.Millisecond))
	}
	h.failures, h.warned, h.status.Failure, h.lastGood = 0, false, "", max(h.lastGood, r.asked)
	if h.status.Succeeded++; h.status.Succeeded == 1 {
		h.latency = took
	}
	h.latency += (took - h.latency) / 4
	const weightOfPast = 100 // keys
	h.unknownShare = (weightOfPast*h.unknownShare + float64(waited.unknown)) / float64(weightOfPast+waited.found+waited.unknown)
	h.status.Found += uint64(waited.found + refreshed.found)
	h.status.Unknown += uint64(waited.unknown + refreshed.unknown)
}

func (h *health) foundInvalid(key Hash, err error, now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	digits := hex.EncodeToString(key[:8])
	h.status.Invalid++
	h.status.InvalidEntry, h.invalidAt = fmt.Sprintf("the key with hash %s: %v", digits, err), now
	if entries := h.invalidLines.Count(time.Now(), warnEvery); entries > 0 {
		h.log.Warn("the application returned an invalid entry for a key: a known key keeps its cached result, and a new key can't be verified",
			"sha256", digits, "error", err.Error(), "entries", entries)
	}
}

// failed notes a failed request, and reports whether the application may be down. It isn't if a
// later request has succeeded.
func (h *health) failed(r *request, err error, now instant) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.status.Failed++; r.asked < h.lastGood {
		return false
	}
	if h.failures++; h.failures == 1 {
		h.failingSince = now
	}
	h.status.Failure = err.Error()
	// An outage is logged even soon after another, or the last line would say that lookups work.
	if requests := h.failureLines.Count(time.Now(), warnEvery); requests > 0 || !h.warned && now-h.failingSince >= time.Second {
		h.warned = true
		h.log.Warn("a key lookup failed: known keys keep their cached results, and new keys can't be verified",
			"error", err.Error(), "requests", max(requests, 1))
	}
	return true
}

func (h *health) dropped() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Dropped++
}

func (h *health) isFailing() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failures > 0
}

// gap returns the least time between the starts of two requests.
func (h *health) gap() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.gapLocked()
}

func (h *health) gapLocked() time.Duration {
	gap := min(max(h.latency/maxInFlight, minGap), maxGap)
	if h.failures > 1 {
		return min(gap<<min(h.failures-1, 8), maxBackoff)
	}
	return gap
}

// seemsDown reports whether the application keeps failing, or takes clearly longer than usual for a lookup
// that has waited for so long.
func (h *health) seemsDown(waited time.Duration) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failures > 1 || waited > h.usualWaitLocked()
}

// isOverdue reports whether a caller gets the last answer in place of a lookup that has taken so long.
func (h *health) isOverdue(waited time.Duration) bool {
	return h.seemsDown(0) || waited >= h.idleWait()
}

// idleWait returns for how long a lookup is awaited if there is a last answer to fall back on.
func (h *health) idleWait() time.Duration { return max(2*h.usualWait(), minIdleWait) }

// usualWait returns how long a lookup takes at most while the application responds as usual.
func (h *health) usualWait() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.usualWaitLocked()
}

func (h *health) usualWaitLocked() time.Duration { return h.gapLocked() + h.latency*3/2 }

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
