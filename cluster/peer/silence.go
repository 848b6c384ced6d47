package peer

import (
	"sync"
	"time"
)

// A silenceTimer calls onSilence, once, if its reader has waited for longer than timeout. It counts in short steps: a process
// that was suspended for long then reads what has come meanwhile before the timer runs out.
type silenceTimer struct {
	timeout   time.Duration
	onSilence func()

	mu          sync.Mutex // guards what follows
	timer       *time.Timer
	waiting     bool // the reader waits for a message, and does not handle one
	silentSteps int  // that the reader has waited for
	stopped     bool
}

// stepsPerTimeout is how many steps a silenceTimer makes of its timeout.
const stepsPerTimeout = 6

// newSilenceTimer returns a timer that calls onSilence, once, if its reader has waited for a message for longer than
// timeout. It does not count before setWaiting(true) is called. The caller must stop it. onSilence runs on a
// goroutine of the timer, and must not call the timer's methods.
func newSilenceTimer(timeout time.Duration, onSilence func()) *silenceTimer {
	s := &silenceTimer{timeout: timeout, onSilence: onSilence}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timer = time.AfterFunc(timeout/stepsPerTimeout, s.step)
	return s
}

// step handles the end of one step; only the timer calls it. The step counts as silent if the reader is waiting for a
// message. After more than stepsPerTimeout silent steps in a row, the timer stops for good, and step calls onSilence
// with s.mu held. Otherwise the next step begins.
func (s *silenceTimer) step() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return
	}
	if s.waiting {
		s.silentSteps++
	}
	if s.silentSteps > stepsPerTimeout {
		s.stopped = true
		s.onSilence()
		return
	}
	s.timer.Reset(s.timeout / stepsPerTimeout)
}

// setWaiting must be called with true before the reader waits for a message, and with false when it has got one. The timer counts
// only between the two, and each call makes it count from zero. It locks s.mu.
func (s *silenceTimer) setWaiting(waiting bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting, s.silentSteps = waiting, 0
}

// stop stops the timer for good. If onSilence is running, stop waits for it, so onSilence must not call stop.
// Afterwards onSilence is not called any more.
func (s *silenceTimer) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.timer.Stop()
}
