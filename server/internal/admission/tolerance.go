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
	// decreaseEvery.
	shareDecrease = 0.7
	decreaseEvery = 2 * time.Millisecond

	// In a second it grows by slowIncrease while calls are being rejected, and by fastIncrease from
	// recoverAfter after the last rejection.
	slowIncrease = 0.05
	fastIncrease = 2
	recoverAfter = 150 * time.Millisecond
)

// A lasting overload gains nothing from a long queue, whose goroutines make every call more expensive.
// So once the tolerance has fallen by half, single calls are queued for at most shortQueue, however long
// their timeout is. That ends after shortQueueFor, because a longer queue may be all that callers need
// who wait for their responses.
const (
	shortQueue    = 25 * time.Millisecond
	shortQueueFor = 2500 * time.Millisecond
)

// How many calls a round starts for each processor.
const minRoundCalls, maxRoundCalls = 24, 32

// minWait is a wait that is never a reason to reject a call. An idle machine has such delays too.
const minWait = 5 * time.Millisecond

// A tolerance says how long calls may wait. A call needs the rest of its time for other nodes and
// for the way back, and its caller may give up earlier than it has said. The node can't know either
// in advance, so it lowers the tolerance quickly when calls run out of time and raises it slowly.
//
// The zero value is the highest tolerance.
type tolerance struct {
	lowered             float64 // maxShare minus the current share
	loweredAt, raisedAt time.Time
	halvedAt            time.Time // when it was last lowered to half of maxShare or less
}

func (t *tolerance) share() float64 { return maxShare - t.lowered }

// lower says that a call has waited too long.
func (t *tolerance) lower(now time.Time) {
	if now.Sub(t.loweredAt) < decreaseEvery {
		return
	}
	t.lowered, t.loweredAt, t.raisedAt = maxShare-max(t.share()*shareDecrease, minShare), now, now
	if t.share() <= maxShare/2 {
		t.halvedAt = now
	}
}

// needsShortQueue reports whether single calls may be queued only for shortQueue.
func (t *tolerance) needsShortQueue(now, lastRejection time.Time) bool {
	return now.Sub(t.halvedAt) < shortQueueFor && now.Sub(lastRejection) < recoverAfter
}

// raise lets the tolerance recover for the time since it last changed.
func (t *tolerance) raise(now, lastRejection time.Time) {
	passed := max(now.Sub(t.raisedAt), 0)
	// Callers that wait for their responses send again after each rejection, and so can keep the node
	// overloaded. A tolerance that has caused no trouble therefore rises faster and faster.
	stable := min(now.Sub(t.loweredAt), time.Minute).Seconds()
	calm := min(max(now.Sub(lastRejection)-recoverAfter, 0), passed)
	t.lowered = max(t.lowered-slowIncrease*(1+stable*stable)*passed.Seconds()-fastIncrease*calm.Seconds(), 0)
	t.raisedAt = now
}

// onArrival returns the longest expected wait with which a call is queued.
func (t *tolerance) onArrival(timeout time.Duration) time.Duration {
	return shareOf(timeout, t.share())
}

// atStart returns the longest wait after which a queued call is started. It is longer than
// onArrival, because the expected wait is only an estimate.
func (t *tolerance) atStart(timeout time.Duration) time.Duration {
	return min(t.onArrival(timeout)+min(timeout/4, longestRound), shareOf(timeout, maxShare))
}

func shareOf(timeout time.Duration, share float64) time.Duration {
	return max(time.Duration(share*float64(timeout)), minWait)
}

// tolerances has a tolerance for timeouts below 40 ms, one for those below 160 ms, and so on. That
// calls with a short timeout are late says nothing about calls with a long one.
type tolerances [5]tolerance

func (all *tolerances) of(r *Request) *tolerance {
	class := bits.Len64(uint64(max(r.Timeout, 0)/(20*time.Millisecond))) / 2
	return &all[min(class, len(all)-1)]
}

func (all *tolerances) raise(now, lastRejection time.Time) {
	for i := range all {
		all[i].raise(now, lastRejection)
	}
}

// roundCalls returns how many calls a round starts for each processor. Long rounds save system
// calls, and short ones speed up each of a started call's trips between nodes.
func (all *tolerances) roundCalls() int {
	lowest := maxShare
	for i := range all {
		lowest = min(lowest, all[i].share())
	}
	return max(int(maxRoundCalls*lowest/maxShare), minRoundCalls)
}
