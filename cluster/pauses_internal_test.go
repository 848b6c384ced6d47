package cluster

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

func TestANodeDecidesBetweenRepeatedPauses(t *testing.T) {
	const ms = time.Millisecond
	var p pauses
	now := limiter.Instant(ms)
	p.tick(now)
	for i, step := range []struct{ ran, refusal time.Duration }{
		{0, 100 * ms}, // the first pause
		{0, 10 * ms},
		{100 * ms, 25 * ms},
		{time.Second, 100 * ms},
	} {
		for range step.ran / ownership.TickInterval {
			now = now.Add(ownership.TickInterval)
			p.tick(now)
		}
		now = now.Add(300 * ms)
		p.tick(now)
		if end := now.Add(step.refusal); !p.refusing(end-1) || p.refusing(end) {
			t.Errorf("pause %d: calls are refused for %v, want %v", i, limiter.Instant(p.until.Load()).Sub(now), step.refusal)
		}
	}
}
