package httpbody

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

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
