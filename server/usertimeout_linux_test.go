package server_test

import (
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// grpc-go sets TCP_USER_TIMEOUT only on a *net.TCPConn, and gets none from a node. Without the option a client that stops reading
// would keep its connection, and the memory of its answers.
func TestEveryPortHasAUserTimeout(t *testing.T) {
	t.Parallel()
	c := newNodes(t)
	m := c.start("a", func(c *server.Config) { c.HTTP, c.Admin = "127.0.0.1:0", "127.0.0.1:0" })
	for port, address := range map[string]string{"grpc": m.Addr(), "peer": m.Cluster().PeerAddr(), "admin": m.AdminAddr(), "http": m.HTTPAddr()} {
		client, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "the socket of --"+port+" has a TCP_USER_TIMEOUT of 20 s", func() bool {
			return userTimeoutAtServer(t, client) == 20*time.Second
		})
		_ = client.Close()
	}
}

// userTimeoutAtServer returns TCP_USER_TIMEOUT of the other end of client, which is a socket of this process; 0 until that is accepted.
func userTimeoutAtServer(t *testing.T, client net.Conn) time.Duration {
	t.Helper()
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	is := func(a unix.Sockaddr, want net.Addr) bool {
		ip4, ok := a.(*unix.SockaddrInet4)
		return ok && ip4.Port == want.(*net.TCPAddr).Port
	}
	for _, f := range files {
		fd, _ := strconv.Atoi(f.Name())
		local, _ := unix.Getsockname(fd)
		remote, _ := unix.Getpeername(fd)
		if is(local, client.RemoteAddr()) && is(remote, client.LocalAddr()) {
			ms, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			if err != nil {
				t.Fatal(err)
			}
			return time.Duration(ms) * time.Millisecond
		}
	}
	return 0
}
