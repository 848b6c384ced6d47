// Package rawconn reads and writes TCP connections without waking the Go runtime's monitor thread.
//
// Go treats every system call as one that may block. If the process was idle, the first one wakes the
// monitor thread, which would give the caller's processor to another thread. But a socket never blocks,
// and a lightly loaded node is idle before nearly every message. These wakeups would be about a tenth
// of its CPU time.
//
// The monitor thread also preempts goroutines. It still wakes at the next timer, so this package is for
// processes that have a frequent one, as a node does.
package rawconn

import "net"

// Listen returns a listener whose connections have gone through Wrap.
func Listen(lis net.Listener) net.Listener { return listener{lis} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return Wrap(conn), err
}
