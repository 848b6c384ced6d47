package turns

import "net"

// acceptsPerTurn is how many connections a paced listener accepts before it yields the processor.
const acceptsPerTurn = 4

// PaceAccepts returns a listener that takes turns with the open connections. A burst of new ones
// then waits in the kernel. Otherwise all their handshakes would be in the runtime's queue at once,
// ahead of every request. Only one goroutine may call Accept.
func (s *Scheduler) PaceAccepts(lis net.Listener) net.Listener {
	return &pacedListener{Listener: lis, scheduler: s}
}

type pacedListener struct {
	net.Listener
	scheduler *Scheduler
	accepted  int // in this turn
}

func (l *pacedListener) Accept() (net.Conn, error) {
	if l.accepted == acceptsPerTurn {
		l.scheduler.yield()
		l.accepted = 0
	}
	l.accepted++
	return l.Listener.Accept()
}
