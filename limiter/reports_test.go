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

func TestDeniedRequestsDoNotCrowdOutAllowedOnes(t *testing.T) {
	var r ExpectedReports
	now, next := Instant(0), 100
	flood := func() {
		for range 20 {
			now = now.Add(time.Second)
			r.Claim(keyInFirstBucket(next), now)
			r.Expect(keyInFirstBucket(next+1), now)
			r.Withdraw(keyInFirstBucket(next+1), now)
			next += 2
		}
	}
	for i := 1; i < reportBucketSize; i++ {
		flood()
		r.Expect(keyInFirstBucket(i), now)
	}
	flood()
	for i := 1; i < reportBucketSize; i++ {
		if !r.Claim(keyInFirstBucket(i), now) {
			t.Errorf("the report of key %d is missed", i)
		}
	}
}

func TestWithdrawUndoesOneRequest(t *testing.T) {
	var r ExpectedReports
	k := keyInFirstBucket(1)
	r.Withdraw(k, 0)
	r.Expect(k, 0)
	r.Withdraw(k, 0)
	if r.Tracks(k, 0) || r.Claim(k, 0) || r.Tracks(k, 0) {
		t.Error("a withdrawn request is remembered")
	}
	r.Expect(k, 0)
	r.Expect(k, 0)
	r.Withdraw(k, 0)
	if first, second := r.Claim(k, 0), r.Claim(k, 0); !first || second {
		t.Errorf("the claims after one of two requests was withdrawn are %t and %t", first, second)
	}
	if !r.Tracks(k, 0) || r.Tracks(k, Instant(ReportWait)) {
		t.Error("a claimed request is not remembered for exactly ReportWait")
	}
}
