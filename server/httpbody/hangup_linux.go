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
	_, hungUp := PeekAfterHangUp(ConnOf(ctx), nil)
	return hungUp
}

// PeekAfterHangUp reports whether the client has closed conn. If so, unread is a part of buf with the
// first bytes that are still to be read. It does not block.
func PeekAfterHangUp(conn net.Conn, buf []byte) (unread []byte, hungUp bool) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return nil, false
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
			if hungUp = ready > 0; hungUp && len(buf) > 0 {
				n, _, _ := unix.Recvfrom(int(fd), buf, unix.MSG_PEEK)
				unread = buf[:max(n, 0)]
			}
		})
	}
	return unread, hungUp
}
