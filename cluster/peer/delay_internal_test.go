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
	if got := receive(1, time.Minute, 20*ms); got != 8*ms {
		t.Errorf("after one delay: %v", got)
	}
	if got := receive(2000, ms, 20*ms); got.Round(ms) != 80*ms {
		t.Errorf("after two seconds of delays: %v", got)
	}
	if got := receive(1, ms, 0); got.Round(ms) != 40*ms {
		t.Errorf("for one fast message: %v", got)
	}
	if got := receive(1000, ms, 0); got.Round(ms) != 0 {
		t.Errorf("after a second without delays: %v", got)
	}
}
