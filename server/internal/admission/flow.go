package admission

import (
	"sync/atomic"
	"time"
)

// A Flow has the calls of one caller. A busy node shares its time equally between flows. The zero
// value is ready to use.
type Flow struct {
	opened time.Time // of its connection; zero if the flow is not one connection

	reportedAt atomic.Int64 // Unix time of the last call that may have reported a cost
	flooding   atomic.Int32 // from 0 to maxFlooding; see noteKey
	leases     leases

	// Guarded by Controller.mu.
	jobs       fifo[*job] // except for the quiet ones
	backlog    backlog
	rejected   int       // cost
	caughtUpAt time.Time // when it last had no backlog
	floodedAt  time.Time // when it last had a long backlog among many flows
	halvedAt   time.Time
	blockage   blockage
}

func (f *Flow) hasLongBacklog() bool {
	return f.jobs.len() > floodCalls && f.backlog.cost > floodCalls*callCost
}

const (
	reportMemory = 10 * 60 // seconds

	// A flow carries a flood if more than one call in floodRatio is for a key that was just denied.
	floodRatio  = 8
	maxFlooding = 16 * floodRatio
)

// noteKey says whether a call of the flow is for a key that was just denied.
func (f *Flow) noteKey(denied bool) {
	score := f.flooding.Load() - 1
	if denied {
		score += floodRatio
	}
	f.flooding.Store(min(max(score, 0), maxFlooding)) // a lost update doesn't matter
}

// needsParsing reports whether the flow carries reports or a flood of denied keys. Those calls are
// decided even if they are rejected, so a port must look into each call. That doubles the cost of a
// rejection, and a few denials among other traffic are not worth it.
func (f *Flow) needsParsing(now time.Time) bool {
	return now.Unix()-f.reportedAt.Load() <= reportMemory || f.flooding.Load() > maxFlooding/2
}
