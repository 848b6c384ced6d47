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

	// maxSilence is how long callers may keep giving up on a stream that sends nothing, before it is replaced.
	// Behind a proxy, one stream can be stuck while its connection is fine.
	maxSilence = time.Second
)

// A stream carries the requests of many callers to one node. While one message is being answered the
// next one gathers, so a single request never waits, and many share a message. One goroutine writes
// (see streamwriter.go), and one reads.
//
// A stream has either checks or other calls. A node responds to all checks of a message at once, but to
// each call as soon as that is done. A call whose caller has given up is canceled.
type stream struct {
	node    *node
	ctx     context.Context
	cancel  context.CancelCauseFunc
	wake    chan struct{} // has room for one element; wakes the writer when a message is queued, or when the stream retires
	proceed chan struct{} // has room for one element; ends the writer's wait for an answer

	answered bool // the node has sent a response; set by read, and used once that has returned

	mu       sync.Mutex // guards the rest, and all messages
	awaiting bool       // the writer waits for proceed
	closed   bool       // no further tries are taken
	queued   *message   // the next to be written; nil: nothing waits
	sent     map[uint64]*message
	lastSent uint64 // sequence of the last message that was sent; 0: none was

	canceled []uint64 // the IDs of calls that the next message cancels

	silentSince time.Time // when a caller first gave up after the last response; zero: none has
	rejectedAt  time.Time // when the node last said that it is overloaded
}

// A message is the tries whose requests travel together. It has the one timer that all of them need.
type message struct {
	sequence uint64 // 0: not sent yet
	tries    []*try // in the order of the requests; nil: no caller waits for that one any more
	calls    int    // how many tries of a sent message are calls that wait for their results
	done     bool   // no caller waits for any of them
	timer    *time.Timer
	timerAt  time.Time // when timer fires
}

// callID returns the ID of the call with this index in a message.
func callID(sequence uint64, index int) uint64 { return sequence*maxChecksPerMessage + uint64(index) }

// newStream returns a stream to n that takes tries at once. They are sent when run is called.
func newStream(n *node) *stream {
	s := &stream{node: n, wake: make(chan struct{}, 1), proceed: make(chan struct{}, 1), sent: map[uint64]*message{}}
	s.ctx, s.cancel = context.WithCancelCause(n.ctx)
	return s
}

// add queues t and returns true. The fields call, begun, limit and wakeAt of t must be set. add locks s.mu, and does not wait.
// The answer arrives as a report in t.call.reports. If there is none by t.wakeAt, or the call's context ends, a report without an
// answer wakes the caller, unless t.awake is set. If the queue is full, t gets a report at once, and the result
// is true too. If the stream has retired or ended, add returns false and does nothing: t needs another stream.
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
	case len(m.tries) == maxChecksPerMessage && t.call.shared != nil:
		s.mu.Unlock()
		t.decline(s.node)
		return true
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
	defer s.cancel(nil)
	wire, err := s.node.openStream(s.ctx)
	if err == nil {
		ended := make(chan error, 1)
		go func() { ended <- s.read(wire) }()
		s.write(wire, ended)
		err = <-ended
	}
	if errors.Is(context.Cause(s.ctx), errSilent) {
		err = errSilent
	}
	s.fail(err)
}

var errSilent = status.Error(codes.Unavailable, "the node has stopped responding on the stream")

// read passes answers to the waiting callers until the stream ends, and returns why it did: io.EOF if the node ended it. It
// blocks, and runs in one goroutine beside write. The result is never nil: pass it to fail, which answers the tries that are
// left.
func (s *stream) read(wire grpc.ClientStream) error {
	res := new(streamResponse)
	for {
		if err := wire.RecvMsg(res); err != nil {
			return err
		}
		s.answered = true
		if len(res.calls) == 0 { // otherwise that depends on the results
			s.node.noteAnswer(time.Now())
		}
		for i := range res.calls {
			if t := s.takeCall(res.calls[i].id); t != nil {
				res.calls[i].sendTo(t, s.node)
			}
		}
		if m := s.takeSent(res.sequence); m != nil {
			s.deliver(m, res)
		}
	}
}

// deliver passes the response to a message of checks to its callers.
func (s *stream) deliver(m *message, res *streamResponse) {
	if res.explainRejections() {
		s.noteRejection()
	}
	complete := m.calls == 0 && len(res.results) == len(m.tries)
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
// waits for the answer. Call it for every response, as it also ends the stream's silence.
func (s *stream) takeSent(sequence uint64) *message {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silentSince = time.Time{}
	m := s.sent[sequence]
	if m == nil {
		return nil
	}
	s.removeLocked(m)
	return m
}

// takeCall removes the call with this ID, which was just answered, and returns its try. The result is
// nil if nobody waits for it.
func (s *stream) takeCall(id uint64) *try {
	s.mu.Lock()
	defer s.mu.Unlock()
	m, i := s.sent[id/maxChecksPerMessage], int(id%maxChecksPerMessage)
	if m == nil || m.calls == 0 || i >= len(m.tries) || m.tries[i] == nil {
		return nil
	}
	t := m.tries[i]
	m.tries[i] = nil
	if m.calls--; m.calls == 0 {
		s.removeLocked(m)
	}
	return t
}

// removeLocked forgets a message that nobody waits for any more, and lets the writer go on if that
// waits for it.
func (s *stream) removeLocked(m *message) {
	m.done = true
	m.timer.Stop()
	if s.queued == m {
		s.queued = nil
	}
	delete(s.sent, m.sequence)
	if m.sequence == s.lastSent {
		s.proceedLocked()
	}
	if s.closed {
		s.wakeWriter()
	}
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
			s.dropLocked(m, i)
			s.noteSilenceLocked(m, now)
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
	s.removeLocked(m)
}

// dropLocked forgets a try whose caller has given up. If it is a call that was sent, the node is told
// to cancel it. The node might otherwise grant a lease after the client has stopped looking for one.
func (s *stream) dropLocked(m *message, i int) {
	m.tries[i] = nil
	if m.calls > 0 {
		m.calls--
		s.canceled = append(s.canceled, callID(m.sequence, i))
		s.wakeWriter()
	}
}

// noteSilenceLocked notes that a caller of m has given up, and ends the stream after maxSilence.
func (s *stream) noteSilenceLocked(m *message, now time.Time) {
	switch {
	case s.silentSince.IsZero() && m.sequence != 0:
		s.silentSince = now
	case !s.silentSince.IsZero() && now.Sub(s.silentSince) >= maxSilence:
		s.cancel(errSilent)
	}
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
	refused := err != nil && !undecided(code)
	// After a proxy's HTTP error, only a unary call shows whether the request is to blame.
	isHTTPError := code == codes.Internal || code == codes.Unknown && !errors.Is(err, io.EOF)
	r.noStream = refused || isHTTPError && !s.answered
	if queued != nil {
		queued.send(r)
	}
	r.err = &failure
	r.err.sent = s.answered || !refused // a stream that is refused from the start has done nothing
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
