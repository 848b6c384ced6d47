package httpbody

import (
	"context"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// HasHungUp reports whether the client of a request has closed its connection. ctx is the request's. That ends only once net/http has read
// the end of the connection, which is later than a node decides: so HasHungUp also asks the system, for a connection from Listen.
// It does not block.
func HasHungUp(ctx context.Context) bool {
	if ctx.Err() != nil {
		return true
	}
	return IsClosedByClient(ConnOf(ctx))
}

// IsClosedByClient reports whether the client has closed conn. It does not block.
func IsClosedByClient(conn net.Conn) (hungUp bool) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
			hungUp = ready > 0
		})
	}
	return hungUp
}
