package peer

// A signal wakes the goroutine that receives from it. Several raises before that goroutine looks count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

// raise never blocks.
func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}
