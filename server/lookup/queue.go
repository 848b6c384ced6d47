package lookup

import (
	"slices"
	"sync"
	"time"
)

const (
	// A request has up to batchesInRequest batches of batchSize keys. Refreshes get the rest of it.
	batchSize        = MaxBatch / 4
	batchesInRequest = 3
	// maxWaiting is how many new keys may wait for a request. Further ones are not looked up.
	maxWaiting = 50_000
)

// A batch is a group of keys that callers wait for, and that go into the same request.
type batch struct {
	entries []*entry // the queue's lock guards it until the batch is taken
	began   instant
	idle    bool          // its keys have a last answer
	done    chan struct{} // closed when the entries have the outcome of the request
}

// A refresh is an entry in use, with the time of its last lookup.
type refresh struct {
	entry *entry
	last  instant
}

// A retry is a group of keys whose request has failed.
type retry struct {
	entries []*entry
	since   instant
}

// A queue has the keys that are to be looked up, each kind in the order of arrival.
type queue struct {
	mu        sync.Mutex // guards the rest
	idle, new []*batch   // idle keys go first, so that a flood of new ones can't delay them
	waiting   int        // entries in the batches
	refreshes []refresh  // sorted by last
	retries   []retry
	retried   bool // the last request was a retry
}

// add puts e into a batch and returns that. If the queue is full, it returns nil, unless the key is
// idle. first reports that no other key was waiting.
func (q *queue) add(e *entry, idle bool, now instant) (b *batch, first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	batches := &q.new
	if idle {
		batches = &q.idle
	} else if q.waiting >= maxWaiting {
		return nil, false
	}
	if n := len(*batches); n == 0 || len((*batches)[n-1].entries) == batchSize {
		*batches = append(*batches, &batch{began: now, idle: idle, done: make(chan struct{})})
	}
	b = (*batches)[len(*batches)-1]
	b.entries = append(b.entries, e)
	q.waiting++
	return b, q.waiting == 1
}

// refreshAfter returns how long after a lookup the next one is due. That is a little before the TTL
// ends: after a cold start all keys are due at about the same time, and have to queue.
func refreshAfter(ttl time.Duration) time.Duration { return ttl - min(ttl/10, 5*time.Second) }

// schedule has e refreshed within a TTL of now.
func (q *queue) schedule(e *entry, now instant) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.refreshes = append(q.refreshes, refresh{e, now})
}

// addRetry has entries sent again in a request of their own.
func (q *queue) addRetry(entries []*entry, now instant) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(entries) > 0 {
		q.retries = append(q.retries, retry{entries, now})
	}
}

// due returns when there is something to send, which may be in the past, and false if never.
func (q *queue) due(ttl time.Duration) (at instant, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.waiting > 0 || len(q.retries) > 0:
		return 0, true
	case len(q.refreshes) > 0:
		return q.refreshes[0].last + refreshAfter(ttl), true
	}
	return 0, false
}

// take returns the keys for one request, without its hashes. Retries take turns with other keys.
// Refreshes that are nearly due are included, so that they share requests.
func (q *queue) take(now instant, ttl time.Duration) *request {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := &request{asked: now}
	othersDue := q.waiting > 0 || len(q.refreshes) > 0 && q.refreshes[0].last+refreshAfter(ttl) <= now
	if q.retried = len(q.retries) > 0 && !(q.retried && othersDue); q.retried {
		r.kind, r.refreshes = retryRequest, pop(&q.retries).entries
		return r
	}
	room := MaxBatch
	for _, batches := range []*[]*batch{&q.idle, &q.new} {
		for len(*batches) > 0 && len(r.batches) < batchesInRequest {
			b := pop(batches)
			r.batches, room, q.waiting = append(r.batches, b), room-len(b.entries), q.waiting-len(b.entries)
		}
	}
	before := now - refreshAfter(ttl) + min(ttl/20, time.Second)
	for len(r.refreshes) < room && len(q.refreshes) > 0 && q.refreshes[0].last <= before {
		r.refreshes = append(r.refreshes, pop(&q.refreshes).entry)
	}
	return r
}

// takeBatches removes and returns all batches.
func (q *queue) takeBatches() []*batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := slices.Concat(q.idle, q.new)
	q.idle, q.new, q.waiting = nil, nil, 0
	return all
}

// lag returns for how long the oldest refresh has been due.
func (q *queue) lag(now instant, ttl time.Duration) (lag time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.refreshes) > 0 {
		lag = max(lag, now-ttl-q.refreshes[0].last)
	}
	if len(q.retries) > 0 {
		lag = max(lag, now-q.retries[0].since)
	}
	return lag
}

// pop removes and returns the first element of a list.
func pop[T any](list *[]T) T {
	var zero T
	first := (*list)[0]
	(*list)[0], *list = zero, (*list)[1:]
	if len(*list) == 0 {
		*list = nil
	}
	return first
}
