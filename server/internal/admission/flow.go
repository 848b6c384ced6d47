package admission

import (
	"sync/atomic"
	"time"
)

// rejectionHalfLife is how quickly a flow's rejections are forgotten.
const rejectionHalfLife = 100 * time.Millisecond

// A Flow has the calls of one caller. A busy node shares its time equally between flows. The zero
// value is ready to use.
type Flow struct {
	opened time.Time // of its connection; zero if the flow is not one connection

	reportedAt atomic.Int64 // Unix time of the last call that may have reported a cost
	flooding   atomic.Int32 // from 0 to maxFlooding; see noteKey
	leaseTTL   atomic.Int64 // the shortest that was noted, or 0
	renews     atomic.Bool  // a renewal was noted

	// Guarded by Controller.mu.
	jobs       fifo[*job] // except for the quiet ones
	backlog    backlog
	rejected   int       // cost
	caughtUpAt time.Time // when it last had no backlog
	floodedAt  time.Time // when it last had a long backlog among many flows
	halvedAt   time.Time
	blockage   blockage
}

// isSteady reports whether the node has kept up with the flow for some time, and until recently. That
// tells a gateway with a backlog from a flood.
func (f *Flow) isSteady(now time.Time) bool {
	established := !f.opened.IsZero() && f.caughtUpAt.Sub(f.opened) > 2*time.Second
	return established && !f.hasFlooded(now) && now.Sub(f.caughtUpAt) < time.Second
}

func (f *Flow) hasLongBacklog() bool {
	return f.jobs.len() > floodCalls && f.backlog.cost > floodCalls*callCost
}

func (f *Flow) hasFlooded(now time.Time) bool { return now.Sub(f.floodedAt) < 30*time.Second }

// excess returns how much more the flow has recently asked for than it got.
func (f *Flow) excess(now time.Time) int {
	if halvings := now.Sub(f.halvedAt) / rejectionHalfLife; halvings > 0 {
		f.rejected >>= halvings
		f.halvedAt = now
	}
	return f.backlog.cost + f.rejected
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
