package limiter

import (
	"testing"
	"time"
)

// keyInFirstBucket returns keys that compete for the same entries.
func keyInFirstBucket(n int) Key { return Key{ID: IdentityOf(uint64(n), 0)} }

func TestEachRequestIsClaimedOnceWithinReportWait(t *testing.T) {
	for _, start := range []Instant{0, Instant(-time.Minute), Instant(1<<32*time.Second - time.Minute)} {
		var r ExpectedReports
		a, b := keyInFirstBucket(1), keyInFirstBucket(2)
		r.Expect(a, start)
		r.Expect(a, start)
		if r.Claim(b, start) {
			t.Error("a key without a request expects a report")
		}
		r.Expect(b, start)
		for i, want := range []bool{true, true, false} {
			if got := r.Claim(a, start.Add(ReportWait-time.Second)); got != want {
				t.Errorf("from %d, claim %d after two requests is %t", start, i+1, got)
			}
		}
		if r.Claim(b, start.Add(ReportWait)) {
			t.Errorf("from %d, a report is still expected after ReportWait", start)
		}
	}
}

func TestAFloodOfKeysHidesOnlyTheFirstReport(t *testing.T) {
	var r ExpectedReports
	slow, now, next := keyInFirstBucket(1), Instant(0), 2
	for round, want := range []bool{false, true, true} {
		r.Expect(slow, now)
		for range 100 {
			now = now.Add(time.Second)
			r.Expect(keyInFirstBucket(next), now)
			next++
		}
		if got := r.Claim(slow, now); got != want {
			t.Errorf("report %d is expected: %t, want %t", round+1, got, want)
		}
	}
	if !r.Claim(keyInFirstBucket(next-2), now) {
		t.Error("a recent key was evicted before older ones")
	}
}
