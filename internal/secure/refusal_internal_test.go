package secure

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
)

// However many addresses are refused, the log has a bounded number of lines a minute.
func TestRefusalsOfManyAddressesAreBounded(t *testing.T) {
	var r refusals
	now := time.Unix(1_800_000_000, 0)
	lines := 0
	for minute := range 3 {
		lines = 0
		for i := range 10_000 {
			if r.due(Untrusted, "refused", fmt.Sprintf("[2001:db8::%x]:%d", i+minute*10_000, 1024+i), now) > 0 {
				lines++
			}
		}
		now = now.Add(refusalEvery)
	}
	if lines == 0 || lines > throttle.MaxNames+1 {
		t.Errorf("%d lines in a minute", lines)
	}
	if r.counts[Untrusted] != 30_000 {
		t.Errorf("counted %d", r.counts[Untrusted])
	}
}

// Each cause and host has a line at once, whatever else is refused, and one a minute that says how often.
func TestEachCauseAndHostHasALine(t *testing.T) {
	var r refusals
	now := time.Unix(1_800_000_000, 0)
	for _, step := range []struct {
		cause Cause
		from  string
		after time.Duration
		times int64
	}{
		{Expired, "192.0.2.1:1", 0, 1},
		{Expired, "192.0.2.1:2", time.Second, 0},
		{Untrusted, "192.0.2.1:3", 0, 1},
		{Expired, "192.0.2.2:4", 0, 1},
		{Expired, "192.0.2.1:5", time.Minute, 2},
	} {
		now = now.Add(step.after)
		if got := r.due(step.cause, "refused", step.from, now); got != step.times {
			t.Errorf("%s of %s: %d, want %d", step.cause, step.from, got, step.times)
		}
	}
}
