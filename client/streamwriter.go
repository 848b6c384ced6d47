package client

import (
	"cmp"
	"runtime"
	"time"

	"google.golang.org/grpc"
)

const (
	// A message with enoughChecks is sent at once. One with fewer waits for the answer to the message before, so that
	// more checks share it, but not longer than maxWait: that answer may depend on another node. With smaller messages
	// each check costs more; with larger ones the node has nothing to do while checks gather.
	enoughChecks = 64
	maxWait      = time.Millisecond

	// For overloadMemory after a rejection, a message waits for an eighth of its callers' time, up to
	// overloadWait. A node's work depends more on the number of messages than on that of checks.
	overloadWait   = 20 * time.Millisecond
	overloadMemory = 10 * time.Second

	// After such a wait the callers that just got their answers run first, as many of them ask again at once: the
	// writer yields the processor up to maxYields times, as long as each time brings minPerYield further checks. One
	// yield takes as long as all goroutines that are ready. Without the yields a message has a fifth to a quarter fewer
	// checks (BenchmarkCheck with 16 to 256 callers), and client and node pay for the further messages.
	maxYields   = 3
	minPerYield = 3

	// Checks share a message if the times that they have left differ by at most a quarter, or by
	// timeoutSlack. A narrower range would split up checks that have only waited for each other.
	timeoutSlack = 5 * time.Millisecond

	// maxBatchTimeout is the longest timeout that the API takes for a message.
	maxBatchTimeout = 10 * time.Minute
)

// write sends the queued messages, one after the other. If beginWait says so, it first waits for an answer.
// It blocks until the stream has ended, or has retired and sent its last message. ended gets the result of
// read, and must have room for it: write leaves it there for the caller. write locks s.mu as needed, and calls CloseSend itself
// after the last message. Only run may call it, once.
func (s *stream) write(wire grpc.ClientStream, ended chan error) {
	req := new(streamRequest)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-s.wake:
		case err := <-ended:
			ended <- err
			return
		}
		runtime.Gosched() // callers that are about to ask join this message
		if wait := s.beginWait(); wait > 0 {
			timer.Reset(wait)
			select {
			case <-s.proceed:
			case <-timer.C:
			case err := <-ended:
				ended <- err
				return
			}
			s.endWait()
			s.yieldToCallers()
		}
		if !s.flush(wire, req) {
			return
		}
	}
}

// wakeWriter makes write look whether a message is queued or the stream has retired. It does not block. It needs no lock.
func (s *stream) wakeWriter() {
	select {
	case s.wake <- struct{}{}:
	default: // it will look anyway
	}
}

// beginWait returns how long the queued message may wait for the answer to the one before. Unless
// that is 0, proceedLocked signals s.proceed, and the writer must call endWait after its wait.
func (s *stream) beginWait() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaiting = s.sent[s.lastSent] != nil && s.queued != nil && len(s.queued.tries) < enoughChecks && !s.closed
	if !s.awaiting {
		return 0
	}
	if s.rejectedAt.IsZero() || time.Since(s.rejectedAt) > overloadMemory {
		return maxWait
	}
	now, wait := time.Now(), overloadWait
	for _, t := range s.queued.tries {
		if t != nil && !t.call.ended.Load() {
			wait = min(wait, t.limit.left(now)/8)
		}
	}
	return max(wait, maxWait)
}

// proceedLocked ends the writer's wait for an answer, if it waits. It does not block. s.mu must be locked.
func (s *stream) proceedLocked() {
	if s.awaiting {
		s.awaiting = false
		s.proceed <- struct{}{}
	}
}

// endWait ends the wait that beginWait has announced: it clears s.awaiting and empties s.proceed for the next. The writer must
// call it after each such wait, whatever ended that. It locks s.mu, and does not block.
func (s *stream) endWait() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.awaiting = false
	select {
	case <-s.proceed:
	default:
	}
}

