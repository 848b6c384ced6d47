package triage

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// acceptsPerTurn is how many connections are taken from the kernel before other work may run.
	acceptsPerTurn = 128
	// Triage goes on for this long after a connection was found abandoned. A node that gets only such
	// connections rejects no calls, and so doesn't know that it is overloaded.
	abandonedMemory = time.Second
)

// Listen returns a listener that triages the connections of lis while the node is overloaded. It returns
// lis itself if that is not a TCP socket. Only one goroutine may call Accept.
func Listen(lis net.Listener, node Node) net.Listener {
	tcp, ok := lis.(*net.TCPListener)
	if !ok {
		return lis
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return lis
	}
	return &listener{Listener: lis, raw: raw, node: node}
}

type listener struct {
	net.Listener
	raw  syscall.RawConn
	node Node

	mu    sync.Mutex // guards lobby
	lobby lobby[socket]
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		s, found, more := l.next(time.Now())
		switch {
		case found:
			if conn, err := s.open(); err == nil {
				return conn, nil
			}
		case more:
			l.node.Yield()
		default:
			return l.Listener.Accept()
		}
	}
}

// next returns the connection to serve next, if the lobby has one. more says that the kernel may have
// further ones.
func (l *listener) next(now time.Time) (s socket, found, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.node.IsOverloaded() || now.Sub(l.lobby.abandonedAt) < abandonedMemory {
		_ = l.raw.Control(func(fd uintptr) { more = l.fill(int(fd), now) }) // fails only after Close
	}
	s, found = l.lobby.next(now)
	return s, found, more
}

// fill moves connections from the kernel's queue to the lobby, and reports whether there may be more.
// It ignores errors, which the ordinary Accept then reports.
func (l *listener) fill(fd int, now time.Time) (more bool) {
	for range acceptsPerTurn {
		if l.lobby.isFull() {
			return true
		}
		accepted, from, err := syscall.Accept4(fd, syscall.SOCK_CLOEXEC)
		if err != nil {
			return false
		}
		l.lobby.add(socket(accepted), hostOf(from), now)
	}
	return true
}

// Close also closes the connections in the lobby, as the kernel does with those in its queue.
func (l *listener) Close() error {
	err := l.Listener.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lobby.close()
	return err
}

func hostOf(address syscall.Sockaddr) (host netip.Addr) {
	switch a := address.(type) {
	case *syscall.SockaddrInet4:
		host = netip.AddrFrom4(a.Addr)
	case *syscall.SockaddrInet6:
		host = netip.AddrFrom16(a.Addr)
	}
	return host
}

// A socket is an accepted connection that Go's runtime doesn't know about.
type socket int

func (s socket) examine() need {
	const tlsHandshake = 0x16
	var buf [32]byte
	n, _, _ := unix.Recvfrom(int(s), buf[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
	if n > 0 && buf[0] != tlsHandshake && !NeedsAdmission(buf[:n]) {
		return urgent
	}
	if ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(s), Events: unix.POLLRDHUP}}, 0); ready > 0 {
		return abandoned
	}
	return ordinary
}

func (s socket) close() { _ = unix.Close(int(s)) }

// open turns the socket into a net.Conn. It closes the socket if the process has no descriptor left.
func (s socket) open() (net.Conn, error) {
	file := os.NewFile(uintptr(s), "")
	defer file.Close()
	return net.FileConn(file)
}
