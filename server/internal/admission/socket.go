package admission

import (
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

// A socket reads from a connection, and estimates when the bytes arrived.
//
// The system only tells when the newest byte arrived. The oldest one arrived after the node last
// looked at the socket, and those in between are assumed to have arrived at an even rate.
type socket struct {
	conn       net.Conn
	beforeRead func()
	system     kernel
	lag        *lagMeter
	node       *Controller

	offset atomic.Int64 // bytes that were read
	span   span         // includes the last read
	looked time.Time    // when the span was measured

	delay atomic.Int64 // how long the bytes of the last read had waited

	// See pause.go.
	lookedBefore time.Time    // when the previous span was measured; zero during the first
	consumed     atomic.Int64 // bytes that the reader has finished with
	mark         readMark
	paused       atomic.Pointer[pausedBytes]
}

// A span is a range of a connection's bytes, and the time in which they arrived.
type span struct {
	start, end int64
	from, to   time.Time
}

func (s *span) arrival(offset int64) time.Time {
	share := float64(max(offset-s.start, 0)) / float64(max(s.end-s.start, 1))
	return s.from.Add(time.Duration(share * float64(s.to.Sub(s.from))))
}

// A kernel answers questions about one socket. The answers are 0 if it doesn't know.
type kernel interface {
	unread() int                     // bytes
	sinceLastArrival() time.Duration // never too long
}

func (c *Controller) newSocket(conn net.Conn, beforeRead func()) *socket {
	now := c.lag.now()
	return &socket{
		conn: conn, beforeRead: beforeRead, system: kernelOf(conn), lag: &c.lag, node: c,
		looked: now, span: span{from: now, to: now},
	}
}

// Read implements io.Reader. It may hold the connection back.
func (s *socket) Read(p []byte) (int, error) {
	offset := s.offset.Load()
	s.consumed.Store(offset)
	s.mark.advance(offset)
	s.beforeRead()
	began := s.lag.now()
	n, err := s.conn.Read(p)
	now := s.lag.now()
	if offset+int64(n) > s.span.end {
		s.measure(n, n == len(p), now.Sub(began), now)
	}
	s.offset.Add(int64(n))
	if s.node.HoldIfBehind() {
		now = s.lag.now()
	}
	s.delay.Store(int64(now.Sub(s.arrival(n / 2))))
	return n, err
}

// measure starts a span with n bytes that were just read, and with all that are still in the socket.
// took is how long the read took.
func (s *socket) measure(n int, full bool, took time.Duration, now time.Time) {
	offset := s.offset.Load()
	next := span{start: offset, end: offset + int64(n), from: s.looked, to: now}
	if full {
		next.end += int64(s.system.unread())
	}
	lag, known := s.lag.read(now)
	switch {
	case offset < s.span.end:
		next.from = s.span.arrival(offset)
	case took > lag+time.Millisecond: // the read had to wait for the client
		next.from = now.Add(-lag)
	}
	if !known || now.Sub(next.from) > minWait {
		next.to = now.Add(-s.system.sinceLastArrival())
	}
	if next.to.Before(next.from) {
		next.from = next.to
	}
	s.notePause(&next, now)
	if offset > 0 {
		s.lookedBefore = s.looked
	}
	s.span, s.looked = next, now
}

// arrival returns when the bytes arrived that the caller has just used, given how many of the last
// read are still in its buffer.
func (s *socket) arrival(buffered int) time.Time {
	return s.span.arrival(s.offset.Load() - int64(buffered))
}

// A rawSocket is the kernel of a real connection. raw is nil for any other connection.
type rawSocket struct{ raw syscall.RawConn }

func kernelOf(conn net.Conn) (s rawSocket) {
	if socket, ok := conn.(syscall.Conn); ok {
		s.raw, _ = socket.SyscallConn()
	}
	return s
}
