package triage

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/overten/sluice/internal/testkit/testwait"
)

type fakeNode struct{ overloaded bool }

func (n fakeNode) IsOverloaded() bool { return n.overloaded }
func (fakeNode) Yield()               {}

func listen(t *testing.T, overloaded bool) net.Listener {
	lis, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	lis = Listen(lis, fakeNode{overloaded})
	t.Cleanup(func() { lis.Close() })
	return lis
}

// send returns once the server's kernel has the request, and the end of the connection if hangUp is set.
func send(t *testing.T, lis net.Listener, request string, hangUp bool) net.Conn {
	conn, err := net.Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	tcp := conn.(*net.TCPConn)
	if _, err = io.WriteString(conn, request); err == nil && hangUp {
		err = tcp.CloseWrite()
	}
	raw, rawErr := tcp.SyscallConn()
	if err := errors.Join(err, rawErr, conn.SetDeadline(time.Now().Add(time.Minute))); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "all is acknowledged", func() (done bool) {
		_ = raw.Control(func(fd uintptr) {
			unacknowledged, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
			done = err == nil && unacknowledged == 0
		})
		return done
	})
	return conn
}

func accept(t *testing.T, lis net.Listener, count int) (requests []string) {
	for range count {
		conn, err := lis.Accept()
		if err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, 100)
		n, _ := conn.Read(buf)
		conn.Close()
		requests = append(requests, string(buf[:n]))
	}
	return requests
}

func TestOnlyAnOverloadedNodeChangesTheOrder(t *testing.T) {
	sent := []string{
		"GET /v1/auth?old", "HEAD /v1/auth gone", "GET /readyz", "POST /v1/check gone", "\x16 TLS gone",
		"DELETE /v1/leases/a gone", "POST /v1/release gone", "POST /v1/acquire", "GET /v1/auth?new",
	}
	for overloaded, want := range map[bool][]string{
		false: sent,
		true:  {"GET /readyz", "DELETE /v1/leases/a gone", "POST /v1/release gone", "GET /v1/auth?new", "POST /v1/acquire", "GET /v1/auth?old"},
	} {
		lis := listen(t, overloaded)
		for _, request := range sent {
			send(t, lis, request, strings.HasSuffix(request, "gone"))
		}
		if got := accept(t, lis, len(want)); !slices.Equal(got, want) {
			t.Errorf("overloaded is %v: served %q, want %q", overloaded, got, want)
		}
	}
}

func TestCloseEndsTheConnectionsInTheLobby(t *testing.T) {
	lis := listen(t, true)
	waiting := send(t, lis, "GET /v1/auth?old", false)
	send(t, lis, "GET /v1/auth?new", false)
	accept(t, lis, 1)
	lis.Close()
	if _, err := waiting.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the waiting client got %v", err)
	}
	if _, err := lis.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept returned %v", err)
	}
}
