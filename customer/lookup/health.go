package lookup

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
)

const (
	// After so many failures in a row, refreshes pause until a request with one known key succeeds.
	checkAfter = 5
	// After so many, including such a request, the application is down.
	downAfter = 8
	// While it is down, the gap between a lane's requests doubles with each failure, up to maxBackoff.
	maxBackoff = 500 * time.Millisecond
	// hangAfter is how long the application must go without a good response to seem down, if requests
	// have failed or block all connections. A single slow request doesn't show that. It is less than a
	// second, so that a customer's retry after a 503 gets the last answer.
	hangAfter = 750 * time.Millisecond

	// unverifiedFor is how long the status reports that a customer's request had no answer.
	unverifiedFor = 10 * time.Second
	warnEvery     = time.Minute
)

// health tracks how the application responds to lookups, and logs what goes wrong.
type health struct {
	log          *slog.Logger
	failureLines throttle.Throttle

	mu       sync.Mutex // guards the rest
	status   Status     // its counters and texts
	inFlight []*request
	lastGood instant       // when the newest request that succeeded was sent
	slowest  time.Duration // of the recent successful requests

	failures                  int     // in a row
	failingSince, lastFailure instant // when the first of them was sent, and when the last ended
	checkFailed               bool    // one of them was a request with only a known key
	warned                    bool    // of them

	invalid, partlyUsable  entryReport
	unverifiedAt, missedAt instant
	unknownShare           float64 // moving average of the keys that callers waited for

	unknownStatus entryReport
	deniedUntil   instant // until when the status reports a request that an unknown status has denied
}

// A condition is the application's health at one moment.
type condition struct {
	failures              int
	lastGood, lastFailure instant
	hangsAt               instant // when it will have been silent for too long

	// seemsDown is enough to use an idle key's last answer when its caller has run out of time, and to
	// borrow answers. Callers still wait, because a retry or a slow response may come in time.
	seemsDown bool
	// down means that callers don't wait if there is a last answer, and that requests are rare.
	down    bool
	flooded bool // most new keys turn out to be unknown
}

func (h *health) condition(now instant) condition {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.conditionLocked(now)
}

func (h *health) conditionLocked(now instant) condition {
	c := condition{failures: h.failures, lastGood: h.lastGood, lastFailure: h.lastFailure, hangsAt: never, flooded: h.unknownShare > 0.5}
	if since := h.silentSinceLocked(); since != never {
		c.hangsAt = since + max(hangAfter, 2*h.slowest)
	}
	c.down = h.failures >= downAfter && h.checkFailed || h.failures > 0 && h.lastFailure >= c.hangsAt
	c.seemsDown = c.down || h.failures > 1 || now >= c.hangsAt && h.isBlockedLocked()
	return c
}

// isBlockedLocked reports whether no connection is left for the keys that callers wait for.
func (h *health) isBlockedLocked() bool {
	urgent := 0
	for _, r := range h.inFlight {
		if r.isUrgent() {
			urgent++
		}
	}
	return urgent >= maxUrgentInFlight || len(h.inFlight) >= maxInFlight
}

// silentSinceLocked returns when the first request after the last successful one was sent.
func (h *health) silentSinceLocked() instant {
	since := never
	if h.failures > 0 {
		since = h.failingSince
	}
	for _, r := range h.inFlight {
		if r.asked >= h.lastGood {
			since = min(since, r.asked)
		}
	}
	return since
}

// needsCheck reports whether it is time to find out if any lookup works.
func (c *condition) needsCheck() bool { return c.down || c.failures >= checkAfter }

// backoff returns the least time between the starts of two requests in a lane.
func (c *condition) backoff() time.Duration {
	if !c.down {
		return 0
	}
	return min(minGap<<min(max(c.failures-downAfter, 0)+1, 8), maxBackoff)
}

func (h *health) sent(r *request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.inFlight = append(h.inFlight, r)
}

func (h *health) endedLocked(r *request) {
	h.inFlight = slices.DeleteFunc(h.inFlight, func(other *request) bool { return other == r })
}

func (h *health) succeeded(r *request, t tally) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endedLocked(r)
	if h.warned {
		h.log.Info("key lookups are working again", "failed_for", (r.asked + r.took - h.failingSince).Round(time.Millisecond))
	}
	if !t.anyFound && h.checkFailed && h.missedAt > h.failingSince { // real keys may still fail
		h.status.Unverified, h.unverifiedAt = "recent lookups have failed, except those that found no key: "+h.status.Failure, h.missedAt
	}
	h.failures, h.checkFailed, h.warned, h.status.Failure, h.lastGood = 0, false, false, "", max(h.lastGood, r.asked)
	h.slowest = max(r.took, h.slowest*3/4)
	if r.isUrgent() {
		const weightOfPast = 100 // keys
		h.unknownShare = (weightOfPast*h.unknownShare + float64(t.unknown)) / float64(weightOfPast+t.found+t.unknown)
	}
	h.status.Succeeded++
	h.status.Found += uint64(t.found)
	h.status.Unknown += uint64(t.unknown)
}

