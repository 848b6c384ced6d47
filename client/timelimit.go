package client

import (
	"context"
	"time"
)

// maxExtendedTimeout is how long a call with a shorter timeout may take if the wait is this
// process's own doing, or if the call waits for a slow cluster.
const maxExtendedTimeout = time.Second

// A timeLimit says when a call gives up. Its timeout measures the nodes, so time that this process
// loses doesn't count against it.
type timeLimit struct {
	delays  *delayMeter
	begun   time.Time
	delayed time.Duration // delays.total at begun

	// These count from begun.
	timeout time.Duration // without delays
	longest time.Duration // with any delay; at least timeout

	// See waiting.go.
	room   *waitingRoom // nil: the call never waits
	places int32        // that it has in room
}

// newTimeLimit returns the limit of a call that begins at now. It never exceeds the deadline of ctx.
func (c *Client) newTimeLimit(ctx context.Context, now time.Time, timeout time.Duration) timeLimit {
	longest := max(timeout, maxExtendedTimeout)
	if end, ok := ctx.Deadline(); ok {
		longest = min(longest, end.Sub(now))
	}
	return timeLimit{delays: c.delays, begun: now, delayed: c.delays.total(now), timeout: min(timeout, longest), longest: longest}
}

// delay returns how much time the process has lost between the start of the call and now.
func (l *timeLimit) delay(now time.Time) time.Duration { return max(0, l.delays.total(now)-l.delayed) }

// deadline returns when the call gives up, as far as is known at now. Check it again when that
// time has come: it may have moved.
func (l *timeLimit) deadline(now time.Time) time.Time { return l.deadlineAfter(l.delay(now)) }

func (l *timeLimit) deadlineAfter(delay time.Duration) time.Time {
	return l.begun.Add(l.timeout + min(delay, l.longest-l.timeout))
}

// left returns the time from now until the deadline. It is zero or negative once the time is over.
func (l *timeLimit) left(now time.Time) time.Duration { return l.deadline(now).Sub(now) }

// extend adds d to the timeout, up to the longest time that the call may take.
func (l *timeLimit) extend(d time.Duration) { l.timeout += min(d, l.longest-l.timeout) }

// An advisoryDeadline is a context that reports a deadline but does not end at it. gRPC tells the
// node how long the caller expects to wait, and the caller remains free to wait longer.
type advisoryDeadline struct {
	context.Context
	at time.Time
}

func (c advisoryDeadline) Deadline() (time.Time, bool) { return c.at, true }
