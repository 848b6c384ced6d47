package admission

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/internal/process/tick"
)

const (
	beatInterval = 20 * time.Millisecond
	idleBeats    = 500 // without a call, after which the heartbeat stops
	never        = math.MaxInt64
)

// A lagMeter knows for how long data may have been waiting in a socket without the node noticing.
// On a busy node, that is since the start of the last complete poll. On any other node, a heartbeat
// shows whether the process has been stopped, for example by a CPU limit.
type lagMeter struct {
	origin  time.Time // of the times below
	stalled func()    // starts polling

	polledTo atomic.Int64 // what arrived before this was noticed; never: the node isn't polling
	beatDue  atomic.Int64 // never: the heartbeat has stopped
	idle     atomic.Int32 // beats since the last call
	steady   atomic.Bool  // the heartbeat has run for at least one interval

	paused atomic.Pointer[pause] // the last one that a beat has noticed
}

// A pause is a time in which the heartbeat has missed a whole beat.
type pause struct{ from, to time.Time }

// lastPause returns the most recent pause, even if no beat has noticed it yet, or nil.
func (m *lagMeter) lastPause(now time.Time) *pause {
	if late := time.Duration(m.offset(now) - m.beatDue.Load()); late > beatInterval {
		return &pause{now.Add(-late - beatInterval), now}
	}
	return m.paused.Load()
}

func (m *lagMeter) init(stalled func()) {
	m.origin, m.stalled = time.Now(), stalled
	m.polledTo.Store(never)
	m.beatDue.Store(never)
}

func (m *lagMeter) now() time.Time { return m.origin.Add(time.Since(m.origin)) }

func (m *lagMeter) offset(t time.Time) int64 { return int64(t.Sub(m.origin)) }

// read returns the lag. known is false for the first call after an idle time, and for a moment after it.
// It is also false after a pause, whose calls may still be unread when polls are fast again.
func (m *lagMeter) read(now time.Time) (lag time.Duration, known bool) {
	at := m.offset(now)
	if m.idle.Load() > 0 {
		m.idle.Store(0)
	}
	due := m.beatDue.Load()
	if due == never && m.beatDue.CompareAndSwap(never, at+int64(beatInterval)) {
		time.AfterFunc(beatInterval, m.beat)
	}
	last := m.paused.Load()
	known = m.steady.Load() && (last == nil || now.Sub(last.to) > calmAfter)
	return time.Duration(max(at-min(due, m.polledTo.Load()), 0)), known
}

func (m *lagMeter) beat() {
	now := time.Now()
	at := m.offset(now)
	m.paused.Store(m.lastPause(now))
	if at-m.beatDue.Load() > int64(minWait) {
		m.stalled()
	}
	active := m.idle.Add(1) <= idleBeats
	if m.steady.Store(active); !active {
		m.beatDue.Store(never)
		return
	}
	next := tick.Until(now, beatInterval)
	m.beatDue.Store(at + int64(next))
	time.AfterFunc(next, m.beat)
}

func (m *lagMeter) startPolling(now time.Time) {
	m.polledTo.Store(min(m.offset(now), m.beatDue.Load()))
}

func (m *lagMeter) stopPolling() { m.polledTo.Store(never) }

// pollIsOlderThan reports whether the node is busy, and began its last complete poll so long ago.
func (m *lagMeter) pollIsOlderThan(age time.Duration) bool {
	polledTo := m.polledTo.Load()
	return polledTo != never && m.offset(m.now())-polledTo > int64(age)
}

// polled notes a complete poll, and reports whether the node was lagging.
func (m *lagMeter) polled(began, now time.Time) (lagging bool) {
	return m.offset(now)-m.polledTo.Swap(m.offset(began)) > int64(minWait)
}
