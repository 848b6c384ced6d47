package limiter

import (
	"testing"
	"time"
)

func TestLateSurchargeDoesNotCountInTheNextPeriod(t *testing.T) {
	r := newKindRig(t, fixedSpec(3, 10*time.Second))
	r.pass(5 * time.Second)
	lease := r.reserve(1)
	r.pass(6 * time.Second)
	r.settle(lease, 3)
	r.wantRemaining(3)
}

func TestLateRefundDoesNotCountInTheNextPeriod(t *testing.T) {
	r := newKindRig(t, fixedSpec(3, 10*time.Second))
	r.pass(9*time.Second + 999*time.Millisecond)
	lease := r.reserve(3)
	r.pass(time.Millisecond)
	r.take(2)
	r.settle(lease, 0)
	r.wantRemaining(1)
}

// The new leader's clock differs, so hits next to a boundary seem to be on its other side.
func TestFixedWindowAfterAHandoffToAnotherClock(t *testing.T) {
	for _, skew := range []time.Duration{-100 * time.Millisecond, 100 * time.Millisecond} {
		early := newKindRig(t, fixedSpec(10, time.Minute))
		early.pass(time.Millisecond)
		early.take(6)
		early.pass(time.Second)
		early.take(1)
		early.handOff()
		early.holder.SetWallClock(early.now, early.wall.Add(skew))
		early.wantRemaining(3)

		late := newKindRig(t, fixedSpec(10, time.Minute))
		late.pass(30 * time.Second)
		late.take(6)
		late.pass(30*time.Second - time.Millisecond)
		late.take(1)
		late.pass(time.Second)
		late.handOff()
		late.holder.SetWallClock(late.now, late.wall.Add(skew))
		late.wantRemaining(10)
	}
}

func TestFixedWindowIsExactOnceAPeriodHasBegunAfterALoss(t *testing.T) {
	r := newKindRig(t, fixedSpec(10, time.Minute))
	r.pass(50 * time.Second)
	r.holder.Doubt(0, Degraded, r.now, true)
	if d := r.take(5); d.Exactness != Degraded || d.Remaining != 0 {
		t.Fatalf("in the period of the loss: %+v", d)
	}
	r.wantWait(10, 10*time.Second)
	r.pass(10 * time.Second)
	if d := r.take(10); d.Exactness != Exact {
		t.Errorf("in the next period: %+v", d)
	}
}
