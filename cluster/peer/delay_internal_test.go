package peer

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

func TestOnlyUsualDelaysAreExpectedOnTheWayBack(t *testing.T) {
	const ms = time.Millisecond
	var d delays
	now := limiter.Instant(time.Hour)
	receive := func(messages int, every, delay time.Duration) (returnTime time.Duration) {
		for range messages {
			now = now.Add(every)
			returnTime = d.observe(delay, now)
		}
		return returnTime
	}
	if got := receive(1, 200*ms, 200*ms) + receive(10, 0, 150*ms); got != 0 {
		t.Errorf("after a pause: %v", got)
	}
	if got := receive(1, time.Minute, 20*ms); got != 6*ms {
		t.Errorf("after one delay: %v", got)
	}
	if got := receive(1000, ms, 20*ms); got != 30*ms {
		t.Errorf("after a second of delays: %v", got)
	}
	if got := receive(1, ms, 0); got != 0 {
		t.Errorf("without a delay: %v", got)
	}
}
