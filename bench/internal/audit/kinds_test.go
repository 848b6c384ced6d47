package audit

import (
	"testing"
	"time"
)

// The period began at 10 s.
func TestFixedWindowCountsItsPeriod(t *testing.T) {
	tries := InPeriod([]Try{try(0, 1000, Allowed), try(10*sec, 4, Allowed), try(12*sec, 8, Allowed)}, 10*sec, 10*sec)
	for used, want := range map[uint64]Finding{7: {Uncounted: 1}, 8: {}, 12: {}, 13: {Overcounted: 1}} {
		if got := JudgeQuotas(tries, []Count{{Used: used}}, sec, Faults{}); got[0] != want {
			t.Errorf("with a count of %d: %+v, want %+v", used, got[0], want)
		}
	}
}

// The bucket has refilled two units, or three if it was read late.
func TestBucketCountsWhatHasNotRefilled(t *testing.T) {
	tries := []Try{try(0, 1000, Allowed), try(50*sec, 8, Allowed)}
	for used, want := range map[uint64]Finding{1004: {Uncounted: 1}, 1005: {}, 1006: {}, 1007: {Overcounted: 1}} {
		got := JudgeBuckets(tries, []Count{{Used: used}}, Span{0, sec}, Span{178 * sec, 181 * sec}, time.Minute, Faults{})
		if got[0] != want {
			t.Errorf("with a count of %d: %+v, want %+v", used, got[0], want)
		}
	}
}
