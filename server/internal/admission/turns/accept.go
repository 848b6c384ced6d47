package turns

import "net"

// How many connections a paced listener should accept before it yields the processor.
const (
	WithHandshakes    = 4 // of TLS or HTTP/2
	WithoutHandshakes = 16
)

// PaceAccepts returns a listener that takes turns with the open connections. A burst of new ones
// then waits in the kernel. Otherwise all their handshakes would be in the runtime's queue at once,
// ahead of every request. Only one goroutine may call Accept.
func (s *Scheduler) PaceAccepts(lis net.Listener) net.Listener {
	return s.PaceAcceptsBy(lis, WithHandshakes)
}

// PaceAcceptsBy is PaceAccepts with the given number of connections in each turn.
func (s *Scheduler) PaceAcceptsBy(lis net.Listener, perTurn int) net.Listener {
	return &pacedListener{Listener: lis, scheduler: s, perTurn: perTurn}
}

type pacedListener struct {
	net.Listener
	scheduler *Scheduler
	perTurn   int
	accepted  int // in this turn
}

func (l *pacedListener) Accept() (net.Conn, error) {
	if l.accepted == l.perTurn {
		l.scheduler.yield()
		l.accepted = 0
	}
	l.accepted++
	return l.Listener.Accept()
}
