package admission

import (
	"math/bits"
	"time"
)

// Shares of its timeout that a call may wait before the node starts on it.
const (
	maxShare = 7.0 / 8
	minShare = 1.0 / 10

	// The share is multiplied by shareDecrease when a call has waited too long, at most once in
	// decreaseEvery. It then grows by shareIncrease in each second.
	shareDecrease = 0.7
	decreaseEvery = 2 * time.Millisecond
	shareIncrease = 0.1
)

// minWait is a wait that is never a reason to reject a call. An idle machine has such delays too.
const minWait = 5 * time.Millisecond

func shareOf(timeout time.Duration, share float64) time.Duration {
	return max(time.Duration(share*float64(timeout)), minWait)
}

// A tolerance is the share of their timeout that calls may wait on an overloaded node. A call needs the
// rest for other nodes and for the way back, and its caller may give up earlier than it has said. The
// node can't know either in advance, so it lowers the share quickly when calls run out of time, and
// raises it slowly. The zero value is maxShare.
type tolerance struct {
	lowered   float64 // the share at loweredAt
	loweredAt time.Time
}

func (t *tolerance) share(now time.Time) float64 {
	return min(t.lowered+shareIncrease*max(now.Sub(t.loweredAt), 0).Seconds(), maxShare)
}

// lower says that a call has waited too long.
func (t *tolerance) lower(now time.Time) {
	if now.Sub(t.loweredAt) >= decreaseEvery {
		t.lowered, t.loweredAt = max(t.share(now)*shareDecrease, minShare), now
	}
}

// tolerances has a tolerance for timeouts below 40 ms, one for those below 160 ms, and so on. That
// calls with a short timeout are late says nothing about calls with a long one.
type tolerances [5]tolerance

func (all *tolerances) of(r *Request) *tolerance {
	class := bits.Len64(uint64(max(r.Timeout, 0)/(20*time.Millisecond))) / 2
	return &all[min(class, len(all)-1)]
}
