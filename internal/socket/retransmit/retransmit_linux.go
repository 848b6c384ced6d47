package retransmit

import "golang.org/x/sys/unix"

// setOptions ignores errors, because older kernels lack an option.
func setOptions(fd uintptr) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MIN_US, int(minTimeout.Microseconds()))
}
