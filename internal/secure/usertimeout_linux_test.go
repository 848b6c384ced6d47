package secure_test

import (
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/overten/sluice/internal/secure"
)

// The clients of an API may pause a download for as long as they like. Those of other ports may not.
func TestOnlyAPublicPortHasNoUserTimeout(t *testing.T) {
	for public, want := range map[bool]int{false: 20_000, true: 0} {
		g, err := secure.Open(secure.Port{Name: "listen", Public: public}, quiet)
		if err != nil {
			t.Fatal(err)
		}
		inner, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = inner.Close() })
		dialed, err := net.Dial("tcp", inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = dialed.Close() })
		c, err := g.Listen(inner, 0).Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		raw, err := c.(syscall.Conn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		got := -1
		_ = raw.Control(func(fd uintptr) { got, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) })
		if got != want || err != nil {
			t.Errorf("public %v: %d ms, %v; want %d", public, got, err, want)
		}
	}
}
