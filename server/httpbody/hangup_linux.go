package httpbody

import (
	"context"
	"net/http"
	"syscall"

	"golang.org/x/sys/unix"
)

// HasHungUp reports whether the client of a request has closed its connection. ctx is the request's. That ends only once net/http has read
// the end of the connection, which is later than a node decides: so HasHungUp also asks the system, for a connection from Listen.
// It does not block.
func HasHungUp(ctx context.Context) bool {
	closed := ctx.Err() != nil
	addr, ok := ctx.Value(http.LocalAddrContextKey).(localAddr)
	if closed || !ok {
		return closed
	}
	socket, ok := addr.conn.Conn.(syscall.Conn)
	if !ok {
		return false
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
			closed = ready > 0
		})
	}
	return closed
}
