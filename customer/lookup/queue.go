package lookup

import (
	"sync"
)

// maxWaiting is how many keys without an answer may be queued. Further ones are not looked up.
const maxWaiting = 50_000

// A job is the lookup of one key. Either callers wait for it, or it is a refresh.
type job struct {
	entry    *entry
	due      instant
	deadline instant // from then on, a refresh counts as late
	awaited  bool    // callers wait for it
	suspect  bool    // the key has made requests fail before
	offered  bool    // Config.Fallback has been asked about it; only the dispatcher uses this

	// The lock of the entry's shard guards the rest.
	done   chan struct{} // closed when callers should stop waiting
	woken  bool          // done is closed
	missed bool          // a caller has stopped waiting without an answer
}

func (j *job) wakeLocked() {
	if !j.woken {
		j.woken = true
		close(j.done)
	}
}

// A queue passes jobs from callers to the dispatcher, each kind in the order of arrival.
type queue struct {
	mu        sync.Mutex // guards the rest
	idle, new []*job     // idle keys go first, so that a flood of new ones can't delay them
	refreshes []*job     // those that can't wait for the sweep
}

// add appends j to one of q's lists. The queue is never too full for a known key, because the size of
// the cache limits those. first reports that the list was empty.
func (q *queue) add(list *[]*job, j *job, known bool) (added, first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !known && len(*list) >= maxWaiting {
		return false, false
	}
	*list = append(*list, j)
	return true, len(*list) == 1
}

// waiting returns how many jobs callers wait for.
func (q *queue) waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.idle) + len(q.new)
}

// takeWaiting removes and returns up to limit jobs that callers wait for.
func (q *queue) takeWaiting(limit int) []*job {
	q.mu.Lock()
	defer q.mu.Unlock()
	jobs := moveFirst(nil, &q.idle, limit)
	return moveFirst(jobs, &q.new, limit-len(jobs))
}

// appendWaiting appends the jobs that callers wait for to list, and leaves them in the queue.
func (q *queue) appendWaiting(list []*job) []*job {
	q.mu.Lock()
	defer q.mu.Unlock()
	return append(append(list, q.idle...), q.new...)
}

// refreshBacklog returns how many refreshes are queued, and since when the first one has been.
func (q *queue) refreshBacklog() (n int, since instant) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.refreshes) == 0 {
		return 0, never
	}
	return len(q.refreshes), q.refreshes[0].due
}

// takeRefreshes moves up to limit refreshes to list.
func (q *queue) takeRefreshes(list []*job, limit int) []*job {
	q.mu.Lock()
	defer q.mu.Unlock()
	return moveFirst(list, &q.refreshes, limit)
}

// moveFirst removes up to n elements from the beginning of from, and appends them to list.
func moveFirst[T any](list []T, from *[]T, n int) []T {
	n = min(n, len(*from))
	list = append(list, (*from)[:n]...)
	clear((*from)[:n])
	if *from = (*from)[n:]; len(*from) == 0 {
		*from = nil
	}
	return list
}
