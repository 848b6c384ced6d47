package lookup

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// A request is one call of the application's lookup endpoint.
type request struct {
	*batch
	lane    *lane
	hashes  []Hash // those of the jobs, and perhaps one more: see hashesOf
	asked   instant
	timeout time.Duration

	took time.Duration
	err  error
}

func (r *request) isUrgent() bool { return len(r.jobs) > 0 && r.jobs[0].awaited }

// A response holds the application's response to a request. Its memory is reused, because refreshes
// would otherwise make most of a process's garbage, and each collection has to scan the whole cache.
type response struct {
	body     []byte
	outcomes map[Hash]outcome
}

var responses = sync.Pool{New: func() any { return &response{outcomes: make(map[Hash]outcome)} }}

// send makes a request. If it succeeds, send completes its jobs.
func (w *worker) send(r *request) {
	resp := responses.Get().(*response)
	defer responses.Put(resp)
	defer clear(resp.outcomes)
	err := w.fetch(r, resp)
	r.took, r.err = w.now()-r.asked, err
	switch {
	case w.ctx.Err() != nil:
	case err != nil:
		w.health.failed(r)
	default:
		w.health.succeeded(r, tallyOf(r.jobs, resp.outcomes))
		for _, j := range r.jobs {
			w.complete(j, resp.outcomes[j.entry.hash], r.asked, invalidEntry)
		}
	}
}

func (w *worker) fetch(r *request, resp *response) error {
	c, err := w.openClient()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(w.ctx, r.timeout)
	defer cancel()
	if resp.body, err = c.lookUp(ctx, r.hashes, resp.body); err != nil {
		return err
	}
	return decodeKeys(resp.body, w.policy.Load(), resp.outcomes)
}

// A tally counts what a response has said about its keys.
type tally struct {
	found, unknown int
	anyFound       bool // also if it wasn't the key of a job
}

func tallyOf(jobs []*job, outcomes map[Hash]outcome) tally {
	var t tally
	for _, o := range outcomes {
		if t.anyFound = o.record.exists(); t.anyFound {
			break
		}
	}
	for _, j := range jobs {
		switch o := outcomes[j.entry.hash]; {
		case o.invalid != nil:
		case o.record.exists():
			t.found++
		default:
			t.unknown++
		}
	}
	return t
}

// complete ends a job with the outcome of the request that was sent at asked. If the outcome is
// invalid, the key is rejected for the reason ifInvalid.
func (w *worker) complete(j *job, o outcome, asked instant, ifInvalid rejectReason) {
	e, now := j.entry, w.now()
	w.health.noteEntry(e.hash, &o, now)
	s := w.table.lock(&e.hash)
	defer s.mu.Unlock()
	superseded := e.removed || e.record.exists() && asked <= e.asked // the feed or a later request was quicker
	if !superseded {
		w.keepListedLocked(e, &o)
	}
	switch {
	case superseded:
	case o.invalid != nil:
		w.storeLocked(s, e, &o, asked)
		w.rejectLocked(s, e, ifInvalid, now)
	case o.record.exists():
		w.storeLocked(s, e, &o, asked)
	default:
		w.rejectLocked(s, e, noSuchKey, now)
		if asked <= instant(w.feedStart.Load()) { // the feed wouldn't report a sign-up right after it
			s.rejectSlot(&e.hash).until = now
		}
	}
	if j.awaited {
		e.inUse = e.record.exists()
		w.reportUnverified(j, &o, now)
	}
	w.endLocked(s, j)
	if e.inUse && w.mayHaveMissedChange(e) {
		w.refreshSoonLocked(s, e, now)
	}
}

// storeLocked gives e what is usable of o, if anything is.
func (w *worker) storeLocked(s *shard, e *entry, o *outcome, asked instant) {
	if r := o.after(&e.record, w.policy.Load()); r.exists() {
		w.table.setLocked(s, e, r, asked)
		e.doubtful = o.invalid != nil && w.feed.Load() != nil // it may name a tier that the next policy has
	}
}

// reportUnverified notes in the status if a caller of j was a customer, and got no answer.
func (w *worker) reportUnverified(j *job, o *outcome, now instant) {
	switch {
	case o.hasUnknownStatus():
		w.health.deniedForStatus(now)
	case o.invalid != nil && (j.missed || !j.entry.record.exists()):
		w.health.unverifiedAsInvalid(now)
	case o.record.exists() && j.missed:
		w.health.unverified(fmt.Sprintf("a request could not wait for its lookup, which took %v: %s",
			(now-j.due).Round(time.Millisecond), slowLookupFix), now)
	}
}

const slowLookupFix = "speed up the application, or give callers more time"

// endLocked wakes the callers of a job. It removes the key if there is no answer, and none is on its way.
func (w *worker) endLocked(s *shard, j *job) {
	e := j.entry
	if j.awaited {
		e.waiting = nil
		j.wakeLocked()
	} else {
		e.refreshing = false
	}
	if !e.removed && !e.record.exists() && e.waiting == nil && !e.refreshing {
		w.table.removeLocked(s, e)
	}
}

// rejectLocked remembers for a moment why a lookup of e has given no record, so that it isn't
// repeated for every request. An unknown key is removed, and any other keeps its last answer.
func (w *worker) rejectLocked(s *shard, e *entry, why rejectReason, now instant) {
	length := min(rejectFor, w.settings().TTL)
	if why == breaksRequests && !e.record.exists() { // it may have been bad luck, and the customer is locked out
		length = time.Second
	}
	*s.rejectSlot(&e.hash) = reject{idOf(&e.hash), now + length, why}
	if why == noSuchKey {
		e.unknown = true
		w.table.removeLocked(s, e)
	}
}
