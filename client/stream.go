package client

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// maxChecksPerMessage also bounds the queue of a stream, as only one message waits to be written. The answer to a
	// full message stays far below a megabyte.
	maxChecksPerMessage = 2048

	// contextPoll is how often a stream looks whether the context of a caller has ended before its deadline.
	contextPoll = 5 * time.Millisecond
)

// A stream carries the checks of many callers to one node. While one message is being answered the next one gathers, so
// a single check never waits, and many share a message. One goroutine writes, see streamwriter.go, and one reads.
type stream struct {
	node    *node
	wake    chan struct{} // has room for one element; wakes the writer when a message is queued, or when the stream retires
	proceed chan struct{} // has room for one element; ends the writer's wait for an answer

	mu       sync.Mutex // guards the rest, and all messages
	awaiting bool       // the writer waits for proceed
	closed   bool       // no further tries are taken
	queued   *message   // the next to be written; nil: nothing waits
	sent     map[uint64]*message
	lastSent uint64 // sequence of the last message that was sent; 0: none was

	rejectedAt time.Time // when the node last said that it is overloaded
}

// A message is the tries whose checks travel together. It has the one timer that all of them need.
type message struct {
	sequence uint64 // 0: not sent yet
	tries    []*try // in the order of the checks; nil: no caller waits for that one any more
	done     bool   // no caller waits for any of them
	timer    *time.Timer
	timerAt  time.Time // when timer fires
}

// newStream returns a stream to n that takes tries at once. They are sent when run is called.
func newStream(n *node) *stream {
	return &stream{node: n, wake: make(chan struct{}, 1), proceed: make(chan struct{}, 1), sent: map[uint64]*message{}}
}

// add queues t and returns true. The fields call, begun, limit and wakeAt of t must be set. add locks s.mu, and does not wait.
// The answer arrives as a report in t.call.reports. If there is none by t.wakeAt, or the call's context ends, a report without an
// answer wakes the caller, unless t.awake is set. If the queue is full, t gets an error at once, and the result is true too. If
// the stream has retired or ended, add returns false and does nothing: t needs another stream.
func (s *stream) add(t *try) bool {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return false
	}
	m := s.queued
	switch {
	case m == nil:
		m = s.queueMessageLocked(earlier(t.wakeAt, t.begun.Add(contextPoll)))
	case len(m.tries) == maxChecksPerMessage:
		s.mu.Unlock()
		full := errUnavailable("too many calls wait for the connection")
		full.queued = true
		t.send(report{node: s.node, err: full, broken: true})
		return true
	case t.wakeAt.Before(m.timerAt):
		m.timerAt = t.wakeAt
		m.timer.Reset(time.Until(t.wakeAt))
	}
	m.tries = append(m.tries, t)
	first := len(m.tries) == 1
	if len(m.tries) == enoughChecks {
		s.proceedLocked()
	}
	s.mu.Unlock()
	if first {
		s.wakeWriter()
	}
	return true
}

// queueMessageLocked makes a new, empty message the next to be written.
func (s *stream) queueMessageLocked(timerAt time.Time) *message {
	m := &message{timerAt: timerAt}
	m.timer = time.AfterFunc(time.Until(timerAt), func() { s.checkTimes(m) })
	s.queued = m
	return m
}

// retire makes the stream refuse further tries. The stream ends by itself when all that it carries is answered; retire
// does not wait for that. It locks s.mu, and may be called several times.
func (s *stream) retire() {
	s.mu.Lock()
	s.closed = true
	s.proceedLocked()
	s.mu.Unlock()
	s.wakeWriter()
}

// run opens the stream and serves it. It blocks until the stream has ended and each try without an answer has got an error.
// After retire, the stream ends when all that it carries is answered; node.close ends it at once. Start run once, by
// n.tasks.Go while the node's mu is locked and the node is not closed, so that node.close waits for it.
func (s *stream) run() {
	ctx, cancel := context.WithCancel(s.node.ctx)
	defer cancel()
	wire, err := s.node.openStream(ctx)
	if err == nil {
		ended := make(chan error, 1)
		go func() { ended <- s.read(wire) }()
		s.write(wire, ended)
		err = <-ended
	}
	s.fail(err)
}

