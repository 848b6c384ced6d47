package lookup

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// A request can fail for several reasons, and the steps after a failure tell them apart:
//
//   - One of the application's servers is broken. The batch is sent again at once. See also patience.
//   - The application fails if it finds no row. A retry also has a key that is known to exist.
//   - The request is too large, or the application can't serialize one row. The batch is split in
//     halves until they succeed, or until one key is left and counts as invalid. See batchLimit.
//   - The application is down. Then a request with only a known key fails too: see condition.

const (
	// splitAfter is after how many failures a batch is split. For unreliableFor after a batch has
	// succeeded on a retry, failures say less about its keys, and it takes splitAfterIfUnreliable.
	splitAfter             = 2
	splitAfterIfUnreliable = 5
	unreliableFor          = time.Minute
	// A single key counts as invalid after blameFactor times as many failures, if other keys work.
	blameFactor = 3
	// slowFailure is how long a request must take to count as splitAfter failures. Sending it again
	// unchanged would block a connection for as long.
	slowFailure = 2 * time.Second
	// maxRetrying is how many of a lane's keys may await a retry before the lane takes no others.
	maxRetrying = 4 * MaxBatch
)

// A batch is the jobs of one request.
type batch struct {
	jobs     []*job
	failures int     // of requests with exactly these jobs
	failedAt instant // when the first of those was sent
}

// newBatch returns the batch for jobs that haven't been sent yet, or nil if none is left. A suspect
// gets a request of its own, so that it doesn't delay other keys.
func (l *lane) newBatch(jobs []*job) *batch {
	jobs = slices.DeleteFunc(jobs, func(j *job) bool {
		if j.suspect {
			l.addRetry(&batch{jobs: []*job{j}, failures: splitAfter*blameFactor - 2, failedAt: j.due})
		}
		return j.suspect
	})
	if l.retried = false; len(jobs) == 0 {
		return nil
	}
	return &batch{jobs: jobs}
}

// addRetry queues b. It goes first, so that a size that works is found quickly, unless it is a single key
// that keeps failing.
func (l *lane) addRetry(b *batch) {
	place := 0
	if len(b.jobs) == 1 && b.failures >= splitAfter {
		place = len(l.retries)
	}
	l.retries, l.retrying = slices.Insert(l.retries, place, b), l.retrying+len(b.jobs)
}

// retryIsNext reports whether the lane's next request is a retry. Retries take turns with other keys.
func (l *lane) retryIsNext(othersAreDue bool) bool {
	return len(l.retries) > 0 && (!othersAreDue || !l.retried || l.retrying >= maxRetrying)
}

// takeRetry removes and returns the next retry, or its first limit jobs.
func (l *lane) takeRetry(limit int) *batch {
	b := l.retries[0]
	if len(b.jobs) > limit {
		b = &batch{jobs: moveFirst(nil, &b.jobs, limit)}
	} else {
		moveFirst(nil, &l.retries, 1)
	}
	l.retrying, l.retried = l.retrying-len(b.jobs), true
	return b
}

// hashesOf returns the keys to ask about for b. Every third try has no added key, in case that one
// is the cause.
func (d *dispatcher) hashesOf(b *batch) []Hash {
	hashes := make([]Hash, len(b.jobs), len(b.jobs)+1)
	for i, j := range b.jobs {
		hashes[i] = j.entry.hash
	}
	if len(hashes) > 0 && (b.failures%3 == 0 || len(hashes) >= d.limit.size) {
		return hashes
	}
	switch known, ok := d.table.randomKnownKey(hashes); {
	case ok:
		return append(hashes, known)
	case len(hashes) == 0:
		return []Hash{d.lastFailed}
	}
	return hashes
}

func (d *dispatcher) handleFailure(r *request, now instant) {
	b, c := r.batch, d.health.condition(now)
	if b.failures == 0 {
		b.failedAt = r.asked
	}
	if b.failures++; r.took >= slowFailure {
		b.failures += splitAfter - 1
	}
	n, tries := len(b.jobs), splitAfter
	if now < d.unreliableUntil || d.patience.isImpatient(now) {
		tries = splitAfterIfUnreliable
	}
	d.limit.failed(len(r.hashes), b.failures >= tries)
	if n > 0 {
		d.lastFailed = b.jobs[rand.IntN(n)].entry.hash
	}
	switch {
	case n == 0:
	case c.down && r.lane == &d.urgent:
		d.abandonWaiting(b)
	case n == 1 && b.failures >= blameFactor*tries && !c.down && c.lastGood > b.failedAt:
		cause := fmt.Errorf("lookup requests fail when they include this key: %w", r.err)
		d.complete(b.jobs[0], outcome{invalid: cause}, r.asked, breaksRequests)
	case n > 1 && b.failures >= tries:
		r.lane.addRetry(&batch{jobs: b.jobs[:n/2]})
		r.lane.addRetry(&batch{jobs: b.jobs[n/2:]})
	default:
		r.lane.addRetry(b)
	}
}

// abandonWaiting gives up b and all other jobs that callers wait for, because the application is
// down. Otherwise they would delay the callers that come after the outage.
func (d *dispatcher) abandonWaiting(b *batch) {
	for _, other := range append(d.urgent.retries, b) {
		d.abandoned = append(d.abandoned, other.jobs...)
	}
	d.urgent.retries, d.urgent.retrying = nil, 0
	d.abandoned = append(d.abandoned, d.queue.takeWaiting(d.queue.waiting())...)
}
