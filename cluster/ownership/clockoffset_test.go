package ownership

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// ms returns an instant so many milliseconds after an hour.
func ms(n int) limiter.Instant {
	return limiter.Instant(time.Hour).Add(time.Duration(n) * time.Millisecond)
}

// The estimate rises when the other clock was late: because it stood still, or drifted during a long silence.
// Once it stayed too low for seconds, and what moved expired early.
func TestClockOffsetRises(t *testing.T) {
	var o ClockOffset
	for n := 0; n < 3000; n += 100 {
		o.Observe(ms(n), ms(n+1))
	}
	o.Observe(ms(3000), ms(3301)) // the sender's clock stood still for 300 ms
	o.observeReply(ms(3300), ms(3000))
	if got := o.upperBound(); got < 300*time.Millisecond || got > 302*time.Millisecond {
		t.Errorf("after a reply the offset is %v, want 300ms", got)
	}
	o.Observe(ms(3_600_000), ms(3_600_390)) // an hour later
	if got := o.upperBound(); got < 390*time.Millisecond {
		t.Errorf("after a silence the offset is %v, want 390ms", got)
	}
	o.Observe(ms(3_600_010), ms(3_615_000)) // this node slept for 15 s
	if got := o.upperBound(); got > 391*time.Millisecond+15*time.Millisecond {
		t.Errorf("after a sleep the offset is %v, want 390ms and what clocks drift in 15 s", got)
	}
}

// Messages that waited while this node slept do not raise the estimate, also if it sleeps twice within
// seconds. Once it rose by the length of the second sleep, and what was copied then expired late by as much.
func TestClockOffsetIgnoresSleeps(t *testing.T) {
	var o ClockOffset
	observe := func(from, to int, received func(sent int) int) {
		for sent := from; sent < to; sent += 100 {
			o.Observe(ms(sent), ms(received(sent)))
			if got := o.upperBound(); got > 3*time.Millisecond {
				t.Fatalf("at %d ms the offset is %v, want 1ms and what clocks drift in 2 s", sent, got)
			}
		}
	}
	soon := func(sent int) int { return sent + 1 }
	observe(0, 2900, soon)
	observe(2900, 6100, func(int) int { return 6100 }) // all messages of the sleep arrive when this node wakes
	observe(6100, 7500, soon)
	observe(7500, 11_500, func(int) int { return 11_500 })
}

// A node that keeps freezing reads only messages that have waited, for longer than two windows.
func TestClockOffsetSkipsPauses(t *testing.T) {
	var o ClockOffset
	o.Observe(ms(0), ms(1))
	for woke := 2500; woke <= 10_000; woke += 2500 {
		o.skipPause(2490 * time.Millisecond)
		o.Observe(ms(woke-80), ms(woke))
	}
	if got := o.upperBound(); got < 10*time.Millisecond || got > 12*time.Millisecond {
		t.Errorf("after the pauses the offset is %v, want 1ms and what clocks drift in 10 s", got)
	}
	for sent := 10_000; sent < 14_500; sent += 100 {
		o.Observe(ms(sent), ms(sent+300)) // the other clock has stood still
	}
	if got := o.Min(); got != 300*time.Millisecond {
		t.Errorf("after two windows without a pause the offset is %v, want 300ms", got)
	}
}
