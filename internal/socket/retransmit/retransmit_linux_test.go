package retransmit

import (
	"errors"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestBothEndsGetTheTimeout(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	dialed, err := (&net.Dialer{Control: Control}).Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer dialed.Close()
	accepted, err := Listener(lis).Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	for i, conn := range []net.Conn{dialed, accepted} {
		raw, err := conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		var micros int
		_ = raw.Control(func(fd uintptr) { micros, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MIN_US) })
		if errors.Is(err, unix.ENOPROTOOPT) {
			t.Skip("this kernel has no TCP_RTO_MIN_US")
		}
		// The kernel rounds up to its tick.
		if got := time.Duration(micros) * time.Microsecond; err != nil || got.Truncate(10*time.Millisecond) != minTimeout {
			t.Errorf("end %d has %v, %v", i, got, err)
		}
	}
}