// yieldToCallers lets other goroutines run, maxYields times at most, as long as each time adds minPerYield checks to
// the queued message, and that has fewer than enoughChecks. It locks s.mu. The writer calls it after endWait and before fill.
func (s *stream) yieldToCallers() {
	for before, n := -minPerYield, 0; n < maxYields; n++ {
		s.mu.Lock()
		queued := 0
		if s.queued != nil {
			queued = len(s.queued.tries)
		}
		s.mu.Unlock()
		if queued < before+minPerYield || queued >= enoughChecks {
			return
		}
		before = queued
		runtime.Gosched()
	}
}

// flush sends the queued requests, using the memory of req. It returns false if no further message can
// follow, because the stream has failed or retired.
func (s *stream) flush(wire grpc.ClientStream, req *streamRequest) bool {
	for {
		more, retired := s.fill(req)
		if len(req.checks)+len(req.calls) > 0 && wire.SendMsg(req) != nil {
			return false // read gets the reason
		}
		clear(req.checks) // they have keys
		clear(req.calls)
		if more {
			continue
		}
		if retired {
			_ = wire.CloseSend()
		}
		return !retired
	}
}

// fill overwrites req with the next message. more reports that something is still queued. retired
// reports that the stream has nothing more to send, not even a cancellation.
func (s *stream) fill(req *streamRequest) (more, retired bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*req = streamRequest{checks: req.checks[:0], calls: req.calls[:0]}
	canceled := min(len(s.canceled), maxChecksPerMessage)
	for _, id := range s.canceled[:canceled] {
		req.calls = append(req.calls, streamCall{id: id})
	}
	s.canceled = s.canceled[canceled:]
	if s.queued != nil {
		s.fillQueuedLocked(req)
	}
	return s.queued != nil || len(s.canceled) > 0, s.closed && len(s.sent) == 0
}

// fillQueuedLocked adds the queued calls to req, or the oldest queued check and all that have about as
// much time left. They count as sent from then on.
func (s *stream) fillQueuedLocked(req *streamRequest) {
	m, sequence := s.queued, s.lastSent+1
	s.queued = nil
	var timeouts timeoutRange
	var others []*try
	now, tries := time.Now(), m.tries[:0]
	for _, t := range m.tries {
		switch {
		case t == nil || t.call.ended.Load():
		case t.call.shared != nil:
			timeout := timeoutForNode(t.limit.left(now))
			req.calls = append(req.calls, streamCall{callID(sequence, len(tries)), timeout, t.call.shared})
			tries = append(tries, t)
			m.calls++
		case timeouts.include(t.limit.left(now)):
			tries = append(tries, t)
			req.checks = append(req.checks, t.call.check)
		default:
			others = append(others, t)
		}
	}
	if m.tries = tries; len(tries) == 0 {
		return // its timer finds that nobody waits
	}
	if len(others) > 0 {
		s.queueMessageLocked(m.timerAt).tries = others
	}
	s.lastSent, m.sequence, s.sent[sequence] = sequence, sequence, m
	req.sequence, req.timeoutMs = sequence, uint32(timeouts.longest.Milliseconds())
}

// timeoutForNode returns the nearest timeout that the API takes.
func timeoutForNode(left time.Duration) time.Duration {
	return min(max(left, time.Millisecond), maxBatchTimeout)
}

// A timeoutRange is how long the callers of one message still wait. A message can tell the node only
// the longest of these times. The range stays narrow, or the node would count checks long after their
// callers have given up.
type timeoutRange struct{ shortest, longest time.Duration }

// include widens r to contain timeout, or returns false if r would become too wide. The zero value
// accepts any timeout.
func (r *timeoutRange) include(timeout time.Duration) bool {
	timeout = timeoutForNode(timeout)
	shortest, longest := min(cmp.Or(r.shortest, timeout), timeout), max(r.longest, timeout)
	if longest-shortest > max(shortest/4, timeoutSlack) {
		return false
	}
	r.shortest, r.longest = shortest, longest
	return true
}
