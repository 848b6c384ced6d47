package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

const (
	offsetWindow = 2 * time.Second        // the offset is the lowest difference of the present window and the one before
	offsetMargin = 100 * time.Microsecond // two healthy clocks drift apart by less in two windows
	maxDrift     = 1000                   // clocks drift apart by at most 1/1000 of the time: NTP adjusts each by half of that
)

// A ClockOffset estimates the difference between another node's clock and ours: what to add to an instant of
// the other clock to make it one of ours. It is the lowest difference between a message's arrival and its
// sending in the last 2 to 4 s that this node was awake, so it is too high by the time that the quickest
// message took. The zero ClockOffset has seen no message.
//
// Each node records request times on its own monotonic clock, so a node that receives counts must
// convert their times. An estimate that is 1 ms too high makes every converted request stay in its
// window 1 ms longer, which never allows extra requests. A request can leave its window early only if
// the clocks drift apart by more than offsetMargin in two windows. That is 25 ppm, or about 2 s a day.
type ClockOffset struct {
	known             bool
	current, previous time.Duration // the lowest difference of the present window, and of the one before
	windowBegan       limiter.Instant
}

// Observe updates the estimate by a message that was sent at an instant of the other clock, and received at one of
// ours. Each process has a clock of its own: when the other node restarts, begin with a new ClockOffset. Observe must
// not run at the same time as another method of o.
func (o *ClockOffset) Observe(sent, received limiter.Instant) {
	difference, passed := received.Sub(sent), received.Sub(o.windowBegan)
	switch {
	case !o.known:
		*o = ClockOffset{known: true, current: difference, previous: difference, windowBegan: received}
	case passed > offsetWindow:
		// After a long silence the old estimate still bounds the new one: the message may have waited while
		// this node slept.
		o.previous, o.current, o.windowBegan = o.current+max(passed-2*offsetWindow, 0)/maxDrift, difference, received
	default:
		o.current = min(o.current, difference)
	}
}

// skipPause keeps a pause of this node from ending a window. The messages that it reads on waking
// have waited, so after two pauses in a row both windows might have only such messages.
func (o *ClockOffset) skipPause(pause time.Duration) {
	if !o.known {
		return
	}
	drift := pause / maxDrift
	o.current += drift
	o.previous += drift
	o.windowBegan = o.windowBegan.Add(pause)
}

// observeReply takes a reply into account: the request was sent at the instant asked of our clock, and the reply at
// the instant sent of the other one. The caller must have passed the reply to Observe first. The true difference is
// at least asked - sent, so a lower estimate is raised. It is too low when the other clock stood still, as in a
// virtual machine that was moved.
//
// Until such a reply arrives, which takes about 0.1 s, the other node's new requests look too old. After
// a pause of 10 s, they leave their windows 10 s early.
func (o *ClockOffset) observeReply(asked, sent limiter.Instant) {
	lowest := asked.Sub(sent)
	o.current, o.previous = max(o.current, lowest), max(o.previous, lowest)
}

// observeReplies raises an estimate that the pledge replies in f prove too low. f has arrived at now, by our clock. The caller
// must have passed f.Stamp to Observe first.
func (o *ClockOffset) observeReplies(f *Frame, now limiter.Instant) {
	for i := range f.PledgeReplies {
		if asked := f.PledgeReplies[i].Asked; asked > 0 && asked <= now {
			o.observeReply(asked, f.Stamp)
		}
	}
}

// Min returns what to add to an instant of the other clock to make it one of ours, without a margin for drift. It is 0
// before the first message.
func (o *ClockOffset) Min() time.Duration { return min(o.current, o.previous) }

// upperBound returns what to add to an instant of the other clock so that the result, on ours, is never too early: Min
// and a margin for drift. What moves between nodes therefore expires late, and never early. Before the first message
// the value means nothing.
func (o *ClockOffset) upperBound() time.Duration { return o.Min() + offsetMargin }

// convert returns an instant of p's clock as one of ours that is not too early. 0, which means never, stays 0.
func (p *peer) convert(at limiter.Instant) limiter.Instant {
	if at == 0 {
		return 0
	}
	return max(at.Add(p.clockOffset.upperBound()), 1)
}

// ClockOffsetOf returns what to add to another node's instants to make them ours, for a driver that decodes a
// snapshot before it passes the batch to ReceiveReplication. now is when the batch arrived, and stamp is its
// Stamp. The result is never below the true difference of the clocks. The machine does not change.
func (m *core) ClockOffsetOf(now limiter.Instant, from string, boot uint64, stamp limiter.Instant) time.Duration {
	var o ClockOffset
	if p := m.peers[from]; p != nil && p.boot == boot {
		o = p.clockOffset
	}
	o.Observe(stamp, now)
	return o.upperBound()
}