// read passes answers to the waiting callers until the stream ends, and returns why it did: io.EOF if the node ended it. It
// blocks, and runs in one goroutine beside write. The result is never nil: pass it to fail, which answers the tries that are
// left.
func (s *stream) read(wire grpc.ClientStream) error {
	res := new(streamResponse)
	for {
		if err := wire.RecvMsg(res); err != nil {
			return err
		}
		s.node.noteAnswer(time.Now())
		m := s.takeSent(res.sequence)
		if m == nil {
			continue
		}
		if res.explainRejections() {
			s.noteRejection()
		}
		complete := len(res.results) == len(m.tries)
		for i, t := range m.tries {
			switch {
			case t == nil:
			case complete:
				res.results[i].sendTo(t, s.node)
			default:
				t.send(report{node: s.node, err: errIncomplete("CheckStream")})
			}
		}
	}
}

func (s *stream) noteRejection() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rejectedAt = time.Now()
}

// explainRejections gives each check of a rejected message the full error. To save time, an
// overloaded node sends that only for the first few checks, and a bare status code for the others.
func (m *streamResponse) explainRejections() (found bool) {
	var rejection *Error
	for i := range m.results {
		switch e := m.results[i].err; {
		case e == nil:
		case e.overloaded:
			rejection = e
		case rejection != nil && e.GRPC == rejection.GRPC && e.Message == "":
			*e = *rejection
		}
	}
	return rejection != nil
}

// takeSent removes the message with this sequence, which was just answered, from s, stops its timer and returns it. From
// then on the goroutine that called takeSent may use the tries of the message without s.mu. The result is nil if nobody
// waits for the answer. takeSent locks s.mu, and lets the writer go on if it waits for this answer.
func (s *stream) takeSent(sequence uint64) *message {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.sent[sequence]
	if m == nil {
		return nil
	}
	delete(s.sent, sequence)
	m.done = true
	m.timer.Stop()
	if sequence == s.lastSent {
		s.proceedLocked()
	}
	return m
}

// checkTimes is called when m's timer fires. It wakes each caller whose try is due or whose context has ended, forgets
// the tries that nobody waits for, and sets the timer again if any are left. It locks s.mu.
func (s *stream) checkTimes(m *message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.done {
		return
	}
	now := time.Now()
	m.timerAt = now.Add(contextPoll)
	waiting := false
	for i, t := range m.tries {
		if t == nil {
			continue
		}
		over := t.call.ended.Load() || t.call.ctx.Err() != nil
		if !t.awake && (over || !now.Before(t.wakeAt)) {
			t.awake = true
			t.send(report{node: s.node})
		}
		if over {
			m.tries[i] = nil
			continue
		}
		waiting = true
		if !t.awake {
			m.timerAt = earlier(m.timerAt, t.wakeAt)
		}
	}
	if waiting {
		m.timer.Reset(m.timerAt.Sub(now))
		return
	}
	m.done = true
	if s.queued == m {
		s.queued = nil
	}
	delete(s.sent, m.sequence)
}

// fail must be called when the stream has ended because of err; io.EOF: the node ended it. It refuses further tries, and
// sends an error for each that still waits. If err may concern only some callers, or the node has no streams, each is to ask
// the node again by a unary call. Call it once, without s.mu, after read and write have returned.
func (s *stream) fail(err error) {
	s.mu.Lock()
	s.closed = true
	queued, sent := s.queued, s.sent
	s.queued, s.sent = nil, nil
	if queued != nil {
		queued.done = true
		queued.timer.Stop()
	}
	for _, m := range sent {
		m.done = true
		m.timer.Stop()
	}
	s.mu.Unlock()

	failure := *errUnavailable("the node ended the stream")
	if err != nil && !errors.Is(err, io.EOF) {
		failure.Message, failure.diagnosis = s.node.explain(status.Convert(err))
	}
	r := report{node: s.node, err: new(failure), broken: true}
	code := status.Code(err)
	if code == codes.Unimplemented {
		s.node.noStream.Store(true)
	}
	r.noStream = err != nil && !undecided(code)
	if queued != nil {
		queued.send(r)
	}
	r.err = &failure
	r.err.sent = true
	for _, m := range sent {
		m.send(r)
	}
}

// send passes r to each caller that still waits for m. It sends nothing to the node. m must be done, as s.mu is not
// locked.
func (m *message) send(r report) {
	for _, t := range m.tries {
		if t != nil {
			t.send(r)
		}
	}
}
