package lookup

import "time"

const (
	// minBatch is the lowest batchLimit. Smaller requests don't fail because of their size.
	minBatch = 10
	// acceptedFor is for how long, at least, a successful request proves that its size is accepted.
	acceptedFor = 5 * time.Second
	// holdLimit is how long a lowered limit stays, even if it slows lookups down.
	holdLimit = time.Minute
)

// A batchLimit learns how many keys the application accepts in a request. A firewall may limit the
// size of the body, or a database the number of parameters.
//
// The limit falls when a batch has failed repeatedly, and then a smaller one succeeds. That can be a
// coincidence, so it never falls below a size that has just worked, and it rises again if it holds
// lookups up. As long as it doesn't, there is no reason to risk another failure.
type batchLimit struct {
	size      int
	heldUntil instant
	refused   int // the smallest size that has failed since a batch failed repeatedly; 0 if none has

	accepted [2]int  // the largest size that has succeeded in this period, and in the one before
	period   instant // when this period began
}

// failed notes a failed request with n keys. again says that the keys have failed before.
func (l *batchLimit) failed(n int, again bool) {
	if l.refused == 0 && again || n < l.refused {
		l.refused = n
	}
}

// succeeded notes a successful request with n keys. backedUp says that keys are queuing up.
func (l *batchLimit) succeeded(n int, backedUp bool, now instant) {
	if now-l.period >= acceptedFor {
		l.accepted, l.period = [2]int{0, l.accepted[0]}, now
	}
	l.accepted[0] = max(l.accepted[0], n)
	switch floor := max(l.accepted[0], l.accepted[1], minBatch); {
	case l.refused > floor:
		l.size, l.heldUntil = min(l.size, max(floor, l.refused/2)), now+holdLimit
	case n == l.size && backedUp && now >= l.heldUntil:
		l.size = min(l.size*3/2, MaxBatch)
	}
	l.refused = 0
}
