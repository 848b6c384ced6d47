package lookup

import (
	"encoding/json"
	"fmt"
	"time"
)

// After a failure, only probes are sent until one succeeds. Then the keys of the failed request are
// sent again by themselves. If that fails too, one of them may be the cause, as when the application
// can't serialize a row. So they are split in halves until that key is alone, and counts as invalid.

type requestKind uint8

const (
	ordinaryRequest requestKind = iota
	retryRequest
	probeRequest // asks about the zero hash, which no key has
)

// A request is the keys that are sent together.
type request struct {
	kind      requestKind
	batches   []*batch
	refreshes []*entry // or the keys of a retry
	asked     instant
}

func (r *request) hashes() (all []Hash) {
	if r.kind == probeRequest {
		return []Hash{{}}
	}
	for _, b := range r.batches {
		for _, e := range b.entries {
			all = append(all, e.hash)
		}
	}
	for _, e := range r.refreshes {
		all = append(all, e.hash)
	}
	return all
}

// send makes a request, gives its keys the outcome, and wakes the callers that wait for them.
func (w *worker) send(r *request, hashes []Hash) {
	var entries map[Hash]json.RawMessage
	c, err := w.openClient()
	if err == nil {
		entries, err = c.fetch(w.ctx, hashes)
	}
	switch {
	case w.ctx.Err() != nil:
	case err != nil:
		w.handleFailure(r, err)
	default:
		w.handleResponse(r, entries)
	}
}

func (w *worker) handleResponse(r *request, entries map[Hash]json.RawMessage) {
	took := w.now() - r.asked
	var waited, refreshed tally
	for _, b := range r.batches {
		for _, e := range b.entries {
			w.apply(e, w.outcomeOf(e, entries[e.hash], &waited), r.asked, false)
		}
		close(b.done)
	}
	for _, e := range r.refreshes {
		w.apply(e, w.outcomeOf(e, entries[e.hash], &refreshed), r.asked, true)
	}
	w.health.succeeded(r, took, &waited, &refreshed, w.now())
}

func (w *worker) handleFailure(r *request, err error) {
	now := w.now()
	isDown := w.health.failed(r, err, now)
	switch n := len(r.refreshes); {
	case r.kind == probeRequest && isDown:
		w.abandon(w.queue.takeBatches(), false)
	case r.kind == retryRequest && n == 1:
		e := r.refreshes[0]
		w.health.foundInvalid(e.hash, fmt.Errorf("lookup requests fail when they include this key: %w", err), now)
		w.apply(e, oldOutcome{invalid: true}, r.asked, true)
	case r.kind == retryRequest:
		w.queue.addRetry(r.refreshes[:n/2], now)
		w.queue.addRetry(r.refreshes[n/2:], now)
	default:
		w.queue.addRetry(append(r.refreshes, w.abandon(r.batches, true)...), now)
	}
}

// abandon borrows answers for batches that get no response, and wakes their callers. With retry, it returns the entries that
// the caller must add to the retries. Without, new keys are forgotten.
func (w *worker) abandon(batches []*batch, retry bool) (retries []*entry) {
	w.borrow(batches)
	for _, b := range batches {
		for _, e := range b.entries {
			s := w.table.lock(&e.hash)
			switch e.batch = nil; {
			case e.removed, e.inUse:
			case retry:
				e.inUse, retries = true, append(retries, e)
			case !e.record.exists():
				w.table.removeLocked(s, e)
			}
			s.mu.Unlock()
		}
		close(b.done)
	}
	return retries
}

// isIdle reports whether e, which is due, is no longer worth a request, and then ends its refreshes.
func (w *worker) isIdle(e *entry, now instant, ttl time.Duration) bool {
	s := w.table.lock(&e.hash)
	defer s.mu.Unlock()
	switch {
	case e.removed:
	case e.record.exists():
		e.inUse = now-e.used < idleTTLs*ttl
		return !e.inUse
	case now-e.used < rejectFor:
		return false
	default: // a new key whose caller has given up, or one of a flood
		w.table.removeLocked(s, e)
	}
	return true
}

// An oldOutcome is what a response has said about one key.
type oldOutcome struct {
	record           record // exists if neither of the others is set
	unknown, invalid bool
}

// outcomeOf reads a key's entry in a response, and counts it in t.
func (w *worker) outcomeOf(e *entry, encoded json.RawMessage, t *tally) oldOutcome {
	r, _, err := parseEntry(encoded, e.hash, w.policy.Load())
	switch {
	case err != nil:
		w.health.foundInvalid(e.hash, err, w.now())
		return oldOutcome{invalid: true}
	case !r.exists():
		t.unknown++
		return oldOutcome{unknown: true}
	}
	t.found++
	return oldOutcome{record: r}
}

// apply stores the outcome of the request that was sent at asked, and schedules the key's next
// refresh. refreshed says that e was a refresh or a retry, and not in a batch.
func (w *worker) apply(e *entry, o oldOutcome, asked instant, refreshed bool) {
	s := w.table.lock(&e.hash)
	defer s.mu.Unlock()
	now := w.now()
	if refreshed {
		e.inUse = false
	} else {
		e.batch = nil
	}
	switch {
	case e.removed:
		return
	case asked < e.asked:
	case o.unknown, o.invalid:
		e.unknown = o.unknown
		*s.rejectSlot(&e.hash) = reject{idOf(&e.hash), now + min(rejectFor, w.settings().TTL), o.unknown}
	default:
		w.table.setLocked(s, e, o.record, asked)
	}
	switch {
	case e.unknown || !e.record.exists():
		w.table.removeLocked(s, e)
	case !e.inUse:
		e.inUse = true
		w.queue.schedule(e, now)
	}
}
