package client

import (
	"runtime"
	"sync/atomic"
	"time"
)

// delayStep is how often a delayMeter probes, and the unit in which it counts. A probe that is
// less late than this doesn't count: timers are that imprecise on an idle machine too.
const delayStep = 5 * time.Millisecond

// A delayMeter measures how long this process has been unable to read responses promptly, because
// it is short of CPU time or was paused. Without it, a flood that keeps the process busy would look
// like an outage of the nodes, and get past a client that fails open.
//
// While calls are in flight, a timer starts a probe every delayStep. The probe waits for the
// network poller and the scheduler, as a response does. The time from when it was due until it
// finishes is the delay.
type delayMeter struct {
	probe func()
	close func()

	calls   atomic.Int64 // in flight
	reading atomic.Pointer[delayReading]
}

// A delayReading is immutable, so that its two fields are always read together.
type delayReading struct {
	total time.Duration // of all finished probes
	due   time.Time     // of the next or running probe; zero if there is none
}

func newDelayMeter() *delayMeter {
	m := &delayMeter{probe: runtime.Gosched, close: func() {}}
	if p := newPollerProbe(); p != nil {
		m.probe, m.close = p.wait, p.close
	}
	m.reading.Store(new(delayReading))
	return m
}

// total returns the sum of all delays up to now, including that of a probe that is still waiting.
func (m *delayMeter) total(now time.Time) time.Duration { return m.reading.Load().at(now) }

func (r *delayReading) at(now time.Time) time.Duration {
	if r.due.IsZero() {
		return r.total
	}
	late := now.Sub(r.due)
	if late < delayStep {
		return r.total
	}
	// Rounded up, so that a call with almost no time left doesn't wake again and again.
	return r.total + late.Truncate(delayStep) + delayStep
}

// begin keeps the meter probing until the matching call of end.
func (m *delayMeter) begin(now time.Time) {
	m.calls.Add(1)
	m.schedule(now)
}

func (m *delayMeter) end() { m.calls.Add(-1) }

// schedule starts the timer of the next probe, unless there is one.
func (m *delayMeter) schedule(now time.Time) {
	r := m.reading.Load()
	if r.due.IsZero() && m.reading.CompareAndSwap(r, &delayReading{total: r.total, due: now.Add(delayStep)}) {
		time.AfterFunc(delayStep, m.measure)
	}
}

func (m *delayMeter) measure() {
	if m.calls.Load() > 0 {
		m.probe()
	}
	now := time.Now()
	m.reading.Store(&delayReading{total: m.total(now)})
	if m.calls.Load() > 0 { // after the store, or a call that begins in between would get no probe
		m.schedule(now)
	}
}
