// Package wakeup has a signal by which any goroutine tells one other that it has work.
package wakeup

// A Signal wakes one goroutine, which receives from it. It has room for one item, which stands for any
// number of calls of Raise.
type Signal chan struct{}

// New returns a Signal that is not raised.
func New() Signal { return make(Signal, 1) }

// Raise never blocks.
func (s Signal) Raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Clear takes back a Raise that nobody has received.
func (s Signal) Clear() {
	select {
	case <-s:
	default:
	}
}
