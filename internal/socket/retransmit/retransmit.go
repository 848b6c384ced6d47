// Package retransmit makes TCP resend lost packets sooner on the connections between nodes.
//
// Linux waits at least 200 ms, and twice as long after each further loss. Two losses in a row then
// outlast a permit, and three outlast the second for which clients wait. Linux before 6.15 can only
// turn off the doubling, and on other systems this package does nothing.
package retransmit

import (
	"net"
	"syscall"
	"time"
)

// minTimeout still makes a probe late, so that a node that loses packets is found. TCP adds the
// round-trip time, and delays its acknowledgements for less than this.
const minTimeout = 20 * time.Millisecond

// Control lowers the timeouts of a connection that is being dialed. It is for [net.Dialer].
func Control(_, _ string, raw syscall.RawConn) error { return raw.Control(setOptions) }

// Listener returns a listener that lowers the timeouts of the connections of lis.
func Listener(lis net.Listener) net.Listener { return listener{lis} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(setOptions) // fails only if the connection is closed
		}
	}
	return conn, err
}
