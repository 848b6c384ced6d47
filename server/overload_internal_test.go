package server

import (
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

func TestStatusReportsLastingOverloadOnly(t *testing.T) {
	var w overloadWatch
	now, total := limiter.Instant(time.Hour), uint64(0)
	run := func(d time.Duration, perSweep uint64) []string {
		for range d / sweepEvery {
			now, total = now.Add(sweepEvery), total+perSweep
			w.observe(total, true, now)
		}
		return w.problems(now)
	}
	for range 5 {
		if got := append(run(200*time.Millisecond, 500), run(2*time.Second, 0)...); got != nil {
			t.Fatalf("after a pause: %q", got)
		}
	}
	got := run(3*time.Second, 10)
	if len(got) != 1 || !strings.HasPrefix(got[0], "the node is overloaded") || !strings.Contains(got[0], "600 calls in 3s") {
		t.Errorf("during an overload: %q", got)
	}
	if run(overloadShownFor, 0) == nil || run(sweepEvery, 0) != nil {
		t.Errorf("the problem must be shown for exactly %v after the last rejection", overloadShownFor)
	}
}

func TestRejectionsThatASlowNodeExplainsAreNoOverload(t *testing.T) {
	for name, c := range map[string]struct{ queued, selfIsSlow, peerIsSlow, want bool }{
		"no node is slow":                {want: true},
		"this node is slow":              {queued: true, selfIsSlow: true},
		"idle next to a slow node":       {peerIsSlow: true},
		"overloaded next to a slow node": {queued: true, peerIsSlow: true, want: true},
	} {
		var w overloadWatch
		now := limiter.Instant(time.Hour)
		for total := range uint64(3 * time.Second / sweepEvery) {
			now = now.Add(sweepEvery)
			w.observe(total, c.queued && total%2 == 0, now)
		}
		w.excuse(c.selfIsSlow, c.peerIsSlow)
		if got := w.problems(now); (got != nil) != c.want {
			t.Errorf("%s: got %q, want a problem: %v", name, got, c.want)
		}
	}
}
