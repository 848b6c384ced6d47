package decide

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

func TestEarlyRetryWaitsForAllKeys(t *testing.T) {
	const soon = 15 * time.Second
	denial := func(wait, early time.Duration) Result {
		return Result{Reason: limiter.ReasonRateLimited, RetryAfter: wait, EarlyRetryAfter: early}
	}
	for name, test := range map[string]struct {
		other Result
		want  time.Duration
	}{
		"is allowed":          {Result{Allowed: true}, soon},
		"has reservations":    {denial(2*time.Hour, soon+time.Second), soon + time.Second},
		"is full for a while": {denial(time.Minute, 0), time.Minute},
		"is full for longer":  {denial(2*time.Hour, 0), 0},
		"can never pass":      {denial(0, 0), 0},
		"has no free slot":    {Result{Lease: &Lease{RetryAfter: 30 * time.Second}}, 30 * time.Second},
	} {
		results := []Result{denial(time.Hour, soon), test.other}
		alignEarlyRetries(results)
		if got := results[0].EarlyRetryAfter; got != test.want {
			t.Errorf("the other key %s: the early retry is after %v, want %v", name, got, test.want)
		}
	}
}
