package admission

import (
	"time"

	"github.com/overten/sluice/cluster/ownership"
)

// After a pause of the process, a socket has calls of many ages, and the system only knows that of
// the newest. An estimate would let some expired calls count, so this file leaves it to their callers:
//
//   - A caller cancels a unary call when it gives up. The node reads on before it starts the call.
//   - A stream's message can't be canceled. The node rejects it, and a caller that still waits retries.

// WhyLate returns the cause of rejection for a call that has started, but has got no decision: Deadline on
// an overloaded node, and Paused after a pause that has cost the node its permits. Otherwise the call has
// failed for another reason, and WhyLate returns Admitted.
func (c *Controller) WhyLate() Outcome {
	if c.IsOverloaded() {
		return Deadline
	}
	now := c.lag.now()
	if p := c.lag.lastPause(now); p != nil && p.to.Sub(p.from) > ownership.FailoverTimeout/2 && now.Sub(p.to) < calmAfter {
		return Paused
	}
	return Admitted
}

// A readMark is a position in a connection that calls are waiting for.
type readMark struct {
	offset  int64
	reached chan struct{} // nil: no call waits
}

func (m *readMark) advance(offset int64) {
	if m.reached != nil && offset >= m.offset {
		close(m.reached)
		m.reached = nil
	}
}

// expectCancellation returns nil, unless a unary call that was just read may have expired in the socket.
// It then returns a channel that is closed when the rest of the socket has been read too.
func (s *socket) expectCancellation(timeout time.Duration, now time.Time) <-chan struct{} {
	if s.mark.reached == nil && now.Sub(s.lookedBefore) > timeout {
		s.mark = readMark{s.span.end, make(chan struct{})}
	}
	return s.mark.reached
}

func (r *Request) awaitCancellation() {
	if r.socketRead != nil {
		select {
		case <-r.socketRead:
		case <-r.Done():
		}
	}
}

// pausedBytes are those that a socket had at the end of a pause.
type pausedBytes struct {
	end     int64
	found   time.Time
	longest time.Duration // that any of them may have waited
}

// notePause remembers a new span if it may have been waiting during the last pause.
func (s *socket) notePause(next *span, now time.Time) {
	if now.Sub(s.looked) <= beatInterval {
		return
	}
	p := s.lag.lastPause(now)
	if p != nil && p.to.Sub(s.looked) > beatInterval && next.to.Sub(p.to) < beatInterval {
		s.paused.Store(&pausedBytes{next.end, now, min(now.Sub(s.looked), now.Sub(p.from))})
	}
}

// A Stream submits the messages of a gRPC stream. It follows the stream through its connection, because
// gRPC buffers messages, so the socket's last read may be far ahead of them. Only one goroutine at a time
// may use it.
type Stream struct {
	node   *Controller
	socket *socket // may be nil

	next     int64 // the next message begins here or later
	consumed int64 // socket.consumed at BeforeMessage
	read     int64 // socket.offset at BeforeMessage
}

// NewStream returns a Stream on conn, which may be nil.
func (c *Controller) NewStream(conn *Conn) Stream {
	if conn == nil {
		return Stream{node: c}
	}
	return Stream{node: c, socket: conn.socket}
}

// BeforeMessage says that the stream is about to receive a message.
func (s *Stream) BeforeMessage() {
	if s.socket != nil {
		s.consumed, s.read = s.socket.consumed.Load(), s.socket.offset.Load()
	}
}

// Submit is [Controller.Submit] for the message that the stream has just received. It rejects a message
// that may have expired during a pause. That doesn't make the node overloaded, so its caller may retry.
func (s *Stream) Submit(r *Request) {
	now := s.node.lag.now()
	if r.streamed = true; s.waitInPause(r.Bytes, now) > shareOf(r.Timeout, maxShare) {
		r.controller, r.abandoned, r.outcome = s.node, true, s.node.unlessPaused(ReadLate)
		return
	}
	s.node.submit(r, now)
}

// SubmitCall is Submit for one of the calls in a message. Its Bytes are those of that call alone.
func (s *Stream) SubmitCall(r *Request) {
	r.shared = true
	s.Submit(r)
}

// Skip moves past a part of a message that needs no admission.
func (s *Stream) Skip(bytes int) { s.waitInPause(bytes, time.Time{}) }

// waitInPause moves past a message of so many bytes. It returns the longest time that the message may
// have waited during a pause, or 0.
func (s *Stream) waitInPause(bytes int, now time.Time) time.Duration {
	if s.socket == nil {
		return 0
	}
	if s.socket.offset.Load() != s.read { // the stream had to wait for the socket, so it had caught up
		s.next = max(s.next, s.consumed)
	}
	start := s.next
	s.next += int64(bytes)
	if b := s.socket.paused.Load(); b != nil && start < b.end && now.Sub(b.found) < calmAfter {
		return b.longest
	}
	return 0
}
