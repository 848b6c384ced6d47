package admission

import (
	"time"

	"golang.org/x/sys/unix"
)

// jiffy is the usual resolution of the times in TCP_INFO.
const jiffy = 4 * time.Millisecond

func (s rawSocket) unread() (bytes int) {
	if s.raw != nil {
		_ = s.raw.Control(func(fd uintptr) {
			n, _ := unix.IoctlGetUint32(int(fd), unix.SIOCINQ)
			bytes = int(n)
		})
	}
	return bytes
}

func (s rawSocket) sinceLastArrival() (since time.Duration) {
	if s.raw != nil {
		_ = s.raw.Control(func(fd uintptr) {
			if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
				since = max(time.Duration(info.Last_data_recv)*time.Millisecond-jiffy, 0)
			}
		})
	}
	return since
}
