package client

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"
)

// delayStep is how often a delayMeter probes, and the unit in which it counts. A probe that is
// less late than this doesn't count: timers are that imprecise on an idle machine too.
const delayStep = 5 * time.Millisecond

// A process counts as busy from a lag of minLag. A probe's lag, up to maxLag, fades over lagFade
// times its length, so that a flood doesn't come back at once when it has been slowed down.
const (
	minLag, maxLag = 50 * time.Millisecond, 500 * time.Millisecond
	lagFade        = 16
)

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

// A delayReading is immutable, so that its fields are always read together.
type delayReading struct {
	total  time.Duration // of all finished probes
	due    time.Time     // of the next or running probe; zero if there is none
	calmAt time.Time     // when the lag of recent probes has faded to 0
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

// lag returns roughly how long a goroutine currently waits for its turn. It is 0 below minLag.
func (m *delayMeter) lag(now time.Time) time.Duration {
	if lag := m.reading.Load().lag(now); lag >= minLag {
		return lag
	}
	return 0
}

func (r *delayReading) lag(now time.Time) (lag time.Duration) {
	if now.Before(r.calmAt) {
		lag = r.calmAt.Sub(now) / lagFade
	}
	if !r.due.IsZero() {
		lag = max(lag, now.Sub(r.due))
	}
	return lag
}

// slowDown delays a repeated denial while the process is busy. A flood of denied requests calls no
// node, but it can keep the process so busy that other keys' calls time out. Each of the flood's
// connections waits for its response, so the delay makes it send less.
func (c *Client) slowDown(ctx context.Context, limit *timeLimit, now time.Time) {
	if lag := c.delays.lag(now); lag > 0 {
		sleep(ctx, min(lag, maxLag, limit.begun.Add(limit.longest).Sub(now)))
	}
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
	if r.due.IsZero() && m.reading.CompareAndSwap(r, &delayReading{r.total, now.Add(delayStep), r.calmAt}) {
		time.AfterFunc(delayStep, m.measure)
	}
}

func (m *delayMeter) measure() {
	if m.calls.Load() > 0 {
		m.probe()
	}
	now, r := time.Now(), m.reading.Load()
	m.reading.Store(&delayReading{total: r.at(now), calmAt: now.Add(lagFade * min(r.lag(now), maxLag))})
	if m.calls.Load() > 0 { // after the store, or a call that begins in between would get no probe
		m.schedule(now)
	}
}
