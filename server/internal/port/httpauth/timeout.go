package httpauth

import (
	"context"
	"sync"
	"time"
)

// timeout is a context that ends at a deadline. In contrast to one of context.WithDeadline it has a timer only once somebody waits for its end,
// as most requests are decided before. Call cancel when the request is answered.
type timeout struct {
	context.Context
	deadline time.Time

	mu    sync.Mutex      // guards what follows
	timed context.Context // nil: nobody waits
	stop  context.CancelFunc
}

// Deadline returns the deadline.
func (t *timeout) Deadline() (time.Time, bool) { return t.deadline, true }

// Done returns a channel that is closed at the deadline, or when the context below ends. It locks t.mu. The first call starts the
// timer, which cancel stops.
func (t *timeout) Done() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timed == nil {
		t.timed, t.stop = context.WithDeadline(t.Context, t.deadline)
	}
	return t.timed.Done()
}

// Err returns why the context has ended, nil if it has not. Until Done was called it ignores the deadline, and returns the error
// of the context below. It locks t.mu.
func (t *timeout) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.timed == nil {
		return t.Context.Err()
	}
	return t.timed.Err()
}

func (t *timeout) cancel() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stop != nil {
		t.stop()
	}
}
