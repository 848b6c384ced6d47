package client

import (
	"math"
	"strconv"
	"time"
)

// A Calendar says whether a window returns its whole limit at the start of a day or a month, in UTC
// or the tier's time zone. Only the limiter's policy can have calendar windows; [Limits] can't.
type Calendar int32

// The kinds of windows. Their numbers are those of the API.
const (
	Sliding Calendar = iota // also for a token bucket or a fixed window
	CalendarDay
	CalendarMonth // begins on the 1st, or on the key's renewal day
)

// String returns sliding, calendar_day or calendar_month, and calendar_N for any other number N.
func (c Calendar) String() string {
	switch c {
	case Sliding:
		return "sliding"
	case CalendarDay:
		return "calendar_day"
	case CalendarMonth:
		return "calendar_month"
	}
	return "calendar_" + strconv.Itoa(int(c))
}

// A Rate is the speed at which a token bucket refills.
type Rate struct {
	Units uint32
	Per   time.Duration
}

// A periodEnd has the fields by which a message says that a time is exactly the end of a period.
type periodEnd struct {
	unix      int64
	isUTC     bool
	hasOffset bool
	offset    int32
}

func newPeriodEnd(unix int64, isUTC bool, offset *int32) periodEnd {
	if offset == nil {
		return periodEnd{unix: unix, isUTC: isUTC}
	}
	return periodEnd{unix: unix, hasOffset: true, offset: *offset}
}

// time returns the zero time if e is not the end of a period.
func (e periodEnd) time() time.Time {
	switch {
	case e.hasOffset:
		return time.Unix(e.unix, 0).In(time.FixedZone("", int(e.offset)))
	case e.isUTC:
		return time.Unix(e.unix, 0).UTC()
	}
	return time.Time{}
}

// longestWait is the most that the API's fields in milliseconds can hold: 49 days. A month can last
// up to 61 days after its renewal day was changed.
const longestWait = math.MaxUint32 * time.Millisecond

// extendWaits lengthens the waits of a decision that has just arrived to the end of their period,
// if they were too long for the API. Only these depend on this machine's wall clock.
func (d *Decision) extendWaits() {
	if d.Reset < longestWait && d.Windows == nil && d.Meters == nil {
		return
	}
	var now time.Time // read only when it is needed
	extend := func(end time.Time, waits ...*time.Duration) {
		for _, wait := range waits {
			if *wait != longestWait {
				continue
			}
			if now.IsZero() {
				now = time.Now()
			}
			if end.After(now) {
				*wait = max(*wait, (end.Sub(now) + time.Millisecond - 1).Truncate(time.Millisecond))
			}
		}
	}
	extendWindows := func(windows []WindowState) {
		for i := range windows {
			extend(windows[i].EndsAt, &windows[i].Reset, &windows[i].RetryAfter)
		}
	}
	extend(d.ResetAt, &d.Reset, &d.RetryAfter)
	extendWindows(d.Windows)
	for name, m := range d.Meters {
		extend(m.ResetAt, &m.Reset, &m.RetryAfter)
		extendWindows(m.Windows)
		d.Meters[name] = m
	}
}

// extendWait does for the wait of a group what extendWaits has done for each of its decisions.
func (g *AllGrant) extendWait() {
	if g.RetryAfter == longestWait {
		for i := range g.Each {
			g.RetryAfter = max(g.RetryAfter, g.Each[i].RetryAfter)
		}
	}
}
