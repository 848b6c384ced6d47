package peer

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/internal/process/tick"
)

// silenceStep is how often the Transport looks after all its streams. One tick serves them all, and the
// keepalives for a node leave together, so that neither side has to wake up for each stream.
const silenceStep = 100 * time.Millisecond

// The node that was dialled sends something on a stream at least every keepaliveInterval. If nothing came for
// silenceTimeout, the other node dials the stream again; when frames are missing, it dials all its streams to that
// node again, as that node seems to be unreachable.
var (
	keepaliveInterval = [streamKinds]time.Duration{frameStream: 9 * silenceStep, replicationStream: 3 * silenceStep, callStream: 3 * silenceStep}
	silenceTimeout    = [streamKinds]time.Duration{frameStream: 3 * time.Second, replicationStream: time.Second, callStream: time.Second}
)

// watchStreams sends keepalives and closes silent streams, until the Transport is closed.
func (t *Transport) watchStreams() {
	var elapsed time.Duration
	var nodes []*node
	for range tick.Every(t.ctx, silenceStep) {
		elapsed += silenceStep
		t.mu.Lock()
		nodes = slices.AppendSeq(nodes[:0], maps.Values(t.nodes))
		t.mu.Unlock()
		for _, n := range nodes {
			n.watchStreams(elapsed)
		}
	}
}

func (n *node) watchStreams(elapsed time.Duration) {
	for kind, d := range n.dialers {
		if silence := d.silence.Load(); silence != nil {
			silence.step()
		}
		if elapsed%keepaliveInterval[kind] != 0 {
			continue
		}
		if s := n.acceptedStream(d.kind); s != nil {
			s.keepalive.Raise()
		}
	}
}

// A silenceTimer calls onSilence, once, if its reader has waited for longer than timeout. It counts steps instead of
// reading the clock: a process that was suspended for long then reads what has come meanwhile before the timer runs out.
//
// It doesn't count before setWaiting(true) is called. onSilence must not call the timer's methods.
type silenceTimer struct {
	timeout   time.Duration
	onSilence func()

	mu      sync.Mutex    // guards what follows
	waiting bool          // the reader waits for a message, and does not handle one
	waited  time.Duration // a silenceStep for each step since then
	stopped bool
}

// step must be called every silenceStep.
func (s *silenceTimer) step() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || !s.waiting {
		return
	}
	if s.waited += silenceStep; s.waited > s.timeout {
		s.stopped = true
		s.onSilence()
	}
}

// setWaiting must be called with true before the reader waits for a message, and with false when it has got one. The timer counts
// only between the two, and each call makes it count from zero.
func (s *silenceTimer) setWaiting(waiting bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting, s.waited = waiting, 0
}

// stop stops the timer for good. If onSilence is running, stop waits for it.
func (s *silenceTimer) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
}
