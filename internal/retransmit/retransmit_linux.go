package retransmit

import (
	"net"

	"golang.org/x/sys/unix"
)

// Sooner lowers the minimum retransmission timeout of a TCP connection, if the kernel allows that.
func Sooner(conn net.Conn) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MIN_US, int(minTimeout.Microseconds()))
		})
	}
}
