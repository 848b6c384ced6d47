// Package retransmit makes TCP resend lost packets sooner on the connections between nodes.
//
// Linux waits at least 200 ms, and twice as long after each further loss. Two losses in a row then
// outlast a permit, and three outlast the second for which clients wait. Before Linux 6.15, and on
// other systems, this package does nothing.
package retransmit

import (
	"net"
	"time"
)

// minTimeout is above the 40 ms for which a receiver may delay its acknowledgement. TCP adds the
// round-trip time.
const minTimeout = 50 * time.Millisecond

// Listener returns a listener that calls Sooner for each connection of lis.
func Listener(lis net.Listener) net.Listener { return listener{lis} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		Sooner(conn)
	}
	return conn, err
}
