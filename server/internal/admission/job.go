package admission

import (
	"sync/atomic"
	"time"
)

// A job is a request that a busy node has accepted. The queue grants its cost, in parts if it is a
// long batch, or rejects it before the first part. The queue never waits for the request's handler,
// so nothing is left behind if that doesn't run.
type job struct {
	request *Request
	cost    int
	quiet   bool
	maxWait time.Duration // set before the first grant
	left    backlog       // what the queue still counts; guarded by Controller.mu

	inFlight bool
	started  time.Time // used by the request's handler only

	changed chan struct{} // signals a change of the next two
	granted atomic.Int64
	outcome Outcome // never changes after the first signal
}

func (j *job) grant(cost int) {
	j.granted.Add(int64(cost))
	j.signal()
}

func (j *job) reject(outcome Outcome) {
	j.outcome = outcome
	j.signal()
}

func (j *job) signal() {
	select {
	case j.changed <- struct{}{}:
	default:
	}
}

// has reports whether the queue has granted this much, or all that the job has asked for.
func (j *job) has(cost int) bool { return j.granted.Load() >= int64(min(cost, j.cost)) }

// isStale reports whether it is too late for the job to start.
func (j *job) isStale(now time.Time) bool { return j.granted.Load() == 0 && j.request.isStale(now) }
