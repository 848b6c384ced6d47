package admission

import "time"

// After a pause of the process, a socket has calls of many ages, and the system only knows that of
// the newest. An estimate would let some expired calls count, so this file leaves it to their callers:
//
//   - A caller cancels a unary call when it gives up. The node reads on before it starts the call.
//   - A stream's message can't be canceled. The node rejects it, and a caller that still waits retries.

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

// ExpectCancellation has a unary call that was just read wait until the rest of the socket has been
// read too, if the call may have expired there. Only the goroutine that reads may call it.
func (s *Socket) ExpectCancellation(r *Request, now time.Time) {
	if s.mark.reached == nil && now.Sub(s.lookedBefore) > r.Timeout {
		s.mark = readMark{s.span.end, make(chan struct{})}
	}
	r.socketRead = s.mark.reached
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
func (s *Socket) notePause(next *span, now time.Time) {
	if now.Sub(s.looked) <= beatInterval {
		return
	}
	p := s.lag.lastPause(now)
	if p != nil && p.to.Sub(s.looked) > beatInterval && next.to.Sub(p.to) < beatInterval {
		s.paused.Store(&pausedBytes{next.end, now, min(now.Sub(s.looked), now.Sub(p.from))})
	}
}

// A StreamPosition follows a stream through its connection. gRPC buffers a stream's messages, so the
// socket's last read may be far ahead of them. Only one goroutine at a time may use it.
type StreamPosition struct {
	Socket *Socket // may be nil

	next     int64 // the next message begins here or later
	consumed int64 // Socket.consumed at BeforeMessage
	read     int64 // Socket.offset at BeforeMessage
}

// BeforeMessage says that the stream is about to receive a message.
func (p *StreamPosition) BeforeMessage() {
	if s := p.Socket; s != nil {
		p.consumed, p.read = s.consumed.Load(), s.offset.Load()
	}
}

// AfterMessage says that the stream has received a message of so many bytes. It returns the longest
// time that the message may have waited during a pause, or 0.
func (p *StreamPosition) AfterMessage(bytes int, now time.Time) time.Duration {
	s := p.Socket
	if s == nil {
		return 0
	}
	if s.offset.Load() != p.read { // the stream had to wait for the socket, so it had caught up
		p.next = max(p.next, p.consumed)
	}
	start := p.next
	p.next += int64(bytes)
	if b := s.paused.Load(); b != nil && start < b.end && now.Sub(b.found) < calmAfter {
		return b.longest
	}
	return 0
}

// RejectIfExpired replaces Submit, and returns true, if a request is stale after such a wait. That
// doesn't make the node overloaded, so its caller may retry.
func (c *Controller) RejectIfExpired(r *Request, wait time.Duration) bool {
	if wait > shareOf(r.Timeout, maxShare) {
		r.controller, r.rejected, r.abandoned = c, true, true
	}
	return r.rejected
}
