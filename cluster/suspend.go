package cluster

import "time"

// A suspendWatch notices that the computer was suspended.
//
// A reading is the difference of two clocks, and comes out too low if the thread is delayed between
// the two. The true value never falls, so the watch keeps the highest reading. Otherwise the next
// correct reading would look like a suspension.
type suspendWatch struct {
	read  func() time.Duration // sleptSinceBoot, except in tests
	slept time.Duration
}

func newSuspendWatch(read func() time.Duration) *suspendWatch {
	return &suspendWatch{read: read, slept: max(read(), read())}
}

// check returns for how long the computer was suspended since the last call.
func (w *suspendWatch) check() time.Duration {
	before := w.slept
	w.slept = max(before, w.read())
	return w.slept - before
}
