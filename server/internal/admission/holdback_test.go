package admission

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type slowPoller struct{ round time.Duration }

func (slowPoller) Close() {}

func (p slowPoller) Poll(bool) { time.Sleep(p.round) }

// newOverloaded returns a node that stays overloaded. Its rounds have minBudget.
func newOverloaded(poller Poller) *Controller {
	c := New(poller)
	c.queue.rejectedAt = time.Now().Add(time.Hour)
	c.startRoundLocked(time.Now())
	return c
}

func TestRejectionsAreHeldAndThenSpreadOverRounds(t *testing.T) {
	for _, cost := range []int{ParsedHTTP, UnparsedHTTP} {
		synctest.Test(t, func(t *testing.T) {
			const rounds, round = 5, 2 * ms
			c := newOverloaded(slowPoller{round})
			perRound := minBudget / cost
			var sent atomic.Int64
			var responses sync.WaitGroup
			defer time.Sleep(time.Second) // for the last round
			defer responses.Wait()
			for range rounds * perRound {
				responses.Go(func() {
					c.HoldResponse(&Request{Arrived: time.Now(), Timeout: 600 * ms, outcome: LongQueue}, cost)
					sent.Add(1)
				})
			}
			c.HoldResponse(&Request{Arrived: time.Now(), Timeout: 600 * ms}, cost) // was admitted, so takes no time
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

func TestReadsAreHeldOnlyInALongRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		poller := make(manualPoller)
		c := newOverloaded(poller)
		defer close(poller)
		perRound := minBudget / readCost
		var done atomic.Int64
		read := func() {
			for range 3 * perRound {
				go func() {
					c.HoldIfBehind()
					done.Add(1)
				}()
			}
		}
		wantDone := func(when string, rounds int) {
			if synctest.Wait(); int(done.Swap(0)) != rounds*perRound {
				t.Errorf("%s: want %d reads to go on", when, rounds*perRound)
			}
		}
		c.endRoundSoon()
		time.Sleep(farBehind)
		read()
		wantDone("in a short round", 3)
		time.Sleep(ms)
		read()
		wantDone("in a long round", 1)
		poller <- struct{}{}
		wantDone("in the next round", 1)
	})
}

// A manualPoller ends a round for each value that it gets.
type manualPoller chan struct{}

func (manualPoller) Close()      {}
func (p manualPoller) Poll(bool) { <-p }