// failed notes a failed request. It says nothing about the application if a later one has succeeded.
func (h *health) failed(r *request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endedLocked(r)
	if h.status.Failed++; r.asked < h.lastGood {
		return
	}
	if h.failures++; h.failures == 1 {
		h.failingSince = r.asked
	}
	h.checkFailed = h.checkFailed || len(r.jobs) == 0
	h.status.Failure, h.lastFailure = r.err.Error(), r.asked+r.took
	// An outage is logged even soon after another, or the last line would say that lookups work.
	if requests := h.failureLines.Count(time.Now(), warnEvery); requests > 0 || !h.warned && h.lastFailure-h.failingSince >= time.Second {
		h.warned = true
		h.log.Warn("a key lookup failed: known keys keep their cached results, and new keys can't be verified",
			"error", h.status.Failure, "requests", max(requests, 1))
	}
}

// An entryReport is the latest problem of one kind with an entry.
type entryReport struct {
	key   Hash
	text  string
	at    instant
	lines throttle.Throttle
}

// note replaces the report, and logs a sample. If problem is "", it ends the report about that key.
func (r *entryReport) note(log *slog.Logger, message string, key Hash, problem string, now instant) {
	if problem == "" {
		if key == r.key {
			r.text = ""
		}
		return
	}
	r.key, r.text, r.at = key, fmt.Sprintf("the key with hash %s: %s", shortHash(&key), problem), now
	if entries := r.lines.Count(time.Now(), warnEvery); entries > 0 {
		log.Warn(message, "sha256", shortHash(&key), "error", problem, "entries", entries)
	}
}

// recent returns the text, unless a key in use would have been reported again by now.
func (r *entryReport) recent(now instant, ttl time.Duration) string {
	if now-r.at > max(2*ttl, time.Minute) {
		return ""
	}
	return r.text
}

func shortHash(key *Hash) string { return hex.EncodeToString(key[:8]) }

// noteEntry notes what is wrong with a key's entry, if anything is.
func (h *health) noteEntry(key Hash, o *outcome, now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	invalid := ""
	if o.invalid != nil {
		invalid = o.invalid.Error()
		h.status.Invalid++
	} else if len(o.warnings) > 0 {
		h.status.PartlyUsable++
	}
	ofStatus := ""
	if o.hasUnknownStatus() {
		invalid, ofStatus = "", invalid
	}
	h.invalid.note(h.log, "the application returned an invalid entry for a key: a known key keeps its plan, and a new key can't be verified",
		key, invalid, now)
	h.unknownStatus.note(h.log, "the application returned an unknown status for a key, so its requests are denied", key, ofStatus, now)
	h.partlyUsable.note(h.log, "the application returned an entry that applies only in part", key, strings.Join(o.warnings, "; "), now)
}

func (h *health) dropped(now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Dropped++
	h.status.Unverified, h.unverifiedAt = "too many new keys are waiting for a lookup: block the source if this is a flood of random keys", now
}

// missed notes that a caller has got no answer, and reports whether an outage explains that.
func (h *health) missed(now instant) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.missedAt = now
	return h.conditionLocked(now).down
}

// unverified notes why a customer's request has got no answer.
func (h *health) unverified(why string, now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Unverified, h.unverifiedAt = why, now
}

func (h *health) unverifiedAsInvalid(now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Unverified, h.unverifiedAt = "the application returns an invalid entry for "+cmp.Or(h.invalid.text, "a key"), now
}

// deniedForStatus notes that a request was denied because its key has an unknown status.
func (h *health) deniedForStatus(now instant) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.deniedUntil = now + unverifiedFor
}

func (h *health) snapshot(now instant, ttl time.Duration) *Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	s, since := h.status, h.silentSinceLocked()
	if h.failures > 0 {
		s.FailingFor = now - h.failingSince
	}
	switch c, missed := h.conditionLocked(now), h.missedAt > since; {
	case !c.down && !missed: // retries are on their way, and no caller has noticed
		s.Failure = ""
	case missed && h.failures == 0 && now >= c.hangsAt:
		s.Failure, s.FailingFor = "the application is not responding", now-since
	}
	s.InvalidEntry = cmp.Or(h.unknownStatus.recent(now, ttl), h.invalid.recent(now, ttl))
	if s.PartlyUsableEntry = h.partlyUsable.recent(now, ttl); now < h.deniedUntil {
		s.UnknownStatus = h.unknownStatus.text
	}
	if now-h.unverifiedAt > unverifiedFor {
		s.Unverified = ""
	}
	return &s
}
