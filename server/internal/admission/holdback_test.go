package admission

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/internal/racetest"
)

type slowPoller struct{ round time.Duration }

func (slowPoller) Close() {}

func (p slowPoller) Poll() time.Duration {
	time.Sleep(p.round)
	return 0
}

func TestRejectionsAreHeldAndThenSpreadOverRounds(t *testing.T) {
	for _, cost := range []int{Parsed, Unparsed} {
		racetest.Bubble(t, func(t *testing.T) {
			const rounds, round = 5, 2 * ms
			c := New(slowPoller{round})
			c.queue.rejectedAt = time.Now()
			c.overloaded.Store(true)
			perRound := runtime.GOMAXPROCS(0) * heldBudget / cost
			var sent atomic.Int64
			var responses sync.WaitGroup
			defer time.Sleep(time.Second) // for the last round
			defer responses.Wait()
			for range rounds * perRound {
				responses.Go(func() {
					c.HoldBack(&Request{Arrived: time.Now(), Timeout: 600 * ms, rejected: true}, cost)
					sent.Add(1)
				})
			}
			c.HoldBack(&Request{Arrived: time.Now(), Timeout: 600 * ms}, cost) // was admitted, so takes no time
			time.Sleep(300*ms - round/2)
			for i := range rounds + 1 {
				if got := int(sent.Load()); got != i*perRound {
					t.Errorf("cost %d: %d responses after %d rounds, want %d", cost, got, i, i*perRound)
				}
				time.Sleep(round)
			}
		})
	}
}
