// Package load makes load, and measures how long calls take.
//
// A closed loop ([Closed]) has a fixed number of workers, each of which calls, waits for the answer, and calls again. The
// server's queues stay short, so this measures what a call costs, and not how long calls wait during an overload.
//
// An open loop ([Open]) has calls that are due at fixed times, whether earlier ones are answered or not, like those of
// independent callers. The time of a call counts from when it was due, so a call that waits behind slow ones counts with its
// wait: there is no coordinated omission.
package load

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// A Call makes one call. One goroutine at a time calls it, so it may keep state between calls.
type Call func(context.Context) error

// A Result sums up the calls of a load.
type Result struct {
	Calls   int           // that succeeded within their deadline
	Failed  int           // that did not
	Err     error         // of one that failed
	Elapsed time.Duration // until the last call had ended
	took    *hdrhistogram.Histogram
}

// Quantile returns what the share q, from 0 to 1, of all calls that succeeded took at most.
func (r Result) Quantile(q float64) time.Duration {
	return time.Duration(r.took.ValueAtQuantile(100 * q))
}

// Closed is a closed loop.
type Closed struct {
	Workers  int
	For      time.Duration // no call begins later
	Deadline time.Duration // of each call; 0: it has none
}

// Run makes the load, with a Call from newCall for each worker. It begins no call after ctx has ended, and returns when no
// call is under way.
func (l Closed) Run(ctx context.Context, newCall func() Call) Result {
	r := newRun(ctx, l.Deadline)
	end := r.start.Add(l.For)
	for range l.Workers {
		r.spawn(newCall(), func(w *worker) {
			for now := time.Now(); now.Before(end) && ctx.Err() == nil; {
				now = w.make(now)
			}
		})
	}
	return r.wait()
}

// Open is an open loop.
type Open struct {
	Rate     float64       // calls a second
	Poisson  bool          // calls are due at random times instead of at even intervals
	Settle   time.Duration // calls that are due within this time from the start do not count
	For      time.Duration // for how long calls are due after that
	Deadline time.Duration // of each call, from when it is due; 0: it has none
	Bound    int           // a call fails at once with ErrBound while so many are under way; 0: no bound
}

// ErrBound is the error of a call that Open.Bound refused.
var ErrBound = errors.New("too many calls are under way")

// timerSlack is how late Go's timers fire in a process that has nothing to do. The server is not to blame for that, so a
// call counts as due up to so much later.
const timerSlack = time.Millisecond

// Run makes the load. It adds a worker, with a Call from newCall, whenever a call is due and all workers are busy. It begins
// no call after ctx has ended, and returns when no call is under way.
func (l Open) Run(ctx context.Context, newCall func() Call) Result {
	times := l.schedule()
	r := newRun(ctx, l.Deadline)
	r.countFrom = r.start.Add(l.Settle)
	refuser := &worker{run: r, call: func(context.Context) error { return ErrBound }}
	idle := make(chan time.Time) // idle workers wait here for the time at which their next call was due
	workers := 0
	for after := range times {
		if ctx.Err() != nil {
			break
		}
		time.Sleep(after - time.Since(r.start))
		due := r.start.Add(min(time.Since(r.start), after+timerSlack))
		select {
		case idle <- due:
			continue
		default:
		}
		if l.Bound > 0 && workers == l.Bound {
			refuser.make(due)
			continue
		}
		workers++
		r.spawn(newCall(), func(w *worker) {
			w.make(due)
			for due := range idle {
				w.make(due)
			}
		})
	}
	close(idle)
	refuser.flush()
	return r.wait()
}

// A run is what the workers of one load share.
type run struct {
	ctx              context.Context // the parent of the calls' contexts
	deadline         time.Duration
	start, countFrom time.Time
	workers          sync.WaitGroup

	mu  sync.Mutex // guards sum
	sum Result
}

// newRun begins a load whose calls have this deadline, 0 for none.
func newRun(ctx context.Context, deadline time.Duration) *run {
	if deadline > 0 {
		ctx = context.WithoutCancel(ctx) // or each call would register with ctx, and all would wait for its lock
	}
	took := hdrhistogram.New(1_000, int64(time.Minute), 3) // nanoseconds, exact to a thousandth
	return &run{ctx: ctx, deadline: deadline, start: time.Now(), sum: Result{took: took}}
}

// spawn runs work in a goroutine, with a new worker that makes its calls by call.
func (r *run) spawn(call Call, work func(*worker)) {
	r.workers.Go(func() {
		w := &worker{run: r, call: call}
		work(w)
		w.flush()
	})
}

// wait returns the result when all workers have ended.
func (r *run) wait() Result {
	r.workers.Wait()
	r.sum.Elapsed = time.Since(r.start)
	return r.sum
}

// A worker is one goroutine of a load. To cost little beside what it measures, it takes no lock for a call, and has no
// histogram of its own, which is larger than the processor's caches.
type worker struct {
	run  *run
	call Call

	// The calls that are not yet in the run's sum.
	failed int
	err    error
	took   []time.Duration
}

// flushEvery is so small that the calls that a thousand workers have not flushed fit into the processor's caches.
const flushEvery = 128

// make makes a call that was due at the time due, and returns the time at which it ended.
func (w *worker) make(due time.Time) time.Time {
	ctx, cancel := w.run.ctx, context.CancelFunc(func() {})
	if w.run.deadline > 0 {
		ctx, cancel = context.WithDeadline(ctx, due.Add(w.run.deadline))
	}
	err := w.call(ctx)
	cancel()
	ended := time.Now()
	took := ended.Sub(due)
	if err == nil && w.run.deadline > 0 && took > w.run.deadline {
		err = context.DeadlineExceeded
	}
	switch {
	case due.Before(w.run.countFrom):
	case err != nil:
		w.failed, w.err = w.failed+1, err
	default:
		if w.took = append(w.took, took); len(w.took) == flushEvery {
			w.flush()
		}
	}
	return ended
}

// flush adds the worker's latest calls to the run's sum.
func (w *worker) flush() {
	w.run.mu.Lock()
	defer w.run.mu.Unlock()
	sum := &w.run.sum
	sum.Calls, sum.Failed = sum.Calls+len(w.took), sum.Failed+w.failed
	if sum.Err == nil {
		sum.Err = w.err
	}
	for _, took := range w.took {
		_ = sum.took.RecordValue(min(int64(took), sum.took.HighestTrackableValue())) // within its bounds
	}
	w.failed, w.took = 0, w.took[:0]
}
