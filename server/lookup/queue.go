package lookup

import (
	"sync"
	"time"
)

const (
	// waitedInBatch is how many keys of a request may be ones that callers wait for. Refreshes get
	// the rest.
	waitedInBatch = MaxBatch * 3 / 4
	// maxWaiting is how many new keys may wait for a request. Further ones are not looked up.
	maxWaiting = 50_000
)

// A batch is a group of keys that callers wait for, and that go into one request.
type batch struct {
	entries []*entry // the queue's lock guards it until the batch is taken
	began   instant
	done    chan struct{} // closed when the entries have the outcome of the request
}

// A refresh is an entry in use, with the time of its last lookup.
type refresh struct {
	entry *entry
	last  instant
}

// A queue has the keys that are to be looked up, each kind in the order of arrival.
type queue struct {
	mu        sync.Mutex // guards the rest
	batches   []*batch
	waiting   int       // entries in batches
	refreshes []refresh // sorted by last
	retries   []refresh // whose request has failed; they are due, and take turns
}

// add puts e into a batch and returns that. If the queue is full, it returns nil, unless the key is
// known. first reports that no other key was waiting.
func (q *queue) add(e *entry, known bool, now instant) (b *batch, first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting >= maxWaiting && !known {
		return nil, false
	}
	if n := len(q.batches); n == 0 || len(q.batches[n-1].entries) == waitedInBatch {
		q.batches = append(q.batches, &batch{began: now, done: make(chan struct{})})
	}
	b = q.batches[len(q.batches)-1]
	b.entries = append(b.entries, e)
	q.waiting++
	return b, q.waiting == 1
}

// schedule has e refreshed a TTL after now or, if its last request has failed, as soon as possible.
func (q *queue) schedule(e *entry, now instant, failed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if failed {
		q.retries = append(q.retries, refresh{e, now})
	} else {
		q.refreshes = append(q.refreshes, refresh{e, now})
	}
}

// due returns when there is something to send, which may be in the past, and false if never.
func (q *queue) due(ttl time.Duration) (at instant, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case len(q.batches) > 0 || len(q.retries) > 0:
		return 0, true
	case len(q.refreshes) > 0:
		return q.refreshes[0].last + ttl, true
	}
	return 0, false
}

// take returns the keys for one request: the oldest batch, if there is one, and refreshes. It
// includes refreshes that are nearly due, so that they share requests.
func (q *queue) take(now instant, ttl time.Duration) (b *batch, refreshes []*entry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	room := MaxBatch
	if len(q.batches) > 0 {
		b = pop(&q.batches)
		q.waiting -= len(b.entries)
		room -= len(b.entries)
	}
	before := now - ttl + min(ttl/10, time.Second)
	for len(refreshes) < room && len(q.refreshes) > 0 && q.refreshes[0].last <= before {
		refreshes = append(refreshes, pop(&q.refreshes).entry)
	}
	for len(refreshes) < room && len(q.retries) > 0 {
		refreshes = append(refreshes, pop(&q.retries).entry)
	}
	return b, refreshes
}

// lag returns for how long the oldest refresh has been due.
func (q *queue) lag(now instant, ttl time.Duration) (lag time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.refreshes) > 0 {
		lag = max(lag, now-ttl-q.refreshes[0].last)
	}
	if len(q.retries) > 0 {
		lag = max(lag, now-q.retries[0].last)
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
