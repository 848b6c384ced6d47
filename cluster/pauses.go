package cluster

import (
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

const (
	maxTickGap  = ownership.FailoverTimeout / 2 // a longer time between two ticks means that the process was paused
	refuseAfter = 100 * time.Millisecond        // a pause
	minRefusal  = 10 * time.Millisecond         // if the node hardly runs between its pauses
	settleAfter = 400 * time.Millisecond        // the refusal: until then, the measured delays of forwarded calls include the pause
)

// pauses notices that the process was paused. It then has calls refused for refuseAfter: those that the node reads first are
// old, and their callers have asked other nodes since. Its methods may be called from many goroutines, tick from one.
type pauses struct {
	ticked  atomic.Int64    // limiter.Instant of the last tick
	until   atomic.Int64    // limiter.Instant until which calls are refused
	resumed limiter.Instant // when the last pause ended, or 0; only for tick
}

// tick notes that the process runs. It returns for how long it was paused before, 0 if it was not. A pause is a time of more than
// maxTickGap since the last tick, and the result is all of that time. Calls are then refused for refuseAfter,
// but only for a quarter of the time between the last two pauses, or the node might never decide.
func (s *pauses) tick(now limiter.Instant) time.Duration {
	last := limiter.Instant(s.ticked.Swap(int64(now)))
	gap := now.Sub(last)
	if gap <= maxTickGap {
		return 0
	}
	refusal := refuseAfter
	if s.resumed != 0 {
		refusal = min(max(last.Sub(s.resumed)/4, minRefusal), refuseAfter)
	}
	s.resumed = now
	s.until.Store(int64(now.Add(refusal)))
	return gap
}

// refuse has calls refused from now on, for refuseAfter.
func (s *pauses) refuse(now limiter.Instant) { s.until.Store(int64(now.Add(refuseAfter))) }

// justResumed reports whether the last pause still shows in the measured delays of forwarded calls.
func (s *pauses) justResumed(now limiter.Instant) bool {
	until := limiter.Instant(s.until.Load())
	return until != 0 && now < until.Add(settleAfter)
}

// refusing reports whether calls are refused, also if the process has just woken and no tick has noticed it yet.
func (s *pauses) refusing(now limiter.Instant) bool {
	return int64(now) < s.until.Load() || now.Sub(limiter.Instant(s.ticked.Load())) > maxTickGap
}
