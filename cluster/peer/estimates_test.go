package peer

import (
	"reflect"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

var (
	// estimatedCalls have a list of estimates, an empty one, and none.
	estimatedCalls = []Call{
		{Kind: Acquire, Key: goldenKey, Hops: 1, Meters: limiter.Meters{{Name: "tokens", Cost: 9}}, Estimates: &[]string{"requests", "tokens"}},
		{Kind: Acquire, Key: goldenKey, Hops: 1, Estimates: new([]string)},
		{Kind: Acquire, Key: goldenKey, Hops: 1},
	}
	earlyAnswer = Answer{Decision: limiter.Decision{Reason: limiter.ReasonRateLimited, RetryAfter: time.Hour, EarlyRetryAfter: time.Minute}}
)

func TestEstimatesAndEarlyRetriesAreForwarded(t *testing.T) {
	if calls, _, err := decodeCalls(requestOf(estimatedCalls)); err != nil || !reflect.DeepEqual(calls, estimatedCalls) {
		t.Errorf("the calls are %+v, %v", calls, err)
	}
	answers, err := decodeAnswers(nil, appendAnswer(nil, callID{1, Check}, &earlyAnswer))
	if err != nil || answers[0].Decision != earlyAnswer.Decision {
		t.Errorf("the answers are %+v, %v", answers, err)
	}
}
